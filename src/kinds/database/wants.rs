//! A consumer's options for an SQL server.

use std::collections::BTreeSet;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::clients::SqlClient;
use super::url::{Query, Scheme, UrlForm};
use crate::kinds::name::{NameError, all, text};
use crate::kinds::variables::{self, Variables};
use crate::kinds::{Account, Binding, ClientOptions, Connection, Entry, KindError, Wants};
use crate::types::ServiceName;

text!(
    /// A database name that needs no escaping in a URI or a quoted identifier.
    DatabaseName,
    "^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$",
    "a database name must be 1 to 63 letters, digits, underscores, dots and hyphens, starting with a letter or digit",
    |text| all(text, 63, |b| b.is_ascii_alphanumeric()
        || b"_.-".contains(&b))
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
);
text!(
    /// The name of a PostgreSQL extension.
    ExtensionName,
    "^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$",
    "an extension name must be 1 to 63 letters, digits, underscores, dots and hyphens, starting with a letter or digit",
    |text| DatabaseName::new(text).is_ok()
);

/// A consumer's access to its database.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "SqlAccess")]
pub(crate) enum Access {
    /// Read only.
    Read,
    /// Read, write and change the schema.
    #[default]
    Write,
    /// Read, and dump every object, including the triggers, routines and events of MySQL.
    Backup,
}

impl Access {
    pub const ALL: [Self; 3] = [Self::Read, Self::Write, Self::Backup];

    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Backup => "backup",
        }
    }
}

/// An outside account's access to the database of a service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct DatabaseAccess {
    /// The database of a service, to which this outside account has access.
    database: DatabaseName,
    /// The access to `database`.
    pub access: Access,
}

impl DatabaseAccess {
    /// `None` if the name is invalid.
    pub fn new(database: &str, access: Access) -> Option<Self> {
        let database = DatabaseName::new(database).ok()?;
        Some(Self { database, access })
    }

    pub fn database(&self) -> &str {
        self.database.as_str()
    }

    /// The database and access that `wants` gives to `consumer`. `None` for a kind without SQL.
    pub fn of(wants: &Wants, consumer: &ServiceName) -> Option<Self> {
        let wants = wants.sql()?;
        Self::new(wants.database_of(consumer), wants.0.access)
    }

    /// Whether this access includes everything that `wants` gives to `consumer`.
    pub fn covers(&self, wants: &Wants, consumer: &ServiceName) -> bool {
        Self::of(wants, consumer).is_none_or(|other| {
            // Only MySQL has privileges that a dump needs and a reader or a writer lacks.
            let only_reads = other.access == Access::Read
                || (other.access == Access::Backup && !matches!(wants, Wants::Mysql(_)));
            self.database == other.database && (self.access == other.access || only_reads)
        })
    }

    /// The options of the account, beside a service with the options `owner`. `None` for a kind without SQL.
    pub fn wants(&self, owner: &Wants) -> Option<Wants> {
        let wants = SqlWants(Arc::new(Options {
            database: Some(self.database.clone()),
            access: self.access,
            existing: owner.sql()?.is_existing(),
            ..Options::default()
        }));
        Some(match owner {
            Wants::Mysql(_) => Wants::Mysql(wants),
            _ => Wants::Postgresql(wants),
        })
    }
}

impl std::fmt::Display for DatabaseAccess {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (access, database) = (self.access.name(), self.database());
        write!(f, "{access} access to database {database}")
    }
}

/// A consumer's options for an SQL server.
#[derive(
    Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
struct Options {
    /// The database, which consumers may share. Default: the consumer's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    database: Option<DatabaseName>,
    /// The access to all current and future tables. Default: `write`.
    #[serde(default)]
    access: Access,
    /// Use a database that grid did not create.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    existing: bool,
    /// Environment variables, each set to a binding entry. Default: `{ DATABASE_URL = "uri" }`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    env: Option<Variables>,
    /// The client library, which selects the form of the URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client: Option<SqlClient>,
    /// Replaces the scheme of the URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    scheme: Option<Scheme>,
    /// Sets query parameters of the URL. `""` removes one, and `{ca}` stands for the file of the trusted CAs.
    #[serde(default, skip_serializing_if = "Query::is_empty")]
    query: Query,
    /// PostgreSQL extensions to create in the database.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    extensions: BTreeSet<ExtensionName>,
}

/// A consumer's database and access on an SQL server.
#[derive(
    Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(transparent)]
pub struct SqlWants(#[schemars(with = "Options")] Arc<Options>);

impl Wants {
    /// `None` for a kind without SQL, or an invalid name.
    pub(crate) fn with_database(&self, name: &str) -> Option<Self> {
        let mut wants = self.clone();
        let (Self::Postgresql(sql) | Self::Mysql(sql)) = &mut wants else {
            return None;
        };
        Arc::make_mut(&mut sql.0).database = Some(DatabaseName::new(name).ok()?);
        Some(wants)
    }
}

impl SqlWants {
    pub(crate) fn database<'a>(&'a self, account: &Account<'a>) -> &'a str {
        self.database_of(account.consumer)
    }

    pub(crate) fn database_of<'a>(&'a self, consumer: &'a ServiceName) -> &'a str {
        let declared = self.0.database.as_ref();
        declared.map_or(consumer.as_str(), DatabaseName::as_str)
    }

    pub(crate) fn names_database(&self) -> bool {
        self.0.database.is_some()
    }

    /// Selects the default database of `consumer`. Every service name is a valid database name.
    pub(crate) fn use_database_of(&mut self, consumer: &ServiceName) {
        Arc::make_mut(&mut self.0).database = DatabaseName::new(consumer.as_str()).ok();
    }

    pub(crate) fn writes(&self) -> bool {
        self.0.access == Access::Write
    }

    pub(crate) fn is_existing(&self) -> bool {
        self.0.existing
    }

    /// The grant list fields `DATABASE read|write|backup existing|own`.
    pub(crate) fn fields(&self, account: &Account<'_>) -> String {
        let access = self.0.access.name();
        let origin = if self.0.existing { "existing" } else { "own" };
        format!("{} {access} {origin}", self.database(account))
    }

    /// Whether the client cannot verify that a certificate belongs to an IP address.
    pub(crate) fn needs_host_name(&self) -> bool {
        self.0.client == Some(SqlClient::NodeMysql2)
    }

    pub(crate) fn client_options(&self) -> ClientOptions<'_> {
        let dialect = self.0.client.map(SqlClient::tls_dialect);
        ClientOptions::new(dialect, Some(&self.0.query), self.0.env.as_ref())
    }

    /// The extensions, separated by commas.
    pub(crate) fn extensions(&self) -> Option<String> {
        let names: Vec<_> = self
            .0
            .extensions
            .iter()
            .map(ExtensionName::as_str)
            .collect();
        (!names.is_empty()).then(|| names.join(","))
    }

    /// Completes a binding. `form` is the kind's table of clients.
    pub(crate) fn bind(
        &self,
        account: &Account<'_>,
        mut entries: Vec<Entry>,
        authority: &str,
        to: &Connection,
        form: fn(Option<SqlClient>, &Connection) -> Result<UrlForm, &'static str>,
    ) -> Result<Binding, KindError> {
        let form = form(self.0.client, to).map_err(|valid| KindError::Value {
            consumer: account.consumer.clone(),
            what: "the option `client`",
            why: format!("this kind of server needs {valid}"),
        })?;
        let form = form.customized(self.0.scheme.as_ref(), &self.0.query, to);
        if matches!(account.wants, Wants::Postgresql(_)) {
            super::clients::check_sslmode(self.0.client, &form).map_err(|why| {
                KindError::Value {
                    consumer: account.consumer.clone(),
                    what: "the option `query`",
                    why,
                }
            })?;
        }
        let database = self.database(account);
        let uri = form.render(&format!("{authority}/{database}"));
        entries.push(Entry::plain("database", database));
        entries.push(Entry::secret("uri", uri.as_str()));
        let env = vec![Entry::secret("DATABASE_URL", uri)];
        variables::apply(Binding { entries, env }, self.0.env.as_ref(), account)
    }
}
