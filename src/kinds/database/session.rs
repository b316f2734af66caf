//! The script that opens a provider's client for the operator. It connects as the load does.

use super::{DatabaseKind, flag, script_start};
use crate::kinds::{Account, Connection, ExecOptions, Owner, Provider, ProviderKind as _, Script};
use crate::types::Command;
use crate::types::shell::ShellScript;

/// The script prints this byte before it reads the password from standard input.
pub(crate) const PASSWORD_REQUEST: u8 = 2;
/// The script prints this byte once it has the password.
pub(crate) const PASSWORD_RECEIPT: u8 = 3;

/// The options of `docker exec` that pass an account's password on.
const PASSWORD_OPTIONS: [&str; 3] = ["--env=PGPASSWORD", "--env=MYSQL_PWD", "--env=REDISCLI_AUTH"];

pub(crate) struct Session<'a> {
    pub owner: Owner<'a>,
    pub to: &'a Connection,
    /// `None` for the admin.
    pub account: Option<Account<'a>>,
    /// The name or number. Empty for the client's default.
    pub database: String,
    pub has_terminal: bool,
}

impl Provider {
    /// The script, wrapped as `runs` says. `None` if grid knows no client for the kind.
    pub(crate) fn session_script(
        &self,
        session: &Session<'_>,
        runs: &ExecOptions,
    ) -> Option<Script> {
        let script = match self {
            Self::Postgresql(kind) => script(kind, session),
            Self::Mysql(kind) => script(kind, session),
            Self::Redis(kind) => script(kind, session),
            Self::Rabbitmq(_) | Self::Custom(_) => return None,
        };
        let mut runs = runs.clone();
        if session.has_terminal {
            runs.via = runs
                .via
                .and_then(|via| with_engine_options(&via, &["--tty"]));
        }
        Some(runs.of(script))
    }
}

fn script<K: DatabaseKind>(kind: &K, session: &Session<'_>) -> Script {
    let account = session
        .account
        .as_ref()
        .map(|account| kind.username(account));
    let mut options = Vec::new();
    options.extend(account.iter().flat_map(|_| PASSWORD_OPTIONS));
    options.extend(session.has_terminal.then_some("--tty"));
    let client = kind
        .client()
        .and_then(|client| with_engine_options(client, &options));
    Script(
        ShellScript::default()
            .line(format!("printf '\\{PASSWORD_REQUEST:03o}'"))
            .text(&script_start(kind, session.owner, session.to, "load", &[]).finish())
            .line(r#"[ "$admin" ] || IFS= read -r password"#)
            .line(format!("printf '\\{PASSWORD_RECEIPT:03o}'"))
            .set("kind", K::NAME)
            .set("account", &account.unwrap_or_default())
            .set("database", &session.database)
            .set("public_host", &session.to.endpoint.host)
            .set("has_terminal", &flag(session.has_terminal))
            .line(format!(
                "set -- {}",
                client.as_ref().map(Command::to_shell).unwrap_or_default()
            ))
            .include(include_str!("session_login.sh"))
            .include(K::CONNECT)
            .include(include_str!("session.sh"))
            .finish(),
    )
}

/// `command` with further options, if it is the `exec` of a container engine, or grid's own script around that.
fn with_engine_options(command: &Command, options: &[&str]) -> Option<Command> {
    const OWN_EXEC: &str = "$engine exec";
    let (mut words, mut follows_engine) = (Vec::new(), false);
    for word in command.words() {
        words.push(word.replace(OWN_EXEC, &format!("{OWN_EXEC} {}", options.join(" "))));
        if follows_engine && word == "exec" {
            words.extend(options.iter().map(|option| (*option).to_owned()));
        }
        follows_engine = matches!(
            word.rsplit('/').next(),
            Some("docker" | "podman" | "nerdctl")
        );
    }
    Command::new(words).ok()
}
