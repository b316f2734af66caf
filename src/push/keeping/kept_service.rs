//! The stored versions of a service that takes none from the checkout.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::placement::Layout;
use crate::mesh::{Mesh, Service};
use crate::push::DeployOptions;
use crate::push::stored_state::StoredState;
use crate::push::versions::Catalog;
use crate::state::deployment::Deployment;
use crate::state::sent::Holders;
use crate::state::version::Version;
use crate::store::StoreError;
use crate::types::{NodeName, ServiceName};

pub(super) type KeptServices = BTreeMap<ServiceName, KeptService>;

#[derive(Debug, Clone)]
pub(super) struct KeptService {
    /// Stands in for the declared version, so that a rollout, its halt and a rollback all stay as they are.
    pub pinned: Option<Arc<Version>>,
    /// The versions that its machines run, or ran until a revocation or a loss. The newest is last.
    pub deployed: Vec<Arc<Version>>,
    pub course: Course,
    /// The machines that had acknowledged the service before the push.
    pub holders: BTreeSet<NodeName>,
    /// Whether the service may start on new machines, and leave others.
    pub moves: bool,
}

#[derive(Debug, Clone)]
pub(super) enum Course {
    /// Each machine keeps its version.
    Stays,
    /// A rollback goes on, whatever else is kept.
    Returns(Arc<Version>),
    /// In a recovery, rule 6 chooses among the versions of the rollout, which also suits the restored data.
    Resumes,
}

pub(super) fn load<'a>(
    names: impl Iterator<Item = &'a ServiceName> + Clone,
    state: &mut StoredState<'_>,
    catalog: &Catalog,
    deploy: &DeployOptions,
) -> Result<KeptServices, StoreError> {
    let ids_of = |state: &StoredState<'_>, name: &ServiceName| -> BTreeSet<_> {
        let instances = state.record.deployed.instances(name);
        instances.filter_map(|(_, note)| note.version).collect()
    };
    let ids = names.clone().flat_map(|name| ids_of(state, name)).collect();
    let versions = state.versions(ids)?;
    let holders = Holders::new(&state.fleet);
    let kept = names.map(|name| {
        let ids = ids_of(state, name).into_iter();
        let mut deployed: Vec<_> = ids.filter_map(|id| versions.get(&id).cloned()).collect();
        deployed.sort_by_key(|version| {
            let mut entries = catalog.entries(name).iter();
            let position = entries.rposition(|entry| entry.id == version.id);
            position.unwrap_or(usize::MAX)
        });
        let stored = state.deployments.services.get(name);
        let service = KeptService {
            pinned: (stored.and_then(Deployment::stand_in)).or(deployed.last().cloned()),
            course: stored.map_or(Course::Stays, |stored| course(name, stored, deploy)),
            holders: holders.of(name).map(|(node, _)| node.clone()).collect(),
            deployed,
            moves: false,
        };
        (name.clone(), service)
    });
    Ok(kept.collect())
}

fn course(name: &ServiceName, stored: &Deployment, deploy: &DeployOptions) -> Course {
    let is_reverted = stored.is_reverted && stored.halt.is_some();
    let is_undoing = stored.stable == Some(stored.target) && !stored.is_complete;
    let has_run = stored.is_migrated || stored.stable.is_none();
    let earlier = if deploy.scope.restarted().is_some() {
        None
    } else if deploy.recovers && (has_run || stored.halt.is_some()) {
        return Course::Resumes;
    } else if deploy.scope.rolls_back(name) {
        Some(stored.target)
    } else if stored.rollback.is_some() || is_reverted || is_undoing {
        stored.stable
    } else {
        None
    };
    let version = earlier.and_then(|id| stored.versions.get(&id));
    version.cloned().map_or(Course::Stays, Course::Returns)
}

impl KeptService {
    /// The versions that the push may start on a machine.
    pub fn startable(&self) -> Vec<&Arc<Version>> {
        match &self.course {
            Course::Stays => self.deployed.iter().collect(),
            Course::Returns(version) => vec![version],
            Course::Resumes => self.deployed.iter().chain(&self.pinned).collect(),
        }
    }

    /// Whether a machine has `provider` bound, or is to get a version that needs it.
    fn uses(&self, service: &Service, provider: &ServiceName, layout: &Layout<'_>) -> bool {
        let mut instances = layout.instances(&service.name).iter();
        let needs = |version: &Arc<Version>| version.definition.consumes.contains(provider);
        instances.any(|(_, held)| held.bindings.contains_key(provider))
            || self.startable().into_iter().any(needs)
    }
}

/// No account is minted for a provider that only an undelivered version consumes.
pub(super) fn drop_unused_providers(mesh: &mut Mesh, kept: &KeptServices, state: &StoredState<'_>) {
    let layout = Layout::new(mesh, state, &state.record);
    for (name, kept) in kept {
        if let Some(service) = mesh.services.get_mut(name) {
            let mut consumes = std::mem::take(&mut service.consumes);
            consumes.retain(|provider, _| kept.uses(service, provider, &layout));
            service.consumes = consumes;
        }
    }
}
