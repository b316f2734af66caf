//! The services that were deployed, and that a revocation or a loss has taken from their machines. They are not new.

use std::collections::{BTreeMap, BTreeSet};

use super::refusals::Effect;
use super::{clear_text, open_paths, shared_redis};
use crate::mesh::{Mesh, Service};
use crate::provision::Provisions;
use crate::push::stored_state::StoredState;
use crate::state::sent::Machine;
use crate::store::State;
use crate::types::ServiceName;

#[derive(Debug, Default)]
pub(super) struct Absent {
    /// The providers that each has consumed.
    services: BTreeMap<ServiceName, BTreeSet<ServiceName>>,
    exposures: BTreeSet<String>,
}

/// The key of something that the declaration exposes, and whether a machine has it.
pub(super) type Exposure = (String, bool);

/// The declared exposures that a machine has or had. Only they may return with an absent service.
pub(crate) fn deployed_exposures(mesh: &Mesh, state: &State) -> BTreeSet<String> {
    let rules = [
        clear_text::exposures,
        shared_redis::exposures,
        open_paths::exposures,
    ];
    let (world, known) = (state.world(mesh), &state.deployments.data.exposures);
    let declared = rules.iter().flat_map(|rule| rule(&world));
    declared
        .filter_map(|(key, is_deployed)| (is_deployed || known.contains(&key)).then_some(key))
        .collect()
}

pub(super) fn record_exposures(meshes: &[&Mesh], state: &mut StoredState<'_>) {
    let exposures = meshes
        .iter()
        .flat_map(|mesh| deployed_exposures(mesh, state));
    let exposures: BTreeSet<_> = exposures.collect();
    if exposures != state.deployments.data.exposures {
        state.edit_data(|records| records.exposures = exposures);
    }
}

impl Absent {
    pub fn find(mesh: &Mesh, recovers: bool, state: &StoredState<'_>) -> Self {
        let services = mesh.services.values();
        let services = services.filter_map(|service| {
            state.record.deployed.instances(&service.name).next()?;
            let providers = state.record.entry(&service.name)?.service.consumes.keys();
            is_missing(service, recovers, state)
                .then(|| (service.name.clone(), providers.cloned().collect()))
        });
        Self {
            services: services.collect(),
            exposures: state.deployments.data.exposures.clone(),
        }
    }

    pub fn contains(&self, name: &ServiceName) -> bool {
        self.services.contains_key(name)
    }

    /// The effect on an absent service of an exposure that its stored version would have too.
    pub fn effect_of(&self, exposure: &str) -> Effect {
        if self.exposures.contains(exposure) {
            Effect::Delivers
        } else {
            Effect::Freezes
        }
    }

    pub fn has_consumed(&self, name: &ServiceName, provider: &ServiceName) -> bool {
        let providers = self.services.get(name);
        providers.is_some_and(|providers| providers.contains(provider))
    }
}

/// Whether `service` may have been revoked and issued again. A revoked generation is pruned, so only the number tells.
fn has_later_account(service: &Service, provisions: &Provisions) -> bool {
    let providers = service.consumes.keys();
    let mut accounts = providers.filter_map(|provider| provisions.get(provider, &service.name));
    accounts.clone().all(|account| !account.is_revoked())
        && accounts.any(|account| account.newest().generation.number > 1)
}

/// Only a recovery takes a new machine for the replacement of a lost one.
pub(super) fn is_missing(service: &Service, recovers: bool, state: &State) -> bool {
    let holds = |machine: &Machine| machine.holds(&service.name).is_some();
    let mut nodes = service.nodes.iter();
    nodes.any(|node| !state.fleet.get(node).is_some_and(holds))
        && (recovers
            || (!state.fleet.values().any(holds)
                && (state.deployments.data.is_recovering
                    || has_later_account(service, &state.provisions))))
}
