//! The locations that a machine was sent to, which may differ from the declared one.

use crate::mesh::Node;
use crate::types::AbsolutePath;

/// A machine's address and root directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Location {
    /// The host name or IP address.
    pub address: String,
    /// The root directory. `None` in older records, where it means the declared root.
    pub root: Option<AbsolutePath>,
}

impl Location {
    /// The declared location of a machine.
    pub fn of(declared: &Node) -> Self {
        Self {
            address: declared.host().to_owned(),
            root: Some(declared.root.clone()),
        }
    }

    /// Whether the address and root match `declared`.
    pub fn is_at(&self, declared: &Node) -> bool {
        self.address == declared.host()
            && self.root.as_ref().is_none_or(|root| *root == declared.root)
    }

    /// Formats the address, followed by the root if that differs from the declared one.
    pub fn told(&self, declared: Option<&Node>) -> String {
        let other = self
            .root
            .as_ref()
            .filter(|root| declared.is_none_or(|declared| declared.root != **root));
        match other {
            Some(root) => format!("{}:{root}", self.address),
            None => self.address.clone(),
        }
    }
}
