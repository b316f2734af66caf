//! Parts of a declaration for tests that load none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::mesh::model::Location;
use crate::mesh::runtime::RuntimeMirrors;
use crate::mesh::tunnel::Encryption;
use crate::mesh::{CourierKind, DeployPolicies, Mesh, Node};
use crate::types::{AbsolutePath, MeshName, NodeName};

/// A mesh without machines and services.
pub fn mesh(name: MeshName) -> Mesh {
    Mesh {
        name,
        recipients: Vec::new(),
        secrets: BTreeMap::new(),
        nodes: BTreeMap::new(),
        services: BTreeMap::new(),
        signals: None,
        policies: DeployPolicies::new(),
        variables: Arc::default(),
        trims_blocks: false,
        manages_sites: false,
        encryption: Encryption::Unset,
        notify: None,
        backup: None,
        unnamed_environment: None,
        kept_hosts: Default::default(),
        recorded: Default::default(),
    }
}

/// A machine with the default settings.
pub fn node(name: NodeName, root: AbsolutePath) -> Node {
    Node {
        name,
        address: None,
        port: None,
        user: None,
        identity: None,
        root,
        become_root: None,
        courier: CourierKind::Ssh,
        tags: BTreeSet::new(),
        hold: None,
        pins: BTreeSet::new(),
        location: Location::default(),
        gateway: None,
        site: None,
        sync_timeout: Node::DEFAULT_SYNC_TIMEOUT,
        runtime_mirrors: RuntimeMirrors::new(),
        become_password: None,
        firewall: None,
    }
}
