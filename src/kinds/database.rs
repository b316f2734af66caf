//! The common part of the database kinds. Each implements [`DatabaseKind`] and gets [`ProviderKind`] from it.
//!
//! A grant list is a line with the mark, sorted rows of space-separated fields, and the line `end`. Every field is a
//! validated name or a hash, so none can contain a space or a quote.

mod admin;
mod hash_cache;
mod wants;

pub(super) use admin::AdminLogin;
pub(super) use hash_cache::HashCache;
pub(super) use wants::Access;
pub use wants::SqlWants;

use std::collections::{BTreeMap, BTreeSet};

use super::percent::encode;
use super::{
    Account, Binding, Connection, Endpoint, Entry, GrantList, KindError, Owner, ProviderKind,
    Script, Templates,
};
use crate::types::{Command, Digest, Secret, SecretName, shell};

/// A server that is administered through its command-line client.
pub(super) trait DatabaseKind {
    /// The name in the declaration, the binding's `type` and the URI scheme.
    const NAME: &'static str;
    const PORT: u16;
    const MAX_USERNAME_BYTES: usize;
    /// Loads or checks the list. Runs after `database/prelude.sh`.
    const SCRIPT: &'static str;

    fn client(&self) -> Option<&Command>;

    fn admin(&self) -> Option<&AdminLogin>;

    /// Additional shell variables for [`Self::SCRIPT`].
    fn script_variables(&self) -> Vec<(&'static str, &'static str)>;

    /// The rows of the grant list, in any order.
    fn rows(&self, accounts: &[Account<'_>]) -> Result<Vec<String>, KindError>;

    /// Completes a binding from the common entries and a URI without a path.
    fn bind(
        &self,
        account: &Account<'_>,
        entries: Vec<Entry>,
        uri: &str,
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
pub(super) fn flag(value: bool) -> &'static str {
    if value { "1" } else { "" }
}

fn script<K: DatabaseKind>(kind: &K, owner: Owner<'_>, to: &Connection, mode: &str) -> Script {
    let admin = kind.admin();
    let host = admin.map(|admin| admin.host().unwrap_or(&to.endpoint.host));
    let port = admin.and_then(AdminLogin::port).unwrap_or(to.endpoint.port);
    let (mark, port) = (owner.mark(), port.to_string());
    let client = kind.client().map(Command::to_shell).unwrap_or_default();
    let mut variables = vec![
        ("mode", mode),
        ("mark", &mark),
        ("admin", admin.map_or("", AdminLogin::user)),
        ("host", host.unwrap_or("127.0.0.1")),
        ("port", &port),
        ("tls", flag(to.tls)),
        ("ca", to.ca.as_deref().unwrap_or("")),
    ];
    variables.extend(kind.script_variables());
    let assignments: String = variables
        .iter()
        .map(|(name, value)| format!("{name}={}\n", shell::quote(value)))
        .collect();
    let prelude = include_str!("database/prelude.sh");
    Script(format!(
        "{assignments}set -- {client}\n{prelude}{}",
        K::SCRIPT
    ))
}

fn loopback(port: u16) -> Connection {
    let host = "127.0.0.1".to_owned();
    Connection::new(Endpoint { host, port })
}

impl<K: DatabaseKind> ProviderKind for K {
    fn default_port(&self) -> Option<u16> {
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
        let rows = BTreeSet::from_iter(self.rows(accounts)?);
        let rows: String = rows.into_iter().map(|row| row + "\n").collect();
        Ok(GrantList {
            extension: "txt".to_owned(),
            content: Secret::new(format!("{}\n{rows}end\n", owner.mark())),
        })
    }

    fn load(&self, owner: Owner<'_>) -> Script {
        script(self, owner, &loopback(K::PORT), "load")
    }

    fn check(&self, owner: Owner<'_>) -> Script {
        script(self, owner, &loopback(K::PORT), "check")
    }

    fn scripts(&self, owner: Owner<'_>, connection: Connection) -> [Script; 2] {
        ["load", "check"].map(|mode| script(self, owner, &connection, mode))
    }

    fn binding(&self, endpoint: &Endpoint, account: &Account<'_>) -> Result<Binding, KindError> {
        let (username, password) = (self.username(account), account.secret.expose());
        let uri = Secret::new(format!(
            "{}://{username}:{}@{}",
            K::NAME,
            encode(password),
            endpoint.authority()
        ));
        let entries = vec![
            Entry::plain("type", K::NAME),
            Entry::plain("provider", K::NAME),
            Entry::plain("host", endpoint.host.as_str()),
            Entry::plain("port", endpoint.port.to_string()),
            Entry::plain("username", username),
            Entry::secret("password", password),
        ];
        self.bind(account, entries, uri.expose())
    }
}
