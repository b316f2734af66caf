//! The scripts that inspect, dump and load the databases of an SQL provider, or the keys of Redis.

use super::{DatabaseKind, bounded_name, script_start};
use crate::kinds::{Connection, Owner, Provider, Script, SqlWants, Wants};
use crate::types::ServiceName;
use crate::types::shell::ShellScript;

/// All keys of a Redis server, which count as one database. No SQL database can have this name. It is stored.
pub(crate) const KEYSPACE: &str = "(keys)";

/// Leaves room for a suffix with a transfer's tag in PostgreSQL's 63 bytes.
const MAX_STEM_BYTES: usize = 38;

const POSTGRESQL_ACTIONS: &str = concat!(
    include_str!("../postgresql/data/session.sh"),
    include_str!("../postgresql/data/inspect.sh"),
    include_str!("sockets.sh"),
    include_str!("../postgresql/data/locks.sh"),
    include_str!("../postgresql/data/dump.sh"),
    include_str!("../postgresql/data/summary.sh"),
    include_str!("../postgresql/data/disk.sh"),
    include_str!("../postgresql/data/archive.sh"),
    include_str!("../postgresql/data/database.sh"),
    include_str!("../postgresql/data/locales.sh"),
    include_str!("../postgresql/data/roles.sh"),
    include_str!("../postgresql/data/history.sh"),
    include_str!("../postgresql/data/timestamps.sh"),
    include_str!("../postgresql/data/restore.sh"),
    include_str!("../postgresql/data/switch.sh"),
    include_str!("../postgresql/data/beside.sh"),
    "run_action\n",
);

const MYSQL_ACTIONS: &str = concat!(
    include_str!("../mysql/data/session.sh"),
    include_str!("../mysql/data/accounts.sh"),
    include_str!("sockets.sh"),
    include_str!("../mysql/data/locks.sh"),
    include_str!("../mysql/data/events.sh"),
    include_str!("../mysql/data/dump.sh"),
    include_str!("../mysql/data/scratch.sh"),
    include_str!("../mysql/data/references.sh"),
    include_str!("../mysql/data/swap.sh"),
    include_str!("../mysql/data/beside.sh"),
    include_str!("../mysql/data.sh"),
);

const REDIS_ACTIONS: &str = concat!(
    include_str!("../redis/data/session.sh"),
    include_str!("../redis/data/scratch.sh"),
    include_str!("../redis/data/switch.sh"),
    "run_action\n",
);

/// The awk programs of [`MYSQL_ACTIONS`], by the variable that holds each.
const MYSQL_PROGRAMS: [(&str, &str); 8] = [
    ("text_awk", include_str!("../mysql/data/text.awk")),
    ("objects_awk", include_str!("../mysql/data/objects.awk")),
    ("catalog_awk", include_str!("../mysql/data/catalog.awk")),
    ("queries_awk", include_str!("../mysql/data/queries.awk")),
    ("dump_awk", include_str!("../mysql/data/dump.awk")),
    ("summary_awk", include_str!("../mysql/data/summary.awk")),
    ("split_awk", include_str!("../mysql/data/split.awk")),
    ("bind_awk", include_str!("../mysql/data/bind.awk")),
];

impl Wants {
    /// The database that has the data of `consumer`, if its provider holds data.
    pub(crate) fn database_of<'a>(&'a self, consumer: &'a ServiceName) -> Option<&'a str> {
        match self {
            Self::Redis(_) => Some(KEYSPACE),
            _ => Some(self.sql()?.database_of(consumer)),
        }
    }

    /// The part of the server whose keys or messages are counted when the provider leaves them behind.
    pub(crate) fn counted_part<'a>(&'a self, consumer: &'a ServiceName) -> Option<&'a str> {
        match self {
            Self::Redis(_) => Some(KEYSPACE),
            Self::Rabbitmq(wants) => Some(wants.vhost(consumer)),
            Self::Postgresql(_) | Self::Mysql(_) | Self::Custom(_) => None,
        }
    }

    pub(crate) fn sql(&self) -> Option<&SqlWants> {
        match self {
            Self::Postgresql(wants) | Self::Mysql(wants) => Some(wants),
            _ => None,
        }
    }
}

impl Provider {
    /// Whether this is a Redis with `data = true`.
    pub(crate) fn holds_keys(&self) -> bool {
        matches!(self, Self::Redis(redis) if redis.holds_data())
    }

    /// Whether grid tracks, backs up and moves the server's data.
    pub(crate) fn holds_data(&self) -> bool {
        self.traits().has_schemas || self.holds_keys()
    }

    /// Whether the provider's machine reaches its server on the default socket.
    pub(crate) fn is_on_its_machine(&self) -> bool {
        match self {
            Self::Postgresql(kind) => kind.admin().is_none() && kind.client().is_none(),
            Self::Mysql(kind) => kind.admin().is_none() && kind.client().is_none(),
            _ => self.holds_keys(),
        }
    }

    /// The `port` of `admin`.
    pub(crate) fn admin_port(&self) -> Option<u16> {
        match self {
            Self::Postgresql(kind) => kind.admin()?.port(),
            Self::Mysql(kind) => kind.admin()?.port(),
            Self::Redis(kind) => kind.admin()?.port(),
            Self::Rabbitmq(_) | Self::Custom(_) => None,
        }
    }

    /// The script that prints the `bind_address` of a MySQL server with `admin`. Its input is the grant list.
    pub(crate) fn bind_address_script(&self, owner: Owner<'_>, to: &Connection) -> Option<String> {
        match self {
            Self::Mysql(kind) if kind.admin().is_some() => Some(
                connect(kind, owner, to)
                    .include(include_str!("../mysql/bind_address.sh"))
                    .finish(),
            ),
            _ => None,
        }
    }

    /// The script that prints the invalid settings of a PostgreSQL server. Its input is the grant list.
    pub(crate) fn settings_script(&self, owner: Owner<'_>, to: &Connection) -> Option<Script> {
        match self {
            Self::Postgresql(kind) => Some(Script(
                connect(kind, owner, to)
                    .set("settings_sql", include_str!("../postgresql/settings.sql"))
                    .include(include_str!("../postgresql/settings.sh"))
                    .finish(),
            )),
            _ => None,
        }
    }

    /// The script of `data.sh`. `None` unless the provider is a database server.
    pub(crate) fn data_script(
        &self,
        owner: Owner<'_>,
        to: &Connection,
        variables: &[(&str, &str)],
    ) -> Option<Script> {
        let (mut script, programs, actions) = match self {
            Self::Postgresql(kind) => (connect(kind, owner, to), [].as_slice(), POSTGRESQL_ACTIONS),
            Self::Mysql(kind) => (
                connect(kind, owner, to),
                MYSQL_PROGRAMS.as_slice(),
                MYSQL_ACTIONS,
            ),
            Self::Redis(kind) => (connect(kind, owner, to), [].as_slice(), REDIS_ACTIONS),
            _ => return None,
        };
        for (name, value) in variables {
            script.set(name, value);
        }
        for (name, source) in programs {
            script.set(name, &ShellScript::default().include(source).finish());
        }
        Some(Script(
            script
                .include(include_str!("data.sh"))
                .include(actions)
                .finish(),
        ))
    }
}

/// Connects as a load does, but without its programs: with `as` and `via`, they would not fit in one argument.
fn connect<K: DatabaseKind>(kind: &K, owner: Owner<'_>, to: &Connection) -> ShellScript {
    let mut script = script_start(kind, owner, to, "load", &[]);
    script.include(K::CONNECT);
    script
}

/// A database as the script takes it. `account` becomes the definer of its objects on MySQL.
pub(crate) fn data_argument(owner: Owner<'_>, database: &str, account: &str) -> String {
    let stem = bounded_name(database, "", MAX_STEM_BYTES);
    let writer = bounded_name(&format!("{}.{database}", owner.mark()), "write", 63);
    format!(
        "{database},{},{writer},{account}",
        stem.strip_suffix('.').unwrap_or(&stem)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kinds::{Endpoint, ExecOptions, UserName};
    use crate::types::Command;
    use crate::types::shell::quote;

    /// Linux's `MAX_ARG_STRLEN`.
    const MAX_ARGUMENT_BYTES: usize = 128 * 1024;
    /// For the scripts around the kind's own, and a list of about 150 databases.
    const RESERVED_BYTES: usize = 20 * 1024;

    /// `as` and `via` each quote the script once more.
    #[test]
    fn a_wrapped_script_fits_in_one_argument() {
        let options = ExecOptions {
            user: UserName::parse("admin"),
            via: Command::new(vec!["env".into()]).ok(),
        };
        let owner = Owner {
            mesh: &"shop".parse().unwrap(),
            provider: &"db".parse().unwrap(),
        };
        for kind in ["mysql", "postgresql"] {
            let provider: Provider =
                serde_json::from_value(serde_json::json!({ "kind": kind })).unwrap();
            let server = Endpoint {
                host: "localhost".into(),
                port: 1,
            };
            let connection = Connection::new(server);
            let script = provider.data_script(owner, &connection, &[]).unwrap();
            let bytes = quote(&options.of(script).0).len();
            assert!(
                bytes + RESERVED_BYTES < MAX_ARGUMENT_BYTES,
                "{kind}: {bytes}"
            );
            // A load is a file, so only its wrappers quote it.
            let [load, _] = provider.kind().scripts(owner, &connection);
            let bytes = options.of(load).0.len();
            assert!(bytes < MAX_ARGUMENT_BYTES, "the load of {kind}: {bytes}");
        }
    }
}
