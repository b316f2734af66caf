//! The services and domains that are changing hands. These types are stored, so they may only gain optional fields.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::mesh::Mesh;
use crate::types::{NodeName, ServiceName};

pub(crate) type Domains = BTreeSet<String>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Handovers {
    /// By the name of the new service.
    pub successions: BTreeMap<ServiceName, Succession>,
    /// The last `renamed_from` of each service, which outlasts the key.
    pub former_names: BTreeMap<ServiceName, Vec<ServiceName>>,
    /// By renamed consumer and provider: the name from which its default vhost or key prefix derives.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub origins: BTreeMap<ServiceName, BTreeMap<ServiceName, ServiceName>>,
    /// The replaced balancers, which serve these domains until the operator releases them.
    pub retained: BTreeMap<NodeName, Domains>,
    /// The declared routes that a machine gets although they are not assigned to it.
    pub extra_routes: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    /// By machine and route: the domains that stay until their new route serves them there.
    pub lingering: BTreeMap<NodeName, BTreeMap<ServiceName, Domains>>,
}

/// A service that replaces others, by `renamed_from` or by taking their domain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Succession {
    pub predecessors: BTreeSet<ServiceName>,
    /// Whether the service has a fixed port, so that it may not run beside a predecessor.
    pub has_fixed_port: bool,
    /// The predecessors whose files would stay behind, unless an inspection finds none.
    pub abandoned_files: BTreeSet<ServiceName>,
    /// The predecessors whose persistent paths were found empty.
    pub without_files: BTreeSet<ServiceName>,
    pub abandoned_databases: BTreeSet<AbandonedDatabase>,
    /// Whether `--accept-data` has let the service start without that data.
    pub is_accepted: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct AbandonedDatabase {
    pub consumer: ServiceName,
    pub provider: ServiceName,
    pub name: String,
}

impl Succession {
    pub fn leaves_data(&self) -> bool {
        let leaves_files = !self.abandoned_files.is_subset(&self.without_files);
        !self.is_accepted && (leaves_files || !self.abandoned_databases.is_empty())
    }
}

impl Handovers {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The name that the service `name` has today.
    pub fn current_name<'a>(&'a self, mesh: &Mesh, name: &'a ServiceName) -> &'a ServiceName {
        let renamed = self
            .former_names
            .iter()
            .find(|(_, former)| former.contains(name));
        renamed
            .filter(|_| !mesh.services.contains_key(name))
            .map_or(name, |(new, _)| new)
    }

    pub fn has_extra_route(&self, route: &ServiceName, node: &NodeName) -> bool {
        self.extra_routes
            .get(node)
            .is_some_and(|routes| routes.contains(route))
    }

    pub fn lingering_domains(&self, route: &ServiceName, node: &NodeName) -> Option<&Domains> {
        self.lingering.get(node)?.get(route)
    }
}
