//! The properties in which the kinds differ. Code outside this module asks for a property, not for a kind.

use super::Provider;
use super::database::KEYSPACE;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Traits {
    /// The names that distributions give the server's unit.
    pub units: &'static [&'static str],
    /// The distributions' servers log to files, and not to the journal.
    pub has_log_files: bool,
    /// `grid connect` can open the server's client.
    pub has_client: bool,
    /// The server's data, as a plural noun.
    pub contents: Option<&'static str>,
    /// Each consumer has a database, which its migrations change.
    pub has_schemas: bool,
    /// Encloses a name in SQL.
    pub identifier_quote: &'static str,
    /// Set if a statement keeps its locks, and goes on, after its client has been killed.
    pub sessions: Option<SessionControl>,
    /// A new server listens only on the loopback interface, until grid opens it.
    pub starts_closed: bool,
    /// The setting without which the operator's own configuration leaves it so.
    pub listen_setting: Option<&'static str>,
    /// An opened server lists the addresses of its clients.
    pub admits_by_address: bool,
    /// Without an admin password, the server admits every client that reaches it.
    pub needs_admin_password: bool,
    /// The package may enable a socket unit that ignores the server's address.
    pub has_socket_unit: bool,
    pub uses_system_locales: bool,
    /// The stored empty grant list says that the provider leaves its machine.
    pub has_removal_list: bool,
    pub compresses_dumps: bool,
    pub loads_dumps_in_place: bool,
    /// A transfer shuts the writers out with an empty grant list.
    pub shuts_by_list: bool,
    /// The provider has no accounts, and its consumers get only its address.
    pub is_callee: bool,
}

/// The means to end a statement whose client has been killed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SessionControl {
    /// The view or statement that lists the sessions.
    pub list: &'static str,
    /// The function or statement that ends one.
    pub end: &'static str,
}

/// Whether grid speaks the protocol of the kind with this name, also over TLS, and knows its client.
pub(crate) fn is_built_in(kind: &str) -> bool {
    kind != "custom" && super::NAMES.contains(&kind)
}

impl Provider {
    pub(crate) fn traits(&self) -> Traits {
        let sql = Traits {
            contents: Some("databases"),
            has_client: true,
            has_schemas: true,
            starts_closed: true,
            ..Traits::default()
        };
        match self {
            Self::Postgresql(_) => Traits {
                units: &["postgresql"],
                identifier_quote: "\"",
                has_log_files: true,
                listen_setting: Some("listen-addresses"),
                sessions: Some(SessionControl {
                    list: "pg_stat_activity",
                    end: "pg_terminate_backend",
                }),
                admits_by_address: true,
                uses_system_locales: true,
                compresses_dumps: true,
                ..sql
            },
            Self::Mysql(_) => Traits {
                units: &["mariadb", "mysql", "mysqld"],
                identifier_quote: "`",
                listen_setting: Some("bind-address"),
                sessions: Some(SessionControl {
                    list: "SHOW PROCESSLIST",
                    end: "KILL",
                }),
                has_socket_unit: true,
                has_removal_list: true,
                loads_dumps_in_place: true,
                ..sql
            },
            Self::Redis(redis) => Traits {
                units: &["redis-server", "valkey-server", "redis", "valkey"],
                has_log_files: true,
                has_client: true,
                contents: Some("keys"),
                starts_closed: true,
                needs_admin_password: true,
                shuts_by_list: redis.holds_data(),
                ..Traits::default()
            },
            Self::Rabbitmq(_) => Traits {
                units: &["rabbitmq-server"],
                contents: Some("queues and messages"),
                ..Traits::default()
            },
            Self::Custom(custom) => Traits {
                is_callee: custom.is_callee(),
                ..Traits::default()
            },
        }
    }
}

/// The properties of a stored database, which may outlive the declaration of its provider.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct DatabaseTraits {
    /// A queue is often empty, so only its number identifies it.
    pub may_be_empty: bool,
    /// A transfer stops the consumers, so that they finish their jobs.
    pub stops_consumers: bool,
    /// It has the data of all clients of the server, also those of other meshes.
    pub is_whole_server: bool,
    pub has_schema: bool,
}

impl DatabaseTraits {
    /// `None` stands for files.
    pub fn of(database: Option<&str>) -> Self {
        match database {
            Some(KEYSPACE) => Self {
                may_be_empty: true,
                stops_consumers: true,
                is_whole_server: true,
                has_schema: false,
            },
            Some(_) | None => Self {
                has_schema: true,
                ..Self::default()
            },
        }
    }
}
