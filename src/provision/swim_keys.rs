//! The stored generations of the mesh's SWIM key.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::types::{NodeName, Secret, SwimKey};

/// The SWIM keys of a mesh. This type is part of the store's format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SwimKeys {
    /// The newest key and those still in use, numbered from 1.
    pub generations: BTreeMap<u32, SwimKey>,
    /// The sites that may know the newest key. Removing one of them requires a new key.
    pub holders: BTreeSet<NodeName>,
    /// During a rotation, the last confirmed state of the sites that grid cannot observe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unobserved: Option<UnobservedKeys>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UnobservedKeys {
    /// The keys that the sites may send with.
    pub sending: BTreeSet<u32>,
    pub accept_newest: bool,
}

impl SwimKeys {
    pub(crate) fn is_empty(&self) -> bool {
        self.generations.is_empty()
    }

    /// The keys as they appear in files, for redaction.
    pub(crate) fn secrets(&self) -> impl Iterator<Item = Secret> {
        self.generations.values().map(SwimKey::to_base64)
    }

    /// The number of the newest key, or 0 if there is none.
    pub(crate) fn newest(&self) -> u32 {
        self.generations
            .last_key_value()
            .map_or(0, |(number, _)| *number)
    }
}
