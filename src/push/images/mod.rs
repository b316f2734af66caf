//! Images: gives each one an ID, and copies it to the machines.

mod container_notes;
pub(super) mod execution;
mod older;
mod planning;
mod set_aside;
mod steps;

use std::collections::{BTreeMap, BTreeSet};

use crate::types::{Finding, ServiceName};

#[derive(Debug, Default)]
pub(super) struct ImageProgress {
    /// The reason that a service cannot get its declared image.
    errors: BTreeMap<ServiceName, String>,
    /// The services among those whose name stands for a newer image than the stored one.
    outdated: BTreeSet<ServiceName>,
    /// The services whose stored image exists nowhere.
    lost: BTreeSet<ServiceName>,
    /// The images that a dry run has left to the push.
    assumed: BTreeSet<ServiceName>,
    /// A fault for each service that keeps its image, because this computer has an older one.
    pub older: BTreeMap<ServiceName, Finding>,
}
