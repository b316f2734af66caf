//! A consumer's options for an SQL server.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::kinds::name::{NameError, all, text};
use crate::kinds::variables::{self, Variables};
use crate::kinds::{Account, Binding, Entry, KindError};

text!(
    /// A database name that needs no escaping in a URI or a quoted identifier.
    DatabaseName,
    "^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$",
    "a database name must be 1 to 63 letters, digits, underscores, dots and hyphens, starting with a letter or digit",
    |text| all(text, 63, |b| b.is_ascii_alphanumeric() || b"_.-".contains(&b))
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
);

/// A consumer's access to its data.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "DataAccess")]
pub(crate) enum Access {
    /// Read only.
    Read,
    /// Read, write and change the schema.
    #[default]
    Write,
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
}

/// A consumer's database and access on an SQL server.
#[derive(
    Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(transparent)]
pub struct SqlWants(#[schemars(with = "Options")] Arc<Options>);

impl SqlWants {
    pub(crate) fn database<'a>(&'a self, account: &Account<'a>) -> &'a str {
        let declared = self.0.database.as_ref();
        declared.map_or(account.consumer.as_str(), DatabaseName::as_str)
    }

    /// The grant list fields `DATABASE read|write existing|own`.
    pub(crate) fn fields(&self, account: &Account<'_>) -> String {
        let access = match self.0.access {
            Access::Read => "read",
            Access::Write => "write",
        };
        let origin = if self.0.existing { "existing" } else { "own" };
        format!("{} {access} {origin}", self.database(account))
    }

    pub(crate) fn bind(
        &self,
        account: &Account<'_>,
        mut entries: Vec<Entry>,
        uri: &str,
    ) -> Result<Binding, KindError> {
        let database = self.database(account);
        let uri = format!("{uri}/{database}");
        entries.push(Entry::plain("database", database));
        entries.push(Entry::secret("uri", uri.as_str()));
        let env = vec![Entry::secret("DATABASE_URL", uri)];
        variables::apply(Binding { entries, env }, self.0.env.as_ref(), account)
    }
}
