//! Decides which machines can serve, and the drains and asset copies of a send.

use std::collections::BTreeSet;

use super::{AssetTask, DrainTask, Planner, Send, Tasks};
use crate::compose::rules::serving::{has_acknowledged, marker};
use crate::delivery::Target;
use crate::push::report::Problem;
use crate::state::steps::OVERLAP;
use crate::types::{Digest, NodeName, ServiceName};

/// The balancers that must agree. Their lists differ while they reload one after the other.
#[derive(Clone, Copy)]
pub(super) enum Quorum {
    Every,
    Any,
}

impl Quorum {
    /// `None` without an answer.
    fn decide(self, answers: impl Iterator<Item = bool>) -> Option<bool> {
        answers.reduce(|one, other| match self {
            Self::Every => one && other,
            Self::Any => one || other,
        })
    }
}

impl Planner<'_> {
    /// The machines that take requests for `service`, as far as the store, this push and the balancers know.
    pub(super) fn serving(&self, service: &ServiceName, quorum: Quorum) -> BTreeSet<NodeName> {
        let world = self.world();
        let omitted = match quorum {
            Quorum::Every => self.omitted_from_lists(service),
            Quorum::Any => BTreeSet::new(),
        };
        let can_serve = |node: &&NodeName| {
            let drains = self.state.deployments.drains.get(*node);
            let open = drains.and_then(|drains| drains.get(service));
            let mut balancers = open.into_iter().flat_map(|open| &open.balancers);
            let is_lost = self
                .progress
                .failed
                .get(*node)
                .is_some_and(Problem::is_lost);
            let host = self.mesh.nodes.get(*node).map_or("", |node| node.host());
            let answers = self.progress.observed.servers.get(service);
            let answers = (answers.into_iter().flatten())
                .map(|servers| servers.contains(node.as_str()) || servers.contains(host));
            has_acknowledged(&world, service, node)
                && (self.is_assigned(service, node) || self.is_still_listed(service, node, quorum))
                && !world.machine(node).unwell.services.contains_key(service)
                && !is_lost
                && !omitted.contains(*node)
                && balancers.all(|balancer| self.is_on_hold(balancer))
                && quorum.decide(answers).unwrap_or(true)
        };
        world
            .uses
            .holders(service)
            .filter(can_serve)
            .cloned()
            .collect()
    }

    pub(super) fn is_assigned(&self, service: &ServiceName, node: &NodeName) -> bool {
        let declared = self.mesh.services.get(service);
        declared.is_some_and(|service| service.nodes.contains(node))
    }

    /// Whether the balancers have `node` in the `serving` list of `service`.
    pub(super) fn is_still_listed(
        &self,
        service: &ServiceName,
        node: &NodeName,
        quorum: Quorum,
    ) -> bool {
        let Some(drain) = &self.extensions.service(service).drain else {
            return false;
        };
        let digest = Digest::of(marker(service, node).as_bytes());
        let answers = self.state.fleet.iter().filter_map(|(balancer, machine)| {
            let is_listed = machine.holds(&drain.via)?.files.digests().contains(&digest);
            // No drain reaches a balancer on hold, so its list can only rule a machine out.
            (!is_listed || !self.is_on_hold(balancer) || matches!(quorum, Quorum::Every))
                .then_some(is_listed)
        });
        quorum.decide(answers).unwrap_or(false)
    }

    /// The machines with `service` that a balancer has yet to add to its `serving` list.
    fn omitted_from_lists(&self, service: &ServiceName) -> BTreeSet<NodeName> {
        let (world, mut omitted) = (self.world(), BTreeSet::new());
        let Some(drain) = &self.extensions.service(service).drain else {
            return omitted;
        };
        let balancers = self
            .state
            .fleet
            .iter()
            .filter(|(node, _)| !self.is_on_hold(node));
        for held in balancers.filter_map(|(_, machine)| machine.holds(&drain.via)) {
            let digests = BTreeSet::from_iter(held.files.digests());
            let (listed, others): (Vec<_>, Vec<_>) = (world.uses.holders(service))
                .partition(|node| digests.contains(&Digest::of(marker(service, node).as_bytes())));
            // A balancer that lists no machine does not use `serving`.
            if !listed.is_empty() {
                omitted.extend(others.into_iter().cloned());
            }
        }
        omitted
    }

    /// The declared machines that have acknowledged `service` and are not on hold.
    pub fn holders(&self, service: &ServiceName) -> Vec<Target> {
        let fleet = self.state.fleet.iter();
        fleet
            .filter(|(node, machine)| machine.holds(service).is_some() && !self.is_on_hold(node))
            .filter_map(|(node, _)| self.target(node))
            .collect()
    }

    /// The tasks of `send`, except for [`DrainTask::is_last`], which depends on its batch.
    pub(super) fn tasks(&self, send: &Send) -> Tasks {
        let (bundle, mut tasks) = (&send.bundle, Tasks::default());
        let base = send.base.as_deref();
        for (name, settings) in &self.extensions.services {
            let is_staying = bundle.manifest.services.contains_key(name);
            if base.and_then(|base| base.services.get(name)) != bundle.manifest.services.get(name) {
                tasks.changed.insert(name.clone());
            }
            if is_staying && !settings.assets.is_empty() {
                let holders = self.holders(name);
                let mut assigned = self
                    .mesh
                    .services
                    .get(name)
                    .into_iter()
                    .flat_map(|service| &service.nodes);
                let task = AssetTask {
                    paths: settings.assets.clone(),
                    has_new_machines: !assigned
                        .all(|node| holders.iter().any(|one| one.node.name == *node)),
                    holders,
                };
                if !task.holders.is_empty() {
                    tasks.assets.insert(name.clone(), task);
                }
            }
            let Some((drain, base)) = settings.drain.as_ref().zip(base) else {
                continue;
            };
            // A verification may repair the balancer.
            if let Some((old, new)) = base
                .services
                .get(&drain.via)
                .zip(bundle.manifest.services.get(&drain.via))
                && (base.digest() == bundle.digest || old != new)
            {
                tasks.reloads.push(drain.clone());
            }
            // A service whose account is closed already fails its requests.
            let is_gone = bundle.shut_out.contains(&(base.digest(), name.clone()))
                || bundle.said_gone.contains(name);
            // The machine restarts such a service by itself without a failed request.
            let overlaps = [&**base, &**bundle.manifest].iter().all(|release| {
                release
                    .services
                    .get(name)
                    .is_some_and(|service| service.command(name, OVERLAP.name).is_some())
            });
            let has_no_balancer = !is_staying
                && self
                    .mesh
                    .services
                    .get(&drain.via)
                    .is_none_or(|via| via.nodes.is_empty());
            if overlaps || has_no_balancer {
                continue;
            }
            if is_gone || !base.services.contains_key(name) {
                continue;
            }
            let mut unreturned = self.progress.unreturned.iter();
            let obstacle =
                unreturned.find(|((service, other), _)| service == name && other != send.node());
            let task = DrainTask {
                obstacle: obstacle.map(|((_, other), cause)| {
                    format!("{name} is still drained on {other}: {cause}")
                }),
                drain: drain.clone(),
                balancers: self.holders(&drain.via),
                is_leaving: !is_staying,
                is_last: false,
            };
            if !task.balancers.is_empty() {
                tasks.drains.insert(name.clone(), task);
            }
        }
        tasks
    }
}
