//! Rule 14, keeping: a service keeps its deployed version, from the store, while a push delivers everything else.
//!
//! The push then works from a mesh in which those services have their entries of the deployed record. So the other
//! rules neither start nor move them, and still give them current accounts and secrets.

mod absent;
mod adoption;
mod clear_text;
pub(super) mod connections;
mod declared_faults;
mod deployed_mesh;
mod document_root;
pub(super) mod first_loads;
mod frozen_versions;
pub(crate) mod hotfixes;
mod inherited_names;
mod kept_service;
mod left_out;
mod literal_references;
mod managed_tls;
mod marked_secrets;
mod open_directories;
mod open_paths;
mod open_ports;
mod placement;
pub(crate) mod refusals;
mod renamed_variables;
pub(super) mod report;
mod restrictions;
pub(crate) mod rollbacks;
mod secrets;
mod selection;
mod shared_redis;
mod whole_mesh;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::absent::Absent;
pub(crate) use self::absent::deployed_exposures;
pub(crate) use self::adoption::adopt;
pub(crate) use self::deployed_mesh::DeployedMesh;
use self::kept_service::{Course, KeptServices};
use self::refusals::{Effect, Refusal};
use self::restrictions::Obstacle;
use super::DeployOptions;
use super::cached_state::ScheduleInput;
use super::deployed::notes::CurrentSecrets;
use super::stored_state::StoredState;
use crate::compose::schedule::Restrictions;
use crate::compose::sources::Sources;
use crate::compose::{Composer, with_recorded};
use crate::mesh::{CheckoutState, Mesh};
use crate::state::version::Version;
use crate::store::StoreError;
use crate::types::{Digest, Finding, NodeName, ServiceName};

/// The changes that a push delivers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Scope {
    #[default]
    Everything,
    /// Accounts, secrets, and the rollbacks of these services. Without a rollback, also `stopped` and `private`.
    KeepVersions { rolled_back: BTreeSet<ServiceName> },
    /// None. The service restarts on the named machines, in their acknowledged releases.
    Restart(ServiceName),
    /// Likewise for this route, which also follows the state of maintenance. No other service is tested or repaired.
    Maintenance(ServiceName),
}

impl Scope {
    pub fn keep_versions() -> Self {
        Self::KeepVersions {
            rolled_back: BTreeSet::new(),
        }
    }

    pub fn is_everything(&self) -> bool {
        *self == Self::Everything
    }

    pub fn restarted(&self) -> Option<&ServiceName> {
        match self {
            Self::Restart(name) | Self::Maintenance(name) => Some(name),
            Self::Everything | Self::KeepVersions { .. } => None,
        }
    }

    pub fn maintained_route(&self) -> Option<&ServiceName> {
        self.restarted()
            .filter(|_| matches!(self, Self::Maintenance(_)))
    }

    /// Whether this is a restart or a rollback. Those name machines only to reach their own services.
    pub fn has_subjects(&self) -> bool {
        match self {
            Self::Restart(_) => true,
            Self::KeepVersions { rolled_back } => !rolled_back.is_empty(),
            Self::Everything | Self::Maintenance(_) => false,
        }
    }

    /// Whether the push answers for `name` on a named machine, even if it does not change it.
    pub fn concerns(&self, name: &ServiceName) -> bool {
        !self.has_subjects() || self.restarted() == Some(name) || self.rolls_back(name)
    }

    pub fn rolls_back(&self, name: &ServiceName) -> bool {
        matches!(self, Self::KeepVersions { rolled_back } if rolled_back.contains(name))
    }
}

/// The services that take no version from the checkout. They stay the same throughout a push.
#[derive(Debug)]
pub(super) struct Keeping<'a> {
    declared: &'a Mesh,
    /// `None` if nothing is kept.
    deployed: Option<Mesh>,
    scope: Scope,
    recovers: bool,
    /// Those among them that the mesh of the push has.
    services: KeptServices,
    /// The services that stay as their machines have acknowledged them. They need not be declared.
    frozen: BTreeSet<ServiceName>,
    refusals: Vec<Refusal>,
    /// The kept services whose output may have a secret whose value this computer does not have, and so cannot redact.
    pub with_unreadable_secrets: BTreeSet<ServiceName>,
}

/// The inputs of a push before anything is kept.
pub(super) struct Checkout<'a> {
    pub mesh: &'a Mesh,
    pub deploy: &'a DeployOptions,
    pub takes_over: bool,
    pub composer: &'a Composer,
    pub sources: &'a Arc<dyn Sources>,
    pub note: &'a dyn Fn(Finding),
    /// Whether neither this computer nor a machine has that image of the service.
    pub is_image_lost: &'a dyn Fn(&StoredState<'_>, &ServiceName, Digest) -> bool,
}

#[derive(Debug, Default)]
pub(super) struct KeepingProgress {
    pub restrictions: ScheduleInput<Arc<Restrictions>>,
    /// The reason that a service is frozen although it should only keep its version.
    obstacles: BTreeMap<(NodeName, ServiceName), Obstacle>,
}

impl<'a> Keeping<'a> {
    pub fn nothing(mesh: &'a Mesh) -> Self {
        Self {
            declared: mesh,
            deployed: None,
            scope: Scope::Everything,
            recovers: false,
            services: BTreeMap::new(),
            frozen: BTreeSet::new(),
            refusals: Vec::new(),
            with_unreadable_secrets: BTreeSet::new(),
        }
    }

    /// `mesh` is the checkout's, without the placements that wait.
    pub fn decide(
        mesh: &'a Mesh,
        inputs: &Checkout<'_>,
        state: &mut StoredState<'_>,
    ) -> Result<Self, StoreError> {
        let deploy = inputs.deploy;
        let mut keeping = Self {
            scope: deploy.scope.clone(),
            recovers: deploy.recovers,
            ..Self::nothing(mesh)
        };
        inherited_names::record_absent(mesh, state);
        if deploy.works_from_record() {
            whole_mesh::keep_all(&mut keeping, inputs, state)?;
        } else {
            let composer = Composer::new(mesh, Arc::clone(inputs.sources));
            let mut holds = frozen_versions::refusals(&composer, mesh, state)?;
            holds.extend(rollbacks::refusals(&composer, mesh, state));
            holds.extend(deploy.working_copy.refusals(state, &state.record));
            holds.extend(managed_tls::find(
                mesh,
                |name| state.record.entry(name),
                inputs.takes_over,
            ));
            holds.extend(renamed_variables::find(mesh, state));
            let secrets = CurrentSecrets {
                mesh,
                state,
                sources: inputs.sources.as_ref(),
            };
            holds.extend(marked_secrets::find(
                secrets,
                (&state.world(mesh), &state.record.deployed),
                &deploy.scope,
                Some(&composer),
            ));
            holds.extend(inherited_names::refusals(&state.world(mesh)));
            absent::record_exposures(&[mesh], state);
            let absent = Absent::find(mesh, false, state);
            let world = state.world(mesh);
            keeping.refusals = refusals::find(&composer, &world, (deploy, &absent), holds);
            drop(world);
            if (keeping.refusals.iter()).any(|refusal| refusal.effect != Effect::Delivers) {
                selection::hold_refused(&mut keeping, &composer, (deploy, &absent), state)?;
            }
        }
        if deploy.scope.restarted().is_none() {
            first_loads::record(state);
            open_directories::record(keeping.mesh(), state);
            open_ports::record(keeping.mesh(), state);
        }
        if keeping.deployed.is_none() {
            return Ok(keeping);
        }
        let sources = with_recorded(keeping.mesh(), Arc::clone(inputs.sources));
        keeping.with_unreadable_secrets = secrets::unknown(&keeping, sources.as_ref(), state);
        Ok(keeping)
    }

    /// The declaration from which the push works.
    pub fn mesh(&self) -> &Mesh {
        self.deployed.as_ref().unwrap_or(self.declared)
    }

    pub fn keeps(&self, name: &ServiceName) -> bool {
        self.services.contains_key(name) || self.frozen.contains(name)
    }

    /// Whether no machine may get another version of the service.
    pub fn holds_version(&self, name: &ServiceName) -> bool {
        let kept = self.services.get(name);
        kept.is_some_and(|kept| matches!(kept.course, Course::Stays))
    }

    pub fn pinned_versions(&self) -> BTreeMap<ServiceName, Arc<Version>> {
        let services = self.services.iter();
        services
            .filter_map(|(name, kept)| Some((name.clone(), kept.pinned.clone()?)))
            .collect()
    }
}

/// Completes the deployed record for the releases of an earlier grid, and records the checkout's holds and removed
/// machines. The next commit includes the result.
pub(super) fn open_record(
    checkout: &Mesh,
    sources: &Arc<dyn Sources>,
    deploy: &DeployOptions,
    state: &mut StoredState<'_>,
) -> Result<(), StoreError> {
    let notes = state.with_record(|record, state, store| {
        adopt(record, (state, store), (checkout, sources), deploy, true)
    })?;
    for (node, name, note) in notes {
        state.machine(&node).set_note(&name, note);
    }
    let is_outdated = deploy.checkout == CheckoutState::Outdated;
    state.with_record(|record, state, _| {
        record.deployed.acknowledge(&state.fleet);
        record.deployed.nodes.retain(|name, slot| {
            let declared = checkout.nodes.get(name);
            if let Some((node, declared)) = slot.deployed.as_mut().zip(declared)
                && (declared.hold.is_some() || !is_outdated)
            {
                node.hold.clone_from(&declared.hold);
            }
            declared.is_some() || is_outdated
        });
    });
    if !state.record.is_provisional {
        state.edit_health(|health| health.held_versions.clear());
    }
    state.save_record();
    Ok(())
}
