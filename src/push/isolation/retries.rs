//! Reverses the order of the sends for a change that has failed before: its neighbours go first, and the retry follows
//! their last round. Its rollback then restarts none of them.

use std::collections::BTreeSet;

use super::changes::{Comparison, KeptVersions, differs};
use super::dependents::{Neighbours, is_halted};
use super::held_versions::record_running_versions;
use super::planning::is_deliverable;
use super::steps::{OrderSends, Retry};
use super::{Restrictions, without_causes};
use crate::delivery::{FailedStep, Outcome};
use crate::push::planner::Planner;
use crate::push::report::Problem;
use crate::push::report::event::Event;
use crate::push::rollout::deployments::describe;
use crate::push::rounds::behind::summarize;
use crate::push::run::Run;
use crate::store::StoreError;
use crate::types::{FindingKind, NodeName, ServiceName};

impl Planner<'_> {
    /// Precedes the first send to a machine with a failed change.
    pub fn next_ordering(&self) -> Option<OrderSends> {
        let round = self.progress.rounds.current.as_ref()?;
        let due = self
            .unordered()
            .filter(|node| round.pending.contains(*node));
        let due = BTreeSet::from_iter(due.cloned());
        (!due.is_empty()).then_some(OrderSends(due))
    }

    /// The machines with a failed change whose order is not decided yet.
    fn unordered(&self) -> impl Iterator<Item = &NodeName> {
        let nodes = self.state.deployments.health.failed_changes.keys();
        nodes.filter(|node| {
            !self.has_failed(node) && !self.progress.isolation.ordered.contains(*node)
        })
    }

    pub fn next_retry(&self) -> Option<Retry> {
        let nodes = self.progress.isolation.postponed.keys();
        let due = BTreeSet::from_iter(nodes.filter(|node| !self.has_failed(node)).cloned());
        (!due.is_empty() && !self.gate.is_shut()).then_some(Retry(due))
    }

    /// A neighbour that has failed may need the postponed change of another machine too.
    pub fn early_retry(&self) -> Option<Retry> {
        let is_due = self.progress.isolation.has_abandoned_order;
        self.next_retry().filter(|_| is_due)
    }

    /// Whether a failure of the send to `node` would only restore the usual order.
    pub fn is_tentative(&self, node: &NodeName) -> bool {
        self.progress.isolation.postponed.contains_key(node) && self.gate.admits(false)
    }

    /// Keeps the machines whose retry can wait. Removing one makes its failures count, which may rule out others.
    fn retain_postponable(
        &self,
        machines: &mut Vec<Neighbours<'_>>,
        edited: &BTreeSet<ServiceName>,
    ) {
        machines.retain(|it| self.sends_neighbours_first(it));
        loop {
            let count = machines.len();
            let postponed = self.progress.isolation.postponed.keys();
            let tentative = machines
                .iter()
                .map(|it| it.node)
                .chain(postponed)
                .cloned()
                .collect();
            machines.retain(|it| {
                !edited
                    .iter()
                    .any(|name| may_fail_elsewhere(it, name, &tentative))
            });
            if machines.len() == count {
                return;
            }
        }
    }

    /// Whether a neighbour has a change, and the restricted services can stay untouched until it has arrived.
    fn sends_neighbours_first(&self, neighbours: &Neighbours<'_>) -> bool {
        let (node, restricted) = (neighbours.node, &neighbours.restrictions);
        if restricted.is_empty()
            || !self.may_postpone(node, restricted)
            || may_fail_migration(neighbours)
        {
            return false;
        }
        let mut schedule = self.state.schedule.clone();
        schedule
            .restrictions
            .insert(node.clone(), without_causes(restricted));
        let world = self.state.world(self.mesh).with_schedule(&schedule);
        let Ok((release, _)) = self.composer.release(&world, node) else {
            return false;
        };
        let summary = summarize(self.composer, &world, node);
        let restarts = |name: &ServiceName| {
            summary.outdated.contains_key(name)
                // The other readers of a secret must not get its new value ahead of a frozen service.
                || neighbours.changes.get(name).is_some_and(|it| it.has_new_inputs)
                || differs(
                    name,
                    world.machine(node).holds(name),
                    release.services.get(name),
                )
        };
        let edited = neighbours
            .changes
            .iter()
            .filter(|(_, it)| it.has_new_version());
        let mut later = edited
            .map(|(name, _)| name)
            .chain(summary.outdated.keys())
            .chain(summary.waits.keys());
        !restricted.keys().any(restarts)
            && (is_deliverable(&summary, |_| false)
                || later.any(|name| !restricted.contains_key(name)))
    }

    /// The services that can get a new version or new settings on `nodes`.
    fn edited_services(
        &self,
        nodes: &BTreeSet<NodeName>,
        kept: &KeptVersions,
    ) -> BTreeSet<ServiceName> {
        let (world, mut edited) = (self.world(), BTreeSet::new());
        for node in nodes {
            let comparison = Comparison {
                composer: self.composer,
                world: &world,
                node,
            };
            for (name, change) in comparison.changes(kept) {
                let goal = self.composer.goals(&world).get(&name);
                if change.target.is_some()
                    && change.is_edit()
                    && goal.is_none_or(|it| it.held.is_none())
                    && !is_halted(&world, &name)
                    && self.extensions.service(&name).route.is_none()
                {
                    edited.insert(name);
                }
            }
        }
        edited
    }

    /// The reverse order takes more rounds, which the operator's limit may not allow.
    fn may_postpone(&self, node: &NodeName, restricted: &Restrictions) -> bool {
        let may_resume = |name: &ServiceName| {
            self.inputs.deploy.resume && self.composer.policies.contains_key(name)
        };
        let is_moving = |name: &ServiceName| {
            let mut holders = self
                .state
                .fleet
                .iter()
                .filter(|(_, it)| it.holds(name).is_some());
            self.mesh.services.contains_key(name)
                && holders.any(|(other, _)| !self.is_assigned(name, other))
        };
        self.options.max_rounds.is_none()
            && restricted
                .keys()
                .all(|name| self.can_isolate(node, name) && !may_resume(name) && !is_moving(name))
    }
}

/// Whether the edit of `name` may need a failed change, on a machine whose send is not `tentative`.
fn may_fail_elsewhere(
    neighbours: &Neighbours<'_>,
    name: &ServiceName,
    tentative: &BTreeSet<NodeName>,
) -> bool {
    let services = &neighbours.world.mesh.services;
    let Some(service) = services
        .get(name)
        .filter(|it| !it.nodes.is_subset(tentative))
    else {
        return false;
    };
    let Some(edit) = neighbours.changes.get(name) else {
        return true;
    };
    let mut failed = neighbours
        .changes
        .iter()
        .filter(|(other, _)| neighbours.failed_changes.contains_key(*other));
    failed.any(|(other, change)| {
        let has_own_instance = |node: &NodeName| {
            node == neighbours.node
                || services
                    .get(other)
                    .is_some_and(|it| it.nodes.contains(node))
        };
        let is_part_of_retry = neighbours.restrictions.contains_key(name)
            && service.nodes.iter().all(has_own_instance);
        // A rollback waits only for another rollback.
        (!edit.is_rollback || change.is_rollback) && !is_part_of_retry
    })
}

/// Whether a neighbour is due to migrate. That may need a restricted change, and cannot be repeated after a failure.
fn may_fail_migration(neighbours: &Neighbours<'_>) -> bool {
    neighbours.changes.iter().any(|(name, change)| {
        let target = change.target.as_ref();
        let stored = neighbours.world.deployments.services.get(name);
        !neighbours.restrictions.contains_key(name)
            && target.is_some_and(|it| it.definition.migrate.is_some())
            && stored.is_some_and(|it| !it.is_migrated && it.halt.is_none())
    })
}

impl Run<'_> {
    pub(super) fn order_sends(&mut self, nodes: &BTreeSet<NodeName>) -> Result<(), StoreError> {
        let due = &self.planner().next_targets().0 | nodes;
        // This includes the machines of later waves, whose sends may be tentative too.
        let mut unordered = BTreeSet::from_iter(self.planner().unordered().cloned());
        unordered.retain(|node| nodes.contains(node) || self.inputs.mesh.nodes.contains_key(node));
        let kept = self.kept_versions(&(&due | &unordered))?;
        let edited = self.planner().edited_services(&due, &kept);
        let world = self.state.scheduled_world(self.inputs.mesh);
        let mut records = world.deployments.health.clone();
        let mut machines = Vec::new();
        for node in &unordered {
            let mut neighbours = Neighbours::new(self.inputs, &world, node, &kept);
            neighbours.anticipate_failures();
            machines.push(neighbours);
        }
        self.planner().retain_postponable(&mut machines, &edited);
        let progress = &mut self.progress.isolation;
        for neighbours in machines.into_iter().filter(|it| nodes.contains(it.node)) {
            let node = neighbours.node;
            record_running_versions(&mut records, world.machine(node), &neighbours.changes);
            progress
                .postponed
                .insert(node.clone(), neighbours.restrictions);
        }
        progress.ordered.extend(nodes.iter().cloned());
        drop(world);
        self.state.edit_health(|it| *it = records);
        self.state.is_scheduled = false;
        Ok(())
    }

    /// Lifts the restrictions of `node`, and returns it to the round. A retry that succeeds may need all rounds again.
    pub(super) fn retry(&mut self, node: &NodeName) {
        let rounds = self.planner().max_rounds();
        self.progress.isolation.postponed.remove(node);
        if let Some(round) = &mut self.progress.rounds.current {
            round.pending.insert(node.clone());
            round.remaining = rounds;
        }
        self.state.is_scheduled = false;
    }

    /// A failed migration may have changed data, so its send is not tentative: only the operator may repeat it.
    pub fn count_failed_migration(&mut self, node: &NodeName, outcome: &Outcome) {
        if let Outcome::Refused(failure) | Outcome::RolledBack { failure, .. } = outcome
            && failure.step == FailedStep::Migrate
            && self.planner().is_tentative(node)
        {
            self.retry(node);
        }
    }

    /// A neighbour may need the change that its send has left out, so the machine gets all changes before it fails.
    pub(super) fn abandon_first_send(&mut self, node: &NodeName, problem: &Problem) {
        let cause = match problem {
            Problem::Refused(failure) | Problem::RolledBack { failure, .. } => {
                match &failure.service {
                    Some(service) => format!("{service} failed at {}", describe(failure)),
                    None => format!("the send failed at {}", describe(failure)),
                }
            }
            _ => "the release cannot be composed".to_owned(),
        };
        (self.emit)(Event::KeptBack { node: node.clone() });
        let text = format!(
            "{node} now gets all changes together: without the change that has failed before, {cause}"
        );
        self.inputs.note(FindingKind::General.note(text).on(node));
        self.progress.isolation.has_abandoned_order = true;
        self.retry(node);
    }
}
