//! The declared settings for which [`Service`](super::Service) and [`Node`](super::Node) have no field. Callers build
//! those types, so they cannot gain one.

pub(crate) mod caches;
pub(crate) mod persist;

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use self::caches::CachePattern;
use self::persist::PersistentPath;
use crate::types::{NodeName, SecretName, ServiceName};

/// The settings of a declaration that are not part of [`Mesh`](super::Mesh). Opaque: pass it from
/// [`Loaded::extensions`](crate::mesh::Loaded::extensions) to a push through its sources.
#[derive(Debug, Default)]
pub struct Extensions {
    pub(crate) services: BTreeMap<ServiceName, ServiceExtensions>,
    pub(crate) nodes: BTreeMap<NodeName, NodeExtensions>,
    /// Whether template files get Ansible's whitespace handling.
    pub(crate) trims_blocks: bool,
}

impl Extensions {
    /// The settings of a service, or the defaults if it is not declared.
    pub(crate) fn service(&self, name: &ServiceName) -> &ServiceExtensions {
        static DEFAULT: LazyLock<ServiceExtensions> = LazyLock::new(ServiceExtensions::default);
        self.services.get(name).unwrap_or(&DEFAULT)
    }

    /// The settings of a machine, or the defaults if it is not declared.
    pub(crate) fn node(&self, name: &NodeName) -> &NodeExtensions {
        static DEFAULT: LazyLock<NodeExtensions> = LazyLock::new(NodeExtensions::default);
        self.nodes.get(name).unwrap_or(&DEFAULT)
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct ServiceExtensions {
    /// Sorted. No path is inside another.
    pub persist: Vec<PersistentPath>,
    pub caches: Vec<CachePattern>,
    /// A declared service. Following these never leads to a cycle.
    pub follows: Option<ServiceName>,
}

#[derive(Debug, Clone)]
pub(crate) struct NodeExtensions {
    /// The timeout of each flush of the machine's file systems, in whole seconds.
    pub sync_timeout: Duration,
    /// Set only with `become = "sudo"`.
    pub become_password: Option<BecomePassword>,
}

/// The source of a machine's sudo password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum BecomePassword {
    Prompt,
    Secret(SecretName),
}

impl Default for NodeExtensions {
    fn default() -> Self {
        Self {
            sync_timeout: Duration::from_secs(20),
            become_password: None,
        }
    }
}
