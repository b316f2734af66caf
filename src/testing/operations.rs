//! The options and changes that the command line derives, for the simulation.

use std::collections::BTreeMap;

use crate::mesh::{CheckoutState, Mesh, SecretSource};
use crate::push::{DeployOptions, Scope, WorkingCopy};
use crate::state::deployed::InputDigests;
use crate::store::{Change, State};
use crate::types::{SecretName, ServiceName};

/// `grid push --keep-versions`.
pub fn keep_versions(options: &mut DeployOptions, is_outdated: bool) {
    options.scope = Scope::keep_versions();
    if is_outdated {
        options.checkout = CheckoutState::Outdated;
    }
}

/// `grid rollback SERVICE --end`.
pub fn end_rollback(mesh: &Mesh, state: &State, name: &ServiceName) -> Option<Change> {
    crate::ops::rollback::end(mesh, state, name)
}

pub fn declare_secret(mesh: &mut Mesh, name: SecretName) {
    let source = SecretSource::Environment(name.to_string());
    mesh.secrets.insert(name, source);
}

/// The blob ID of each service's only file.
pub type Blobs = BTreeMap<ServiceName, String>;

/// A push from the checkout `id`, which has `current` in its working tree and `committed` in git.
pub fn from_checkout(options: &mut DeployOptions, id: &str, committed: &Blobs, current: &Blobs) {
    let digests = |(name, blob): (&ServiceName, &String)| {
        let files = [(name.to_string(), Some(blob.clone()))].into();
        (name.clone(), InputDigests { files, entry: None })
    };
    let changed = (committed.iter()).filter(|(name, blob)| current.get(*name) != Some(blob));
    options.working_copy = WorkingCopy {
        id: id.to_owned(),
        author: id.to_owned(),
        changed: changed.map(digests).collect(),
        current: current.iter().map(digests).collect(),
    };
}
