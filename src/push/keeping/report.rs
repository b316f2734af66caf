//! Reports the refusals and the machines that stay behind, and limits a push's problems to those of its scope.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::civil::Date;

use super::kept_service::Course;
use super::{Keeping, KeepingProgress};
use crate::compose::rules::services::Wait;
use crate::compose::sources::Sources;
use crate::compose::{Composer, World};
use crate::push::PushOptions;
use crate::push::report::Report;
use crate::push::report::problems::{OpenProblem, ProblemKind};
use crate::push::survey::survey;
use crate::store::State;
use crate::types::text::short_list;
use crate::types::{Finding, FindingKind, NodeName, ServiceName, Severity};

impl Keeping<'_> {
    /// The refusals, and the frozen services that need another account, secret or version.
    pub fn faults(
        &self,
        progress: &KeepingProgress,
        world: &World<'_>,
        today: Date,
    ) -> Vec<Finding> {
        // This push may have found them, or their end.
        let mut found = Vec::new();
        if self.scope.is_everything() {
            found.extend(super::open_ports::find(world));
            found.extend(super::open_directories::find(world));
            if !self.recovers {
                found.extend(super::shared_redis::shared_servers(world));
            }
        }
        let refusals = self.refusals.iter().chain(&found);
        let refusals = refusals.filter(|refusal| !refusal.message.is_empty());
        let mut faults: Vec<_> = refusals.map(|refusal| refusal.finding()).collect();
        for ((node, name), obstacle) in &progress.obstacles {
            let declared = world.mesh.nodes.get(node);
            if declared.is_some_and(|node| node.hold_in_force(today).is_some()) {
                continue;
            }
            let (held, cause) = (world.machine(node).holds(name), &obstacle.cause);
            let mut missed = Vec::new();
            for (provider, bound) in held.iter().flat_map(|held| &held.bindings) {
                let provision = world.provisions.get(provider, name);
                if provision.is_some_and(|one| one.newest().generation != bound.generation) {
                    missed.push(format!("take its new account on {provider}"));
                }
            }
            let secrets = obstacle.secrets.iter();
            missed.extend(secrets.map(|secret| format!("take the current value of {secret}")));
            let is_refused = self.refusals.iter().any(|one| one.service == *name);
            let awaits_rollback = match self.services.get(name).map(|kept| &kept.course) {
                Some(Course::Returns(version)) => {
                    let running = world.machine(node).version(name);
                    running.is_some_and(|running| running != version.id)
                }
                _ => false,
            };
            if (self.scope.rolls_back(name) || awaits_rollback) && !is_refused {
                missed.push("be rolled back".to_owned());
            } else if held.is_none() && !is_refused && world.mesh.services.contains_key(name) {
                missed.push("start".to_owned());
            }
            faults.extend(missed.into_iter().map(|missed| {
                let text = format!("{name} on {node} cannot {missed}: {cause}");
                let fault = FindingKind::Access.with(Severity::Fault, text);
                fault.of(name).on(node)
            }));
        }
        faults
    }

    /// The hint for a machine that does not answer at its deployed address, if the checkout has another.
    pub fn address_hint(&self, node: &NodeName) -> Option<String> {
        let (deployed, declared) = (self.mesh().nodes.get(node)?, self.declared.nodes.get(node)?);
        (deployed.host() != declared.host()).then(|| {
            format!(
                "this checkout has {node} at {}; if it has moved there, run `grid push --keep-versions --network`",
                declared.host()
            )
        })
    }

    /// The note on the checkout's settings that the push has left out.
    pub fn left_out(&self) -> Option<Finding> {
        let is_whole = self.mesh().recorded.is_whole_mesh && self.scope.restarted().is_none();
        is_whole.then(|| super::left_out::note(self.declared, self.mesh()))?
    }

    /// A warning for each service that would have got any new value of a secret, had it not been frozen.
    pub fn warnings(&self, progress: &KeepingProgress) -> Vec<Finding> {
        let frozen = progress.obstacles.iter();
        let by_service: BTreeMap<_, _> = frozen
            .filter(|(_, obstacle)| obstacle.secrets.is_empty())
            .map(|((_, name), obstacle)| (name, &obstacle.cause))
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
        if self.scope.is_everything() && !self.recovers {
            return true;
        }
        match (problem.kind, &problem.service) {
            (ProblemKind::Halted | ProblemKind::Unfinished, Some(name)) => {
                let rollout = report.rollouts.get(name);
                // A recovery starts what ran, and leaves an earlier halt as it is.
                let halt = rollout.and_then(|rollout| rollout.halted.as_ref());
                let is_earlier = self.recovers && halt.is_some_and(|halt| halt.push < report.push);
                (!self.holds_version(name) && !is_earlier)
                    || rollout.is_some_and(|rollout| !rollout.pending_restarts.is_empty())
            }
            (ProblemKind::Data | ProblemKind::Waits, Some(name))
                if self.is_lost(name, problem, report) =>
            {
                false
            }
            (ProblemKind::OnHold | ProblemKind::Data | ProblemKind::Waits, _) => {
                self.scope.restarted().is_none()
            }
            _ => true,
        }
    }

    /// Whether `problem` concerns an instance that has lost its machine's data, which only a restore can start.
    fn is_lost(&self, name: &ServiceName, problem: &OpenProblem, report: &Report) -> bool {
        let node = problem.node.as_ref().or(problem.data_node.as_ref());
        let Some((node, kept)) = node.zip(self.services.get(name)) else {
            return false;
        };
        let waiting = report.waiting.get(node).and_then(|all| all.get(name));
        // A service that waits for its own grant waits for its data.
        let awaits_data =
            waiting.is_some_and(|one| matches!(&one.wait, Wait::Grant(all) if all.contains(name)));
        !self.recovers
            && !self.scope.rolls_back(name)
            && !kept.holders.contains(node)
            && awaits_data
    }

    /// The machines that a plain push would change, apart from those that the report names already.
    pub fn left_behind(
        &self,
        sources: &Arc<dyn Sources>,
        state: &State,
        report: &Report,
    ) -> BTreeSet<NodeName> {
        if !self.mesh().recorded.is_whole_mesh || self.scope.maintained_route().is_some() {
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
