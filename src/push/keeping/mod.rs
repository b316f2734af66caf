//! Rule 14, keeping: a service keeps its deployed version, from the store, while a push delivers everything else.
//!
//! The push then works from a copy of the declaration in which those services are as deployed. So the other rules
//! neither start nor move them, and still give them current accounts and secrets.

mod absent;
mod clear_text;
pub(super) mod connections;
mod declared_faults;
mod deployed_mesh;
mod document_root;
mod first_loads;
mod frozen_versions;
mod open_paths;
mod open_ports;
pub(crate) mod refusals;
pub(super) mod report;
mod restrictions;
mod secrets;
mod selection;
mod shared_redis;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::absent::Absent;
pub(crate) use self::absent::deployed_exposures;
use self::refusals::{Effect, Refusal};
use self::selection::Selection;
use super::DeployOptions;
use super::cached_state::ScheduleInput;
use super::stored_state::StoredState;
use crate::compose::Composer;
use crate::compose::schedule::Restrictions;
use crate::compose::sources::Sources;
use crate::mesh::Mesh;
use crate::state::version::Version;
use crate::store::StoreError;
use crate::types::{NodeName, ServiceName};

/// The changes that a push delivers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Scope {
    #[default]
    Everything,
    /// Accounts, secrets, the settings outside versions, and the rollbacks of these services.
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
    absent: Absent,
    /// The declared services among them.
    services: BTreeMap<ServiceName, KeptService>,
    /// The services that stay as their machines have acknowledged them. They need not be declared.
    frozen: BTreeSet<ServiceName>,
    refusals: Vec<Refusal>,
    /// The kept services whose output may have a secret whose value this computer does not have, and so cannot redact.
    pub with_unreadable_secrets: BTreeSet<ServiceName>,
}

#[derive(Debug)]
struct KeptService {
    /// Stands in for the declared version, so that a rollout, its halt and a rollback all stay as they are.
    pinned: Option<Arc<Version>>,
    /// The stored versions that a machine may run.
    candidates: Vec<Arc<Version>>,
    /// A machine may run this version too, if its push was killed before it wrote the catalog.
    in_checkout: Option<Arc<Version>>,
    /// The version to which the service is returning. A rollback goes on, whatever else is kept.
    returns_to: Option<Arc<Version>>,
    /// The machines that had acknowledged the service before the push.
    holders: BTreeSet<NodeName>,
}

#[derive(Debug, Default)]
pub(super) struct KeepingProgress {
    pub restrictions: ScheduleInput<Arc<Restrictions>>,
    /// The reason that a service is frozen although it should only keep its version.
    obstacles: BTreeMap<(NodeName, ServiceName), String>,
}

impl<'a> Keeping<'a> {
    pub fn nothing(mesh: &'a Mesh) -> Self {
        Self {
            declared: mesh,
            deployed: None,
            scope: Scope::Everything,
            recovers: false,
            absent: Absent::default(),
            services: BTreeMap::new(),
            frozen: BTreeSet::new(),
            refusals: Vec::new(),
            with_unreadable_secrets: BTreeSet::new(),
        }
    }

    pub fn decide(
        mesh: &'a Mesh,
        sources: &Arc<dyn Sources>,
        deploy: &DeployOptions,
        state: &mut StoredState<'_>,
    ) -> Result<Self, StoreError> {
        let composer = Composer::new(mesh, Arc::clone(sources));
        let frozen = frozen_versions::refusals(&composer, mesh, deploy, state)?;
        if deploy.scope.restarted().is_none() {
            absent::record_exposures(mesh, state);
        }
        let absent = Absent::load(mesh, deploy.recovers, state)?;
        let mut keeping = Self {
            scope: deploy.scope.clone(),
            recovers: deploy.recovers,
            refusals: refusals::find(&composer, &state.world(mesh), (deploy, &absent), frozen),
            absent,
            ..Self::nothing(mesh)
        };
        let mut effects = keeping.refusals.iter().map(|refusal| refusal.effect);
        if keeping.scope.is_everything() && effects.all(|effect| effect == Effect::Delivers) {
            return Ok(keeping);
        }
        let selection = Selection::load(mesh, &composer, sources.as_ref(), state)?;
        selection.select(&mut keeping);
        keeping.deployed = Some(deployed_mesh::of(&keeping, state));
        keeping.with_unreadable_secrets =
            secrets::unknown(&keeping, &composer, sources.as_ref(), state);
        Ok(keeping)
    }

    /// The declaration from which the push works.
    pub fn mesh(&self) -> &Mesh {
        self.deployed.as_ref().unwrap_or(self.declared)
    }

    pub fn keeps(&self, name: &ServiceName) -> bool {
        self.services.contains_key(name) || self.frozen.contains(name)
    }

    /// Whether the push may start a stored version on machines that lack the service.
    fn brings_back(&self, name: &ServiceName) -> bool {
        self.recovers || (self.scope.is_everything() && self.absent.contains(name))
    }

    /// Whether no machine may get another version of the service.
    pub fn holds_version(&self, name: &ServiceName) -> bool {
        let kept = self.services.get(name);
        kept.is_some_and(|kept| kept.returns_to.is_none())
    }

    pub fn pinned_versions(&self) -> BTreeMap<ServiceName, Arc<Version>> {
        let services = self.services.iter();
        services
            .filter_map(|(name, kept)| Some((name.clone(), kept.pinned.clone()?)))
            .collect()
    }
}
