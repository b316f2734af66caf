//! The changes that a push does not deliver until the operator has decided. The other services are delivered.

use std::sync::Arc;

use super::absent::Absent;
use super::{clear_text, document_root, open_paths, open_ports, shared_redis};
use crate::compose::rules::services::has_revoked_account;
use crate::compose::sources::Sources;
use crate::compose::{Composer, World};
use crate::mesh::Mesh;
use crate::push::DeployOptions;
use crate::types::{Finding, FindingKind, ServiceName, Severity};

/// A rule reads the whole declaration and the stored state, before any machine is contacted.
type Rule = fn(&Composer, &World<'_>, &DeployOptions, &Absent) -> Vec<Refusal>;

const RULES: &[Rule] = &[
    // An incomplete checkout, which the caller has found.
    |_, _, deploy, _| deploy.refusals.clone(),
    |_, world, deploy, _| super::first_loads::refusals(world, deploy),
    |_, world, deploy, _| super::declared_faults::in_versions(world, deploy),
    |_, world, _, absent| clear_text::find(world, absent),
    |_, world, _, _| open_ports::find(world),
    |_, world, deploy, absent| shared_redis::shared_queues(world, deploy.recovers, absent),
    |composer, world, _, _| document_root::find(composer, world),
    |_, world, _, absent| open_paths::find(world, absent),
];

/// The refusals that the declaration alone shows, for `grid check`.
pub(crate) fn of_declaration(mesh: &Mesh, sources: Arc<dyn Sources>) -> Vec<Refusal> {
    let (provisions, fleet, absent) = Default::default();
    let world = World::new(mesh, &provisions, &fleet);
    [
        super::declared_faults::all(mesh),
        clear_text::find(&world, &absent),
        shared_redis::shared_queues(&world, false, &absent),
        document_root::find(&Composer::new(mesh, sources), &world),
        open_paths::find(&world, &absent),
    ]
    .concat()
}

/// A reason for exit 4 in a push that delivers versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub service: ServiceName,
    pub effect: Effect,
    pub kind: FindingKind,
    /// The fault, and what the push does about it. Empty if an open problem reports the fault.
    pub message: String,
    pub remedy: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    /// The service keeps its version, machines and providers, or does not start. Its followers wait, and so do the
    /// services that share a changed source. Accounts, secrets and the other settings arrive.
    KeepsVersion,
    /// Likewise, and the services that change on the same machines wait too, as they would after a failure.
    KeepsVersionWithCompanions,
    /// Nothing of the service changes, also in a rollback. This is for a fault in a setting outside the version.
    Freezes,
    /// The fault is deployed already, so holding anything back would not help.
    Delivers,
}

impl Refusal {
    pub(super) fn finding(&self) -> Finding {
        let finding = self.kind.with(Severity::Fault, &self.message);
        finding.of(&self.service).with_remedy(self.remedy.clone())
    }
}

/// `frozen` are the refusals that need the versions in the store, which no rule can read.
pub(super) fn find(
    composer: &Composer,
    world: &World<'_>,
    (deploy, absent): (&DeployOptions, &Absent),
    frozen: Vec<Refusal>,
) -> Vec<Refusal> {
    if deploy.scope.restarted().is_some() {
        return Vec::new();
    }
    let mut refusals: Vec<_> = RULES
        .iter()
        .flat_map(|rule| rule(composer, world, deploy, absent))
        .chain(frozen)
        .collect();
    refusals.retain(|refusal| {
        let Some(service) = world.mesh.services.get(&refusal.service) else {
            return true;
        };
        // The checkout's version is not delivered anyway.
        let stays_rolled_back = || {
            let goal = composer.goals(world).get(&service.name);
            goal.is_some_and(|goal| goal.target.id != goal.declared.id)
        };
        !has_revoked_account(world, service)
            && match refusal.effect {
                Effect::Freezes => true,
                Effect::Delivers => deploy.scope.is_everything() && !deploy.recovers,
                Effect::KeepsVersion | Effect::KeepsVersionWithCompanions => {
                    deploy.scope.is_everything() && !stays_rolled_back()
                }
            }
    });
    refusals
}
