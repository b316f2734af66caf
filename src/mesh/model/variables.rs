//! Template variables and their precedence.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Node;
use crate::types::{NodeName, Tag};

/// Variables by name.
pub type Values = BTreeMap<String, serde_json::Value>;

/// The variables of a declaration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Variables {
    pub(crate) global: Values,
    pub(crate) tags: BTreeMap<Tag, Values>,
    pub(crate) nodes: BTreeMap<NodeName, Values>,
}

impl Variables {
    /// A machine's variables: the global ones, overridden by those of its tags and then by its own.
    pub fn of(&self, node: &Node) -> Values {
        let layers = std::iter::once(&self.global).chain(self.overrides(node));
        layers.flat_map(Values::clone).collect()
    }

    /// The tables that override the global variables on `node`, in increasing precedence.
    pub(crate) fn overrides(&self, node: &Node) -> impl Iterator<Item = &Values> {
        let tags = node.tags.iter().filter_map(|tag| self.tags.get(tag));
        tags.chain(self.nodes.get(&node.name))
    }

    /// The values of all layers.
    pub(crate) fn values(&self) -> impl Iterator<Item = &serde_json::Value> {
        let overrides = self.tags.values().chain(self.nodes.values());
        overrides.chain([&self.global]).flat_map(Values::values)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.global.is_empty() && self.tags.is_empty() && self.nodes.is_empty()
    }
}
