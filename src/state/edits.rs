//! The edits that could take a service away from its data. These types are stored, so they may only gain optional fields.

use serde::{Deserialize, Serialize};

use super::data::Item;
use crate::types::{NodeName, ServiceName};

/// A difference between the declaration and the acknowledged releases.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Edit {
    /// A path leaves `persist`, except for the `remaining` ones inside it. Only `path` may have a trailing slash.
    Path {
        path: String,
        remaining: Vec<String>,
    },
    /// A writer switches to another database.
    Database { from: Database, to: Database },
    /// A new service resembles one that is removed: by the provider of `database`, or else by a persistent path.
    Replacement {
        predecessor: ServiceName,
        database: Option<Database>,
    },
    /// A web service with files on one machine gains another.
    Machine { node: NodeName },
    /// A broker leaves its machine.
    Broker { node: NodeName },
    /// A service leaves its directory on `node`, where it is named `holder`, for another machine or name.
    Departure { holder: ServiceName, node: NodeName },
    /// An entry of `persist` names a file, but the checkout has a directory there.
    MissingSlash { path: String },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Database {
    pub provider: ServiceName,
    pub name: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Verdict {
    /// The last inspection found no data at risk. Each push inspects again, until the edit has arrived.
    Harmless,
    /// By `--accept-data`.
    Accepted,
    /// With the message for the operator.
    Waits(String),
}

/// Lasts until the edit has arrived, or has left the declaration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EditRecord {
    pub service: ServiceName,
    pub edit: Edit,
    pub verdict: Verdict,
}

impl Edit {
    /// Whether the declared version may rely on the edit, and so must wait with it.
    pub fn concerns_version(&self) -> bool {
        matches!(
            self,
            Self::Path { .. }
                | Self::Database { .. }
                | Self::Departure { .. }
                | Self::MissingSlash { .. }
        )
    }

    pub fn predecessor(&self) -> Option<&ServiceName> {
        match self {
            Self::Replacement { predecessor, .. } => Some(predecessor),
            _ => None,
        }
    }
}

impl EditRecord {
    pub fn waits(&self) -> bool {
        matches!(self.verdict, Verdict::Waits(_))
    }
}

impl Database {
    /// For an inspection, which needs no account.
    pub fn item(&self) -> Item {
        Item::Database {
            name: self.name.clone(),
            account: String::new(),
        }
    }
}

impl std::fmt::Display for Database {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "database {} of {}", self.name, self.provider)
    }
}
