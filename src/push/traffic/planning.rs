//! Decides which machines can serve, and the drains and asset copies of a send.

use std::collections::BTreeSet;

use crate::compose::rules::serving::{has_acknowledged, marker};
use crate::delivery::Target;
use crate::delivery::traffic::balancer::Endpoint;
use crate::push::batch::Send;
use crate::push::batch::tasks::{AssetTask, DrainTask, Tasks};
use crate::push::health::selection::is_retained;
use crate::push::planner::Planner;
use crate::state::manifest::Manifest;
use crate::state::steps::OVERLAP;
use crate::types::{Digest, NodeName, ServiceName};

/// The balancers that must list a machine. Their lists differ while they reload one after the other.
#[derive(Clone, Copy)]
pub(in crate::push) enum Balancers {
    Every,
    Any,
}

impl Balancers {
    /// `None` without an answer.
    fn decide(self, answers: impl Iterator<Item = bool>) -> Option<bool> {
        answers.reduce(|one, other| match self {
            Self::Every => one && other,
            Self::Any => one || other,
        })
    }

    /// Whether these balancers have `node` in their `lists`.
    pub(in crate::push) fn have_listed(self, lists: &[ServingList], node: &NodeName) -> bool {
        let answers = lists.iter().filter_map(|list| {
            let is_listed = list.nodes.contains(node);
            // No drain reaches a balancer on hold, so its list can only rule a machine out.
            (!is_listed || !list.is_on_hold || matches!(self, Self::Every)).then_some(is_listed)
        });
        self.decide(answers).unwrap_or(false)
    }
}

/// The machines in one balancer's `serving` list of a service.
pub(in crate::push) struct ServingList {
    nodes: BTreeSet<NodeName>,
    is_on_hold: bool,
}

impl ServingList {
    /// Whether the balancer has yet to add `node`. One that lists no machine does not use `serving`.
    fn omits(&self, node: &NodeName) -> bool {
        !self.is_on_hold && !self.nodes.is_empty() && !self.nodes.contains(node)
    }
}

impl Planner<'_> {
    /// The machines that take requests for `service`, as far as the store, this push and the balancers know.
    pub fn serving(&self, service: &ServiceName, by: Balancers) -> BTreeSet<NodeName> {
        let (world, lists) = (self.world(), self.serving_lists(service));
        let can_serve = |node: &&NodeName| {
            let drains = self.state.deployments.drains.get(*node);
            let open = drains.and_then(|drains| drains.get(service));
            let mut balancers = open.into_iter().flat_map(|open| &open.balancers);
            let host = self.mesh.nodes.get(*node).map_or("", |node| node.host());
            let answers = self.progress.traffic.servers.get(service);
            let answers = (answers.into_iter().flatten())
                .map(|servers| servers.contains(node.as_str()) || servers.contains(host));
            has_acknowledged(world, service, node)
                && (self.is_assigned(service, node) || by.have_listed(&lists, node))
                && !world.machine(node).unwell.services.contains_key(service)
                && !self.progress.is_lost(node)
                && (matches!(by, Balancers::Any) || !lists.iter().any(|list| list.omits(node)))
                && balancers.all(|balancer| self.is_on_hold(balancer))
                && by.decide(answers).unwrap_or(true)
        };
        world
            .uses
            .holders(service)
            .filter(can_serve)
            .cloned()
            .collect()
    }

    /// The list of each balancer of `service`, as last acknowledged.
    pub fn serving_lists(&self, service: &ServiceName) -> Vec<ServingList> {
        let Some(drain) = self.mesh.drain(service) else {
            return Vec::new();
        };
        let markers: Vec<_> = (self.world().uses.holders(service))
            .map(|node| (node, Digest::of(marker(service, node).as_bytes())))
            .collect();
        let lists = self.state.fleet.iter().filter_map(|(balancer, machine)| {
            let digests: BTreeSet<_> = machine
                .holds(&drain.via)?
                .files
                .digests()
                .into_iter()
                .collect();
            let listed = markers
                .iter()
                .filter(|(_, marker)| digests.contains(marker));
            Some(ServingList {
                nodes: listed.map(|(node, _)| (*node).clone()).collect(),
                is_on_hold: self.is_on_hold(balancer),
            })
        });
        lists.collect()
    }

    fn holders(&self, service: &ServiceName) -> Vec<Target> {
        self.inputs.holders(&self.state.fleet, service)
    }

    fn asset_task(&self, name: &ServiceName) -> AssetTask {
        let holders = self.holders(name);
        let nodes: BTreeSet<_> = holders
            .iter()
            .map(|holder| holder.node.name.clone())
            .collect();
        let declared = self.mesh.services.get(name);
        AssetTask {
            paths: declared
                .map(|service| service.assets.clone())
                .unwrap_or_default(),
            has_new_machines: declared.is_some_and(|service| !service.nodes.is_subset(&nodes)),
            holders: holders.into(),
        }
    }

    /// The tasks of `send`, except for [`DrainTask::is_last`], which depends on its batch.
    pub fn tasks(&self, send: &Send) -> Tasks {
        let (bundle, mut tasks) = (&send.bundle, Tasks::default());
        let base = send.base.as_deref();
        for (name, service) in &self.mesh.services {
            let is_staying = bundle.manifest.services.contains_key(name);
            if send.changes(name) {
                tasks.changed.insert(name.clone());
            }
            if is_staying && !service.assets.is_empty() {
                let mut known = self.asset_tasks.borrow_mut();
                let task = known
                    .entry(name.clone())
                    .or_insert_with(|| self.asset_task(name));
                if !task.holders.is_empty() {
                    tasks.assets.insert(name.clone(), task.clone());
                }
            }
            let Some((drain, base)) = service.drain.as_ref().zip(base) else {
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
            let mut unreturned = self.progress.traffic.unreturned.iter();
            let obstacle =
                unreturned.find(|((service, other), _)| service == name && other != send.node());
            let balancers = self.holders(&drain.via);
            let mut retained: BTreeSet<_> =
                balancers.iter().map(|one| one.node.name.clone()).collect();
            retained.retain(|node| is_retained(self.mesh, node, &drain.via));
            let task = DrainTask {
                obstacle: obstacle.map(|((_, other), cause)| {
                    format!("{name} is still drained on {other}: {cause}")
                }),
                drain: drain.clone(),
                balancers,
                retained,
                endpoint: endpoint(name, base, &bundle.manifest).filter(|_| drain.is_managed()),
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

fn endpoint(service: &ServiceName, old: &Manifest, new: &Manifest) -> Option<Endpoint> {
    let (old, new) = (old.services.get(service)?, new.services.get(service)?);
    let is_same = |kind| old.web_marker(service, kind) == new.web_marker(service, kind);
    Some(Endpoint {
        port: new.web_port(service)?,
        has_same_check: is_same("port") && is_same("check"),
    })
}
