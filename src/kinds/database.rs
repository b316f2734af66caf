//! The common part of the database kinds. Each implements [`DatabaseKind`] and gets [`ProviderKind`] from it.
//!
//! A grant list is a line with the mark, sorted rows of space-separated fields, and the line `end`. Every field is a
//! validated name or a hash, so none can contain a space or a quote.
//!
//! A load script is `database/prelude.sh`, `database/grant_list.sh`, and the kind's `connect.sh` and `load.sh`. These files
//! enter release digests with their comments, so any edit reloads the list of every provider.

mod admin;
pub(super) mod clients;
mod data;
mod hash_cache;
pub(super) mod replica;
mod session;
pub(super) mod url;
mod wants;

pub(super) use admin::{AdminLogin, AdminUser};
pub(crate) use data::{KEYSPACE, data_argument};
pub(super) use hash_cache::HashCache;
pub(crate) use session::{PASSWORD_RECEIPT, PASSWORD_REQUEST, Session};
pub use wants::SqlWants;
pub(crate) use wants::{Access, DatabaseAccess, DatabaseName};

use std::collections::{BTreeMap, BTreeSet};

use super::percent::encode;
use super::{
    Account, Binding, Connection, Entry, GrantList, KindError, Owner, ProviderKind, Script,
    Templates,
};
use crate::types::shell::ShellScript;
use crate::types::{Command, Digest, Secret, SecretName};

/// A server that is administered through its command-line client.
pub(super) trait DatabaseKind {
    /// The name in the declaration, and the binding's `type`.
    const NAME: &'static str;
    const PORT: u16;
    const MAX_USERNAME_BYTES: usize;
    /// Sets `"$@"` to a client that logs in as the admin, for both [`Self::SCRIPT`] and the kind's data script.
    const CONNECT: &'static str = "";
    /// Loads or checks the list.
    const SCRIPT: &'static str;
    /// The SQL and awk programs of [`Self::SCRIPT`], by the variable that holds each.
    const PROGRAMS: &'static [(&'static str, &'static str)] = &[];
    /// The rows of the list that is loaded when the provider leaves a machine.
    const REMOVAL_ROWS: &'static str = "";

    /// The parts that follow [`Self::SCRIPT`], if they depend on the settings.
    fn script_end(&self) -> String {
        String::new()
    }

    fn client(&self) -> Option<&Command>;

    fn admin(&self) -> Option<&AdminLogin>;

    /// Additional shell variables for [`Self::SCRIPT`].
    fn script_variables(&self, owner: Owner<'_>, to: &Connection) -> Vec<(&'static str, String)>;

    /// The rows of the grant list, in any order.
    fn rows(&self, accounts: &[Account<'_>]) -> Result<Vec<String>, KindError>;

    /// Completes a binding from the common entries and `USER:PASSWORD@HOST:PORT`.
    fn bind(
        &self,
        account: &Account<'_>,
        entries: Vec<Entry>,
        authority: &str,
        to: &Connection,
    ) -> Result<Binding, KindError>;

    /// The error for an account with the options of another kind.
    fn wrong_options(account: &Account<'_>) -> KindError {
        KindError::Wants {
            consumer: account.consumer.clone(),
            kind: Self::NAME,
        }
    }
}

/// `STEM.SUFFIX`, with the end of the ASCII stem replaced by a hash if the name would exceed `max_bytes`.
pub(super) fn bounded_name(stem: &str, suffix: &str, max_bytes: usize) -> String {
    let name = format!("{stem}.{suffix}");
    if name.len() <= max_bytes {
        return name;
    }
    let hash = Digest::of(stem.as_bytes()).to_string();
    let tail = format!("_{hash:.10}.{suffix}");
    let kept = max_bytes.saturating_sub(tail.len());
    format!("{stem:.kept$}{tail}")
}

/// A boolean as a shell variable.
pub(super) fn flag(value: bool) -> String {
    if value { "1" } else { "" }.to_owned()
}

/// The port to which the scripts connect.
pub(super) fn admin_port(admin: Option<&AdminLogin>, to: &Connection) -> u16 {
    admin.and_then(AdminLogin::port).unwrap_or(to.endpoint.port)
}

/// The variables, the declared client and the prelude, with which every script of a kind starts.
fn script_start(
    kind: &impl DatabaseKind,
    owner: Owner<'_>,
    to: &Connection,
    mode: &str,
    programs: &[(&str, &str)],
) -> ShellScript {
    let admin = kind.admin();
    let host = admin.map(|admin| admin.host().unwrap_or(&to.endpoint.host));
    let tls = admin.and_then(AdminLogin::tls).unwrap_or(to.tls);
    let client = kind.client().map(Command::to_shell).unwrap_or_default();
    let mut variables = vec![
        ("mode", mode.to_owned()),
        ("mark", owner.mark()),
        ("admin", admin.map_or("", AdminLogin::user).to_owned()),
        ("host", host.unwrap_or("127.0.0.1").to_owned()),
        ("port", admin_port(admin, to).to_string()),
        ("tls", flag(tls)),
        ("ca", to.ca.clone().unwrap_or_default()),
    ];
    variables.extend(kind.script_variables(owner, to));
    let mut script = ShellScript::default();
    for (name, value) in &variables {
        script.set(name, value);
    }
    for (name, source) in programs {
        script.set(name, source);
    }
    script
        .line(format!("set -- {client}"))
        .text(include_str!("database/prelude.sh"));
    script
}

fn script<K: DatabaseKind>(kind: &K, owner: Owner<'_>, to: &Connection, mode: &str) -> Script {
    Script(
        script_start(kind, owner, to, mode, K::PROGRAMS)
            .text(include_str!("database/grant_list.sh"))
            .text(K::CONNECT)
            .text(K::SCRIPT)
            .text(&kind.script_end())
            .finish(),
    )
}

fn grant_list(owner: Owner<'_>, rows: &str) -> GrantList {
    GrantList {
        extension: "txt".to_owned(),
        content: Secret::new(format!("{}\n{rows}end\n", owner.mark())),
    }
}

impl<K: DatabaseKind> ProviderKind for K {
    fn default_port(&self, _: bool) -> Option<u16> {
        Some(K::PORT)
    }

    fn admin_secret(&self) -> Option<&SecretName> {
        self.admin().map(AdminLogin::secret)
    }

    fn username(&self, account: &Account<'_>) -> String {
        bounded_name(
            &format!("{}.{}", account.owner.mesh, account.consumer),
            &account.generation.number.to_string(),
            K::MAX_USERNAME_BYTES,
        )
    }

    fn list(
        &self,
        owner: Owner<'_>,
        accounts: &[Account<'_>],
        _: Templates<'_>,
    ) -> Result<GrantList, KindError> {
        let mut passwords = BTreeMap::new();
        for account in accounts {
            let name = self.username(account);
            if *passwords.entry(name.clone()).or_insert(account.secret) != account.secret {
                return Err(KindError::Value {
                    consumer: account.consumer.clone(),
                    what: "the account",
                    why: format!("{name} appears in the grant list with two passwords"),
                });
            }
        }
        let rows: BTreeSet<_> = self.rows(accounts)?.into_iter().collect();
        let rows: String = rows.into_iter().map(|row| row + "\n").collect();
        Ok(grant_list(owner, &rows))
    }

    fn removal_list(&self, owner: Owner<'_>, _: Templates<'_>) -> Result<GrantList, KindError> {
        Ok(grant_list(owner, K::REMOVAL_ROWS))
    }

    fn scripts(&self, owner: Owner<'_>, to: &Connection) -> [Script; 2] {
        ["load", "check"].map(|mode| script(self, owner, to, mode))
    }

    fn binding(&self, to: &Connection, account: &Account<'_>) -> Result<Binding, KindError> {
        let endpoint = &to.endpoint;
        let (username, password) = (self.username(account), account.secret.expose());
        let authority = Secret::new(format!(
            "{username}:{}@{}",
            encode(password),
            endpoint.authority()
        ));
        let mut entries = vec![
            Entry::plain("type", K::NAME),
            Entry::plain("provider", K::NAME),
            Entry::plain("host", endpoint.host.as_str()),
            Entry::plain("port", endpoint.port.to_string()),
            Entry::plain("username", username),
            Entry::secret("password", password),
        ];
        entries.extend(to.certificates());
        self.bind(account, entries, authority.expose(), to)
    }
}
