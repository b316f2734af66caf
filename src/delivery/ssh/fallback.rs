//! Tracks the machines that switch from the built-in SSH client to the system's `ssh`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use crate::types::NodeName;
use crate::types::sync::MutexExt as _;

/// A note names up to this many machines, and counts more.
const MAX_NAMED: usize = 3;

/// The machines that may switch, and the reasons of those that did.
#[derive(Debug, Default)]
pub(in crate::delivery) struct Fallback {
    allowed: BTreeSet<NodeName>,
    reasons: Mutex<BTreeMap<NodeName, String>>,
}

impl Fallback {
    pub(in crate::delivery) fn new(allowed: BTreeSet<NodeName>) -> Self {
        Self {
            allowed,
            reasons: Mutex::default(),
        }
    }

    /// Switches `node` for all later connections. Returns false if it may not switch, or already has.
    pub(in crate::delivery) fn activate(&self, node: &NodeName, reason: String) -> bool {
        self.allowed.contains(node) && self.reasons.locked().insert(node.clone(), reason).is_none()
    }

    pub(in crate::delivery) fn is_active(&self, node: &NodeName) -> bool {
        self.reasons.locked().contains_key(node)
    }

    /// One line per reason.
    pub(in crate::delivery) fn notes(&self) -> Vec<String> {
        let reasons = self.reasons.locked();
        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (node, reason) in reasons.iter() {
            by_reason.entry(reason).or_default().push(node.as_str());
        }
        let note = |(reason, nodes): (&str, Vec<&str>)| {
            let nodes = match nodes.len() {
                ..=MAX_NAMED => nodes.join(", "),
                count => format!("{count} machines"),
            };
            format!(
                "used the system ssh for {nodes}: the built-in SSH client does not support {reason}"
            )
        };
        by_reason.into_iter().map(note).collect()
    }
}
