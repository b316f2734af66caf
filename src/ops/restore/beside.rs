//! `grid restore --beside`. It takes no lock and writes nothing to the store, so it delays no push.

use super::Restore;
use crate::data::{DataError, Result};
use crate::types::NodeName;

/// A database that was loaded next to the live one.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct LoadedCopy {
    /// The new database.
    pub name: String,
    /// The live database.
    pub beside: String,
    /// The machine.
    pub node: NodeName,
}

impl Restore<'_> {
    /// Loads one database after another, as the iterator advances.
    pub fn load_beside(&self) -> impl Iterator<Item = Result<LoadedCopy>> {
        self.plan.replacements.iter().map(|target| {
            let (service, node) = (&self.control.service.name, &target.place.node);
            if !self.is_deployed_on(node) {
                let cause = format!("{service} is not deployed on {node}");
                return Err(DataError::Refused(cause));
            }
            Ok(LoadedCopy {
                name: self.control.load_beside(self.archive, target)?,
                beside: target.item.name().to_owned(),
                node: node.clone(),
            })
        })
    }
}
