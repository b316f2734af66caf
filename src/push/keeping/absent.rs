//! The services that were deployed, and that a revocation or a loss has taken from their machines. They are not new.

use std::collections::{BTreeMap, BTreeSet};

use super::refusals::Effect;
use super::{clear_text, open_paths, shared_redis};
use crate::mesh::{Mesh, Service};
use crate::provision::Provisions;
use crate::push::stored_state::StoredState;
use crate::push::versions::Catalog;
use crate::state::sent::Machine;
use crate::state::version::Version;
use crate::store::{State, StoreError};
use crate::types::ServiceName;

/// The store no longer has their bindings and routes.
#[derive(Debug, Default)]
pub(super) struct Absent {
    /// The version of each that ran last.
    versions: BTreeMap<ServiceName, Version>,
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

pub(super) fn record_exposures(mesh: &Mesh, state: &mut StoredState<'_>) {
    let exposures = deployed_exposures(mesh, state);
    if exposures != state.deployments.data.exposures {
        state.edit_data(|records| records.exposures = exposures);
    }
}

impl Absent {
    pub fn load(
        mesh: &Mesh,
        recovers: bool,
        state: &mut StoredState<'_>,
    ) -> Result<Self, StoreError> {
        let mut services: Vec<_> = mesh.services.values().collect();
        services.retain(|service| is_missing(service, recovers, state));
        let mut absent = Self::default();
        if services.is_empty() {
            return Ok(absent);
        }
        absent
            .exposures
            .clone_from(&state.deployments.data.exposures);
        let catalog = state.catalog()?;
        for Service { name, .. } in services {
            let entry = catalog.entries(name).iter().rfind(|one| !one.is_undone);
            let last = Catalog::versions(state.store, entry)?.into_values();
            absent
                .versions
                .extend(last.map(|version| (name.clone(), version)));
        }
        Ok(absent)
    }

    pub fn contains(&self, name: &ServiceName) -> bool {
        self.versions.contains_key(name)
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
        let last = self.versions.get(name);
        last.is_some_and(|version| version.definition.consumes.contains(provider))
    }
}

/// Whether `service` may have been revoked and issued again. A revoked generation is pruned, so only the number tells.
pub(super) fn has_later_account(service: &Service, provisions: &Provisions) -> bool {
    let providers = service.consumes.keys();
    let mut accounts = providers.filter_map(|provider| provisions.get(provider, &service.name));
    accounts.clone().all(|account| !account.is_revoked())
        && accounts.any(|account| account.newest().generation.number > 1)
}

/// Only a recovery takes a new machine for the replacement of a lost one.
fn is_missing(service: &Service, recovers: bool, state: &State) -> bool {
    let holds = |machine: &Machine| machine.holds(&service.name).is_some();
    let mut nodes = service.nodes.iter();
    nodes.any(|node| !state.fleet.get(node).is_some_and(holds))
        && (recovers
            || (!state.fleet.values().any(holds)
                && (state.deployments.data.is_recovering
                    || has_later_account(service, &state.provisions))))
}
