//! MySQL and MariaDB: a user for each generation, with privileges on one database.
//!
//! Views, triggers and routines run as the user that defined them, so a closed account is locked and keeps its
//! privileges. MariaDB has no comments on users and MySQL has none on databases, so the marks are in `_grid.marks`.

mod password;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::database::replica::{self, Replica};
use super::database::{AdminLogin, DatabaseKind, HashCache, SqlWants, admin_port, clients, flag};
use super::{Account, Binding, Connection, Entry, KindError, Owner, ProviderKind as _, Wants};
use crate::types::{Command, Digest};

static SHA2_HASHES: HashCache = HashCache::new(password::caching_sha2);

/// The settings of a MySQL or MariaDB provider.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Mysql {
    /// The command that runs the client, with its connection options. Default: `mariadb` or `mysql` on the local socket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client: Option<Command>,
    /// A login that can create users and grant privileges, for a managed server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    admin: Option<AdminLogin>,
    /// Read replicas, as `HOST` or `HOST:PORT`. Closing an account also ends its sessions there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    replicas: Vec<Replica>,
    /// With `tls`, new accounts accept only TLS connections. Set to false if a proxy ends TLS. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    require_tls: Option<bool>,
}

fn wants<'a>(account: &Account<'a>) -> Result<&'a SqlWants, KindError> {
    match account.wants {
        Wants::Mysql(wants) => Ok(wants),
        _ => Err(Mysql::wrong_options(account)),
    }
}

impl DatabaseKind for Mysql {
    const NAME: &'static str = "mysql";
    const PORT: u16 = 3306;
    const MAX_USERNAME_BYTES: usize = 32;
    const CONNECT: &'static str = include_str!("mysql/connect.sh");
    const SCRIPT: &'static str = include_str!("mysql/load.sh");
    const PROGRAMS: &'static [(&'static str, &'static str)] = &[
        ("plan_awk", include_str!("mysql/plan.awk")),
        ("inherit_sql", include_str!("mysql/inherit.sql")),
    ];
    const REMOVAL_ROWS: &'static str = "leaving\n";

    fn client(&self) -> Option<&Command> {
        self.client.as_ref()
    }

    fn admin(&self) -> Option<&AdminLogin> {
        self.admin.as_ref()
    }

    fn script_variables(&self, owner: Owner<'_>, to: &Connection) -> Vec<(&'static str, String)> {
        let port = admin_port(self.admin.as_ref(), to);
        let machine = format!("{} {}", owner.mark(), to.machine);
        vec![
            ("replicas", replica::script_words(&self.replicas, port)),
            (
                "require_tls",
                flag(to.tls && self.require_tls.unwrap_or(true)),
            ),
            ("machine", Digest::of(machine.as_bytes()).to_string()),
        ]
    }

    /// A row has both hashes, because the servers have no password plugin in common.
    fn rows(&self, accounts: &[Account<'_>]) -> Result<Vec<String>, KindError> {
        let row = |(account, sha2): (&Account<'_>, String)| {
            let (user, fields) = (self.username(account), wants(account)?.fields(account));
            let native = password::native(account.secret.expose().as_bytes());
            Ok(format!("{user} {fields} {native} {sha2}"))
        };
        let hashes = SHA2_HASHES.hashes(accounts);
        accounts.iter().zip(hashes).map(row).collect()
    }

    fn bind(
        &self,
        account: &Account<'_>,
        mut entries: Vec<Entry>,
        authority: &str,
        to: &Connection,
    ) -> Result<Binding, KindError> {
        let wants = wants(account)?;
        if wants.extensions().is_some() {
            return Err(KindError::Value {
                consumer: account.consumer.clone(),
                what: "the option `extensions`",
                why: "only PostgreSQL has extensions".to_owned(),
            });
        }
        entries.extend(to.tls.then(|| Entry::plain("ssl-mode", "VERIFY_IDENTITY")));
        wants.bind(account, entries, authority, to, clients::mysql)
    }
}
