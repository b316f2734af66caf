//! PostgreSQL: a login role for each generation, and two permanent roles for each database.
//!
//! Sessions of writers start as the database's `write` role, so that role owns their objects and rotations do not
//! affect them. A role's comment holds the mark; a database is grid's if its `write` role owns it.

use std::num::NonZeroU32;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::{digest, hmac, pbkdf2};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::database::replica::{self, Replica};
use super::database::{
    AdminLogin, AdminUser, DatabaseKind, HashCache, SqlWants, admin_port, bounded_name, clients,
    flag,
};
use super::{Account, Binding, Connection, Entry, KindError, Owner, ProviderKind as _, Wants};
use crate::types::{Command, Salt};

/// 4096: the server's default, and the minimum that RFC 7677 recommends.
const ITERATIONS: NonZeroU32 = NonZeroU32::MIN.saturating_add(4095);

static VERIFIERS: HashCache = HashCache::new(scram_verifier);

/// The settings of a PostgreSQL provider.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Postgresql {
    /// The command that runs `psql`, with its connection options. Default: `psql` on the local socket for `port`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client: Option<Command>,
    /// A login with CREATEROLE and CREATEDB, for a managed server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    admin: Option<AdminLogin>,
    /// Read replicas, as `HOST` or `HOST:PORT`. Closing an account also ends its sessions there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    replicas: Vec<Replica>,
    /// With `tls`, warn if the server accepts connections without it. Set to false if a proxy ends TLS. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    require_tls: Option<bool>,
    /// The role with which a pooler runs its `auth_query`. It may connect to every consumer's database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pooler: Option<AdminUser>,
}

impl Postgresql {
    pub(crate) fn requires_tls(&self) -> bool {
        self.require_tls.unwrap_or(true)
    }

    /// The databases that a load has created, if `line` is its report of them.
    pub(crate) fn created_databases(line: &str) -> Option<impl Iterator<Item = &str>> {
        let names = line.strip_prefix("created databases: [")?;
        Some(names.strip_suffix(']')?.split_whitespace())
    }
}

fn wants<'a>(account: &Account<'a>) -> Result<&'a SqlWants, KindError> {
    match account.wants {
        Wants::Postgresql(wants) => Ok(wants),
        _ => Err(Postgresql::wrong_options(account)),
    }
}

impl DatabaseKind for Postgresql {
    const NAME: &'static str = "postgresql";
    const PORT: u16 = 5432;
    const MAX_USERNAME_BYTES: usize = 63;
    const CONNECT: &'static str = include_str!("postgresql/connect.sh");
    const SCRIPT: &'static str = include_str!("postgresql/load.sh");
    const PROGRAMS: &'static [(&'static str, &'static str)] = &[
        ("settings_sql", include_str!("postgresql/settings.sql")),
        ("session_sql", include_str!("postgresql/session.sql")),
        ("close_sql", include_str!("postgresql/close.sql")),
        ("accounts_sql", include_str!("postgresql/accounts.sql")),
        ("warnings_sql", include_str!("postgresql/warnings.sql")),
        ("objects_sql", include_str!("postgresql/objects.sql")),
        ("inherit_sql", include_str!("postgresql/inherit.sql")),
        ("replica_sql", include_str!("postgresql/replica.sql")),
    ];

    fn client(&self) -> Option<&Command> {
        self.client.as_ref()
    }

    fn admin(&self) -> Option<&AdminLogin> {
        self.admin.as_ref()
    }

    fn script_variables(&self, _: Owner<'_>, to: &Connection) -> Vec<(&'static str, String)> {
        let port = admin_port(self.admin.as_ref(), to);
        let pooler = self.pooler.as_ref().map_or("", AdminUser::as_str);
        vec![
            ("replicas", replica::script_words(&self.replicas, port)),
            (
                "require_tls",
                flag(to.tls && self.requires_tls() && !to.has_generated_rules),
            ),
            ("pooler", pooler.to_owned()),
        ]
    }

    fn rows(&self, accounts: &[Account<'_>]) -> Result<Vec<String>, KindError> {
        let row = |(account, verifier): (&Account<'_>, String)| {
            let wants = wants(account)?;
            let stem = format!("{}.{}", account.owner.mark(), wants.database(account));
            let [writer, reader] =
                ["write", "read"].map(|role| bounded_name(&stem, role, Self::MAX_USERNAME_BYTES));
            let (user, fields) = (self.username(account), wants.fields(account));
            let row = format!("{user} {fields} {writer} {reader} {verifier}");
            Ok(match wants.extensions() {
                Some(extensions) => format!("{row} {extensions}"),
                None => row,
            })
        };
        let verifiers = VERIFIERS.hashes(accounts);
        accounts.iter().zip(verifiers).map(row).collect()
    }

    fn bind(
        &self,
        account: &Account<'_>,
        mut entries: Vec<Entry>,
        authority: &str,
        to: &Connection,
    ) -> Result<Binding, KindError> {
        entries.extend(to.tls.then(|| Entry::plain("sslmode", "verify-full")));
        wants(account)?.bind(account, entries, authority, to, clients::postgresql)
    }
}

/// A SCRAM-SHA-256 verifier as `pg_authid` stores it. Minted passwords are ASCII, so SASLprep would not change them.
fn scram_verifier(password: &[u8], Salt(salt): Salt) -> String {
    let mut salted = Zeroizing::new([0; digest::SHA256_OUTPUT_LEN]);
    let algorithm = pbkdf2::PBKDF2_HMAC_SHA256;
    pbkdf2::derive(algorithm, ITERATIONS, &salt, password, salted.as_mut());
    let key = hmac::Key::new(hmac::HMAC_SHA256, salted.as_slice());
    let client_key = hmac::sign(&key, b"Client Key");
    format!(
        "SCRAM-SHA-256${ITERATIONS}:{}${}:{}",
        STANDARD.encode(salt),
        STANDARD.encode(digest::digest(&digest::SHA256, client_key.as_ref())),
        STANDARD.encode(hmac::sign(&key, b"Server Key"))
    )
}
