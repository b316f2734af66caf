//! Parses and serializes replica names of either protocol.

use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::types::Replica;

/// A replica name in the standard protocol's grammar, which includes the legacy protocol's DNS labels.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct AnyReplica(pub Replica);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a replica name must be 1 to 128 ASCII letters, digits, dots, underscores or hyphens")]
pub(crate) struct ReplicaError;

impl FromStr for AnyReplica {
    type Err = ReplicaError;
    fn from_str(text: &str) -> Result<Self, ReplicaError> {
        Replica::extended(text).map(Self).ok_or(ReplicaError)
    }
}

impl TryFrom<String> for AnyReplica {
    type Error = ReplicaError;
    fn try_from(text: String) -> Result<Self, ReplicaError> {
        text.parse()
    }
}

crate::types::inline_schema!(AnyReplica, { "type": "string", "pattern": "^[A-Za-z0-9._-]+$", "maxLength": 128 });
