//! The changes that a push does not deliver until the operator has decided. The other services are delivered.

use std::sync::Arc;

use super::absent::Absent;
use super::{clear_text, document_root, literal_references, open_paths, shared_redis};
use crate::compose::rules::services::has_revoked_account;
use crate::compose::sources::Sources;
use crate::compose::{Composer, World};
use crate::mesh::Mesh;
use crate::push::DeployOptions;
use crate::types::{Finding, FindingKind, ServiceName, Severity};

/// A rule reads the whole declaration and the stored state, before any machine is contacted.
type Rule = fn(&Composer, &World<'_>, &DeployOptions, &Absent) -> Vec<Refusal>;

const RULES: &[Rule] = &[
    // An incomplete checkout or an edit that would lose data, which the caller has found.
    |_, _, deploy, _| deploy.refusals.clone(),
    |_, world, deploy, _| super::first_loads::refusals(world, deploy),
    |_, world, _, _| super::declared_faults::in_versions(world.mesh),
    |composer, world, _, _| literal_references::find(composer, world.mesh),
    |_, world, _, absent| clear_text::find(world, absent),
    |_, world, _, absent| shared_redis::shared_queues(world, absent),
    |composer, world, _, _| document_root::find(composer, world),
    |_, world, _, absent| open_paths::find(world, absent),
];

/// The refusals that the declaration alone shows, for `grid check`.
pub(crate) fn of_declaration(mesh: &Mesh, sources: Arc<dyn Sources>) -> Vec<Refusal> {
    let (provisions, fleet, absent) = Default::default();
    let world = World::new(mesh, &provisions, &fleet);
    let composer = Composer::new(mesh, sources);
    [
        super::declared_faults::all(mesh),
        literal_references::find(&composer, mesh),
        clear_text::find(&world, &absent),
        super::managed_tls::find(mesh, |_| None, false),
        shared_redis::shared_queues(&world, &absent),
        document_root::find(&composer, &world),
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
    /// The service keeps its version and its settings, or does not start. Its followers wait, and so do the services
    /// that share a changed source. Accounts and secrets arrive.
    KeepsVersion,
    /// Likewise, and the services that change on the same machines wait too, as they would after a failure.
    KeepsVersionWithCompanions,
    /// Like `KeepsVersion`, but the settings other than its machines and providers arrive.
    KeepsOnlyVersion,
    /// Like `KeepsVersion`, but the service goes to the machines that the checkout gives it.
    KeepsVersionAndMoves,
    /// Nothing of the service changes, also in a rollback. This is for a fault in a setting of another service or machine.
    Freezes,
    /// The fault is deployed already, so holding anything back would not help.
    Delivers,
}

impl Refusal {
    pub(super) fn finding(&self) -> Finding {
        self.with(Severity::Fault)
    }

    /// The refusal as `grid status` announces it.
    pub(crate) fn note(&self) -> Finding {
        self.with(Severity::Note)
    }

    fn with(&self, severity: Severity) -> Finding {
        let finding = self.kind.with(severity, &self.message);
        finding.of(&self.service).with_remedy(self.remedy.clone())
    }
}

/// The refusals of a plain push. `holds` are those that need more of the store than a rule has, such as freezes.
pub(super) fn find(
    composer: &Composer,
    world: &World<'_>,
    (deploy, absent): (&DeployOptions, &Absent),
    holds: Vec<Refusal>,
) -> Vec<Refusal> {
    let mut refusals: Vec<_> = RULES
        .iter()
        .flat_map(|rule| rule(composer, world, deploy, absent))
        .collect();
    // A fault in the checkout's version does not matter while a rollback overrides that version.
    refusals.retain(|refusal| {
        let is_overridden = || {
            let goal = composer.goals(world).get(&refusal.service);
            goal.is_some_and(|goal| goal.target.id != goal.declared.id)
        };
        matches!(refusal.effect, Effect::Freezes | Effect::Delivers)
            || matches!(refusal.kind, FindingKind::Data | FindingKind::Access)
            || !is_overridden()
    });
    refusals.extend(holds);
    // A revoked service leaves in any case, but the record of its data needs its deployed paths.
    refusals.retain(|refusal| {
        let service = world.mesh.services.get(&refusal.service);
        (refusal.kind == FindingKind::Data && refusal.message.is_empty())
            || !service.is_some_and(|service| has_revoked_account(world, service))
    });
    refusals
}

/// The refusals of a push that works from the deployed record. Only its machines and routes can expose anything new.
pub(super) fn of_record(
    world: &World<'_>,
    deploy: &DeployOptions,
    absent: &Absent,
) -> Vec<Refusal> {
    if !deploy.takes_network() {
        return Vec::new();
    }
    let mut refusals = super::first_loads::refusals(world, deploy);
    refusals.extend(clear_text::find(world, absent));
    refusals.extend(open_paths::find(world, absent));
    refusals.retain(|refusal| {
        let service = world.mesh.services.get(&refusal.service);
        refusal.effect != Effect::Delivers
            && !service.is_some_and(|service| has_revoked_account(world, service))
    });
    for refusal in &mut refusals {
        refusal.effect = Effect::Freezes;
    }
    refusals
}
