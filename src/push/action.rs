//! The line in `grid plan` for a step other than a send.

use crate::types::{NodeName, ServiceName};

#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct Action {
    /// The kind of action, such as `prepare-image`, `inspect-data` or `move-data`.
    #[serde(rename = "action")]
    pub name: &'static str,
    /// The service concerned.
    pub service: ServiceName,
    /// The machine, if the action concerns one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeName>,
    /// The action in words.
    pub description: String,
}

pub(super) struct ActionKind {
    /// The name in JSON.
    pub name: &'static str,
    /// The words before the service's name.
    pub verb: &'static str,
}

impl ActionKind {
    pub fn of(&self, service: &ServiceName, node: Option<&NodeName>) -> Action {
        let place = node.map(|node| format!(" on {node}")).unwrap_or_default();
        Action {
            name: self.name,
            service: service.clone(),
            node: node.cloned(),
            description: format!("{} {service}{place}", self.verb),
        }
    }
}
