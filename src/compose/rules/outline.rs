//! The result of the rules for one machine, and the revocation test that they share.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::World;
use crate::mesh::Service;
use crate::provision::{Provision, ProvisionId};
use crate::state::manifest::{Bound, Grants};
use crate::types::{NodeName, ServiceName};

/// A service selected for a bundle, before rendering.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Placed {
    /// Rendered from the declaration.
    Declared {
        /// The service's accounts, by provider.
        bindings: BTreeMap<ServiceName, Bound>,
        /// The grant list, if the service is a provider.
        grants: Option<Grants>,
    },
    /// Copied from the last acknowledged release, except for the grant list.
    Kept {
        /// The grant list, if the service is a provider.
        grants: Option<Grants>,
    },
}

impl Placed {
    /// The grant list, if the service is a provider.
    pub fn grants(&self) -> Option<&Grants> {
        match self {
            Self::Declared { grants, .. } | Self::Kept { grants } => grants.as_ref(),
        }
    }
}

/// Why a service waits.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wait {
    /// For these providers to acknowledge a grant (rule 2).
    Grant(BTreeSet<ServiceName>),
    /// For these machines to acknowledge its removal (rule 4).
    Removal(BTreeSet<NodeName>),
}

/// The result of the rules for one machine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outline {
    /// The services in the bundle.
    pub services: BTreeMap<ServiceName, Placed>,
    /// Assigned services that must wait.
    pub waits: BTreeMap<ServiceName, Wait>,
    /// Assigned services with a revoked account.
    pub revoked: BTreeSet<ServiceName>,
    /// Services that stay although they are no longer assigned.
    pub keeps: Kept,
}

/// Maps each service kept by rule 3 to its consumers on that machine. A `start-first` service may have none.
pub type Kept = BTreeMap<ServiceName, BTreeSet<ServiceName>>;

/// Rule 5: the revoked accounts among those that `service` consumes.
pub fn revoked_accounts(world: &World<'_>, service: &Service) -> impl Iterator<Item = ProvisionId> {
    let is_revoked = |provider: &&ServiceName| {
        let provision = world.provisions.get(provider, &service.name);
        provision.is_some_and(Provision::is_revoked)
    };
    let providers = service.consumes.keys().filter(is_revoked);
    providers.map(|provider| ProvisionId {
        provider: provider.clone(),
        consumer: service.name.clone(),
    })
}

/// Rule 5: whether `service` consumes a revoked account.
pub fn has_revoked_account(world: &World<'_>, service: &Service) -> bool {
    revoked_accounts(world, service).next().is_some()
}
