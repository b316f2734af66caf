//! Provider kinds. A kind renders the grant list, the shell scripts that load and check the list, and the consumer's
//! binding. No kind does I/O.

mod client_options;
#[cfg(test)]
mod contract_tests;
mod custom;
mod database;
mod default_login;
mod exec;
mod kind;
mod mysql;
mod name;
mod percent;
mod postgresql;
pub mod rabbitmq;
mod redis;
mod report;
mod tls;
mod traits;
mod variables;

pub(crate) use client_options::{ClientOptions, TlsDialect};
pub use custom::{Custom, CustomWants, Variable, WantValue};
pub use database::SqlWants;
pub(crate) use database::{Access, DatabaseAccess, DatabaseName, data_argument};
pub(crate) use database::{PASSWORD_RECEIPT, PASSWORD_REQUEST, Session};
pub(crate) use default_login::RedisInstance;
pub use exec::{ExecOptions, UserName};
pub use kind::{
    Account, Binding, Connection, Endpoint, Entry, GrantList, KindError, Owner, ProviderKind,
    Script, SettingError, Templates, Value,
};
pub use mysql::Mysql;
pub use postgresql::Postgresql;
pub use rabbitmq::{Rabbitmq, RabbitmqWants};
pub use redis::{Redis, RedisWants};
pub(crate) use report::{FailedAccounts, LoadReport};
pub(crate) use tls::ca_bundle;
pub(crate) use traits::{DatabaseTraits, SessionControl, Traits, is_built_in};

use serde::{Deserialize, Serialize};

use crate::types::ServiceName;

/// The published schema lists the kinds under `anyOf`.
fn as_any_of(schema: &mut schemars::Schema) {
    if let Some(kinds) = schema.remove("oneOf") {
        schema.insert("anyOf".to_owned(), kinds);
    }
}

macro_rules! kinds {
    ($($(#[$doc:meta])* $name:literal => $variant:ident, $wants:ident;)*) => {
        /// The kind and settings of a provider, as in its `provides` table.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
        #[serde(tag = "kind")]
        #[schemars(transform = as_any_of)]
        pub enum Provider {
            $($(#[$doc])* #[serde(rename = $name)] $variant($variant),)*
        }

        /// The kind-specific options in a consumer's `consumes` table.
        #[derive(
            Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
        )]
        #[serde(tag = "kind")]
        pub enum Wants {
            $($(#[$doc])* #[serde(rename = $name)] $variant($wants),)*
        }

        /// The names of all kinds, as written in the declaration.
        pub const NAMES: &[&str] = &[$($name),*];

        impl Provider {
            /// The kind's name in the declaration.
            pub fn name(&self) -> &'static str {
                match self { $(Self::$variant(_) => $name,)* }
            }

            /// The kind's implementation.
            pub fn kind(&self) -> &dyn ProviderKind {
                match self { $(Self::$variant(settings) => settings,)* }
            }

            /// Parses the kind-specific keys of a `provides` table. `None` if the kind `name` is unknown.
            pub fn read<'de, D: serde::Deserializer<'de>>(name: &str, rest: D) -> Option<Result<Self, D::Error>> {
                match name {
                    $($name => Some($variant::deserialize(rest).map(Self::$variant)),)*
                    _ => None,
                }
            }

            /// Parses the kind-specific keys of a `consumes` table.
            pub fn read_wants<'de, D: serde::Deserializer<'de>>(&self, rest: D) -> Result<Wants, D::Error> {
                // The stored form has a field that is no key.
                if let Self::Redis(_) = self {
                    return RedisWants::read(rest).map(Wants::Redis);
                }
                match self {
                    $(Self::$variant(_) => $wants::deserialize(rest).map(Wants::$variant),)*
                }
            }

            /// The options of a consumer that declares none.
            pub fn default_wants(&self) -> Wants {
                match self {
                    $(Self::$variant(_) => Wants::$variant($wants::default()),)*
                }
            }
        }

        impl Wants {
            /// The name of the kind that these options belong to.
            pub fn name(&self) -> &'static str {
                match self { $(Self::$variant(_) => $name,)* }
            }
        }

        /// Each kind's name, the schema of its settings and the schema of its consumer options.
        pub fn schemas(generator: &mut schemars::SchemaGenerator) -> Vec<(&'static str, schemars::Schema, schemars::Schema)> {
            vec![$(($name, generator.subschema_for::<$variant>(), generator.subschema_for::<$wants>()),)*]
        }
    };
}

kinds! {
    /// A RabbitMQ broker. Each consumer gets a user and a vhost.
    "rabbitmq" => Rabbitmq, RabbitmqWants;
    /// A user-defined provider: a grant list template with load and check commands.
    "custom" => Custom, CustomWants;
    /// A PostgreSQL server. Each consumer gets a role and a database.
    "postgresql" => Postgresql, SqlWants;
    /// A Redis or Valkey server. Each consumer gets a user and a key prefix.
    "redis" => Redis, RedisWants;
    /// A MySQL or MariaDB server. Each consumer gets a user and a database.
    "mysql" => Mysql, SqlWants;
}

impl Provider {
    /// Whether servers at different addresses may share their accounts, through replication or a cluster.
    pub(crate) fn may_replicate_accounts(&self) -> bool {
        matches!(
            self,
            Self::Mysql(_) | Self::Postgresql(_) | Self::Rabbitmq(_)
        )
    }
}

impl Wants {
    pub(crate) fn client_options(&self) -> ClientOptions<'_> {
        match self {
            Self::Postgresql(wants) | Self::Mysql(wants) => wants.client_options(),
            Self::Redis(wants) => wants.client_options(),
            Self::Rabbitmq(wants) => wants.client_options(),
            Self::Custom(_) => ClientOptions::new(None, None, None),
        }
    }

    /// Whether the consumer's own name selects its vhost or key prefix.
    pub(crate) fn has_default_namespace(&self) -> bool {
        match self {
            Self::Redis(wants) => wants.has_default_prefix(),
            Self::Rabbitmq(wants) => wants.has_default_vhost(),
            Self::Postgresql(_) | Self::Mysql(_) | Self::Custom(_) => false,
        }
    }

    /// Gives `consumer` the default vhost or key prefix of the name `origin`.
    pub(crate) fn use_namespace_of(&mut self, origin: &ServiceName, consumer: &ServiceName) {
        let former = Some(origin).filter(|origin| *origin != consumer);
        match self {
            Self::Redis(wants) => wants.use_prefix_of(former),
            Self::Rabbitmq(wants) => wants.use_vhost_of(former),
            Self::Postgresql(_) | Self::Mysql(_) | Self::Custom(_) => {}
        }
    }

    /// Whether the account may write data or publish messages.
    pub(crate) fn may_write(&self) -> bool {
        match self {
            Self::Postgresql(wants) | Self::Mysql(wants) => wants.writes(),
            Self::Redis(wants) => wants.may_write(),
            Self::Rabbitmq(wants) => !matches!(wants.write().as_str(), "" | "^$"),
            Self::Custom(_) => true,
        }
    }
}
