//! Reports the refusals and the machines that stay behind, and limits a push's problems to those of its scope.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::civil::Date;

use super::absent::has_later_account;
use super::refusals::Effect;
use super::{Keeping, KeepingProgress, Scope};
use crate::compose::sources::Sources;
use crate::compose::{Composer, World};
use crate::mesh::Service;
use crate::push::PushOptions;
use crate::push::report::Report;
use crate::push::report::problems::{OpenProblem, ProblemKind};
use crate::push::survey::survey;
use crate::state::edits::Edit;
use crate::store::State;
use crate::types::text::short_list;
use crate::types::{Finding, FindingKind, NodeName, ServiceName, Severity};

impl Keeping<'_> {
    /// The refusals, and the frozen services that need another account.
    pub fn faults(
        &self,
        progress: &KeepingProgress,
        world: &World<'_>,
        today: Date,
    ) -> Vec<Finding> {
        // This push may have found them, or their end.
        let shared = super::shared_redis::shared_servers(world);
        let refusals = self
            .refusals
            .iter()
            .chain(shared.iter().filter(|_| !self.recovers))
            .filter(|refusal| {
                self.scope.is_everything()
                    || (refusal.effect == Effect::Freezes
                        && self.scope.rolls_back(&refusal.service))
            });
        let refusals = refusals.filter(|refusal| !refusal.message.is_empty());
        let mut faults: Vec<_> = refusals.map(|refusal| refusal.finding()).collect();
        for ((node, name), obstacle) in &progress.obstacles {
            let declared = world.mesh.nodes.get(node);
            if declared.is_some_and(|node| node.hold_in_force(today).is_some()) {
                continue;
            }
            let held = world.machine(node).holds(name).into_iter();
            for (provider, bound) in held.flat_map(|held| &held.bindings) {
                let provision = world.provisions.get(provider, name);
                if provision.is_some_and(|one| one.newest().generation != bound.generation) {
                    let text = format!(
                        "{name} on {node} cannot take its new account on {provider}: {obstacle}"
                    );
                    let fault = FindingKind::Access.with(Severity::Fault, text);
                    faults.push(fault.of(name).on(node));
                }
            }
        }
        faults.extend(self.unstarted(world));
        faults
    }

    /// A fault for each service that `--keep-versions` leaves out although its account was issued again.
    fn unstarted(&self, world: &World<'_>) -> impl Iterator<Item = Finding> {
        let services = self.declared.services.values().filter(|service| {
            self.absent.contains(&service.name)
                && self.scope == Scope::keep_versions()
                && has_later_account(service, world.provisions)
        });
        services.map(|Service { name, .. }| {
            let text = format!(
                "{name} cannot take its new account: no machine has it, and `--keep-versions` adds no service"
            );
            let fault = FindingKind::Access.with(Severity::Fault, text).of(name);
            fault.with_remedy("`grid push --behind` starts it".to_owned())
        })
    }

    /// A warning for each service that would have got any new value of a secret, had it not been frozen.
    pub fn warnings(&self, progress: &KeepingProgress) -> Vec<Finding> {
        let frozen = progress.obstacles.iter();
        let by_service: BTreeMap<_, _> = frozen
            .map(|((_, name), obstacle)| (name, obstacle))
            .collect();
        let services = by_service.into_iter().filter(|(name, _)| {
            self.services.contains_key(*name) && self.with_unreadable_secrets.contains(*name)
        });
        let warnings = services.map(|(name, obstacle)| {
            let text = format!("{name} stays as it is, and gets no new secret: {obstacle}");
            FindingKind::Access.warning(text).of(name)
        });
        warnings.collect()
    }

    /// Removes the consequences of keeping from `report`, and the other machines from that of a restart.
    pub fn limit_report(&self, report: &mut Report, options: &PushOptions) {
        for kept in report.keeps.values_mut() {
            kept.retain(|name, _| !self.keeps(name) && self.declared_site().as_ref() != Some(name));
        }
        report.keeps.retain(|_, kept| !kept.is_empty());
        if self.scope.restarted().is_some() {
            report.behind.retain(|node, _| options.names(node));
            report.rolled_back.retain(|node| options.names(node));
        }
        // The other machines are not compared with the checkout, which would take most of the command's time.
        if self.scope.maintained_route().is_some() {
            report.current = 0;
        }
    }

    fn declared_site(&self) -> Option<ServiceName> {
        self.deployed.as_ref()?.site_service().map(|(_, name)| name)
    }

    /// Whether `problem` concerns a change that the push was to deliver.
    pub fn answers_for(&self, problem: &OpenProblem, report: &Report) -> bool {
        if self.scope.is_everything() {
            return true;
        }
        match (problem.kind, &problem.service) {
            (ProblemKind::Halted | ProblemKind::Unfinished, Some(name)) => {
                let rollout = report.rollouts.get(name);
                !self.holds_version(name)
                    || rollout.is_some_and(|rollout| !rollout.pending_restarts.is_empty())
            }
            (ProblemKind::OnHold | ProblemKind::Data | ProblemKind::Waits, _) => {
                self.scope.restarted().is_none()
            }
            _ => true,
        }
    }

    /// Whether the push is complete although an edit of `service` waits: it keeps versions, or has recovered the service.
    pub fn may_leave_edit(&self, service: Option<&ServiceName>, world: &World<'_>) -> bool {
        !self.scope.is_everything()
            || (self.recovers && service.is_some_and(|name| self.runs_everywhere(name, world)))
    }

    /// A machine that waits for the files of another is missing from the declaration, and may be a lost one.
    fn runs_everywhere(&self, name: &ServiceName, world: &World<'_>) -> bool {
        let mut records = world.deployments.data.edits.iter();
        let services = self.declared.services.get(name).into_iter();
        let mut nodes = services.flat_map(|service| &service.nodes);
        nodes.all(|node| world.machine(node).holds(name).is_some())
            && !records.any(|one| {
                one.service == *name && one.waits() && matches!(one.edit, Edit::Machine { .. })
            })
    }

    /// The machines that a plain push would change, apart from those that the report names already.
    pub fn left_behind(
        &self,
        sources: &Arc<dyn Sources>,
        state: &State,
        report: &Report,
    ) -> BTreeSet<NodeName> {
        if self.scope.is_everything() || self.scope.maintained_route().is_some() {
            return BTreeSet::new();
        }
        let composer = Composer::new(self.declared, Arc::clone(sources));
        let summaries = survey(&composer, &state.world(self.declared)).into_iter();
        let behind = summaries.filter(|(node, summary)| {
            (summary.is_behind() || !summary.waits.is_empty())
                && !report.on_hold.contains_key(node)
                && !report.failed.contains_key(node)
        });
        behind.map(|(node, _)| node).collect()
    }
}

pub(in crate::push) fn left_behind_note(nodes: &BTreeSet<NodeName>) -> Option<Finding> {
    let text = format!("left behind this checkout: {}", short_list(nodes));
    let note = FindingKind::General.note(text);
    (!nodes.is_empty()).then(|| {
        note.with_remedy("`grid diff` shows the changes that were not delivered".to_owned())
    })
}
