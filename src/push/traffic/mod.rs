//! Sends that keep requests from failing: `drain` and `assets`.
//!
//! A round is sent in batches, so that a machine of each drained service keeps serving and no balancer reloads during a
//! drain. A drain is stored before its batch, starts in the [`hook`], and ends after the batch.

mod assets;
mod batches;
mod drains;
mod hook;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::assets::{AssetExchange, SharedAssets};
pub(super) use self::batches::drainable;
use self::hook::{BatchHook, DrainTask, Tasks};
use super::PushError;
use super::round::Recorder;
use super::run::Run;
use crate::delivery::traffic::TrafficControl;
use crate::delivery::{Couriers, Dispatch, SendRequest, Target};
use crate::mesh::Extensions;
use crate::mesh::extensions::drain::Drain;
use crate::types::{NodeName, ServiceName};

/// The part of a push's state that concerns requests.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    /// For the operator, and not yet shown.
    pub notes: Vec<String>,
    /// The working machines that a balancer failed to take back, each with the cause.
    unreturned: BTreeMap<(ServiceName, NodeName), String>,
    assets: BTreeMap<ServiceName, Arc<AssetExchange>>,
}

impl Run<'_> {
    /// Sends `requests` and passes each outcome to `record`.
    pub(super) fn dispatch(
        &mut self,
        mut requests: Vec<SendRequest>,
        couriers: &mut dyn Dispatch,
        record: Recorder<Self>,
    ) -> Result<(), PushError> {
        let extensions = self.sources.extensions();
        let mut services = extensions.services.values();
        let is_used = services.any(|service| service.drain.is_some() || !service.assets.is_empty());
        let Some(direct) = couriers.couriers().filter(|_| is_used).cloned() else {
            return self.send_batch(requests, couriers, record, &|_, _| {});
        };
        while !requests.is_empty() {
            if !self.traffic.unreturned.is_empty() {
                self.end_open_drains(&direct, false)?;
            }
            let control = self.traffic_control(&direct, &extensions);
            let batch = self.take_batch(&mut requests, &extensions, &control);
            let tasks = (batch.iter())
                .map(|request| {
                    (
                        request.target.node.name.clone(),
                        self.tasks(request, &extensions),
                    )
                })
                .collect();
            let hook = Arc::new(BatchHook::new(control, tasks));
            let earlier = self.state.deployments.drains.clone();
            self.open_drains(&hook)?;
            let mut hooked = direct.clone().with_activation_hook(hook.clone());
            let sent = self.send_batch(batch.clone(), &mut hooked, record, &|node, outcome| {
                hook.observe(node, outcome)
            });
            let closed = self.close_drains(&batch, &hook, &earlier);
            sent?;
            closed?;
        }
        Ok(())
    }

    fn traffic_control(&self, couriers: &Couriers, extensions: &Extensions) -> TrafficControl {
        let mut involved: BTreeSet<&ServiceName> = BTreeSet::new();
        for (name, service) in &extensions.services {
            involved.extend(service.drain.iter().flat_map(|drain| [name, &drain.via]));
        }
        for (name, open) in self.state.deployments.drains.values().flatten() {
            involved.extend([name, &open.drain.via]);
        }
        let sent = self.state.fleet.values().flat_map(|machine| &machine.sent);
        let manifests = sent.map(|sent| &**sent.manifest);
        let manifests = manifests
            .filter(|manifest| manifest.services.keys().any(|name| involved.contains(name)));
        TrafficControl {
            couriers: couriers.clone(),
            secrets: self.secrets(manifests),
        }
    }

    /// The declared machines that have acknowledged `service` and are not on hold.
    fn holders(&self, service: &ServiceName) -> Vec<Target> {
        let fleet = self.state.fleet.iter();
        fleet
            .filter(|(node, machine)| machine.holds(service).is_some() && !self.is_on_hold(node))
            .filter_map(|(node, _)| self.target(node))
            .collect()
    }

    fn tasks(&mut self, request: &SendRequest, extensions: &Extensions) -> Tasks {
        let (node, manifest) = (&request.target.node.name, &request.bundle.manifest);
        let mut tasks = Tasks::default();
        for (name, drain) in drainable(extensions, request) {
            let is_leaving = !manifest.services.contains_key(name);
            let mut unreturned = self.traffic.unreturned.iter();
            let obstacle =
                unreturned.find(|((service, other), _)| service == name && other != node);
            let task = DrainTask {
                obstacle: obstacle.map(|((_, other), cause)| {
                    format!("{name} is still drained on {other}: {cause}")
                }),
                drain: drain.clone(),
                balancers: self.holders(&drain.via),
                is_leaving,
                is_last: !is_leaving && self.serving(name).iter().all(|other| other == node),
            };
            if !task.balancers.is_empty() {
                tasks.drains.insert(name.clone(), task);
            }
        }
        tasks.reloads = batches::reloaded(extensions, request)
            .cloned()
            .collect::<Vec<Drain>>();
        for name in manifest.services.keys() {
            let paths = &extensions.service(name).assets;
            if paths.is_empty() {
                continue;
            }
            let holders = self.holders(name);
            let assigned = self.mesh.services.get(name).map(|service| &service.nodes);
            let has_service = |node: &NodeName| holders.iter().any(|one| one.node.name == *node);
            let shared = SharedAssets {
                paths: paths.clone(),
                has_new_machines: !assigned.into_iter().flatten().all(has_service),
                exchange: Arc::clone(self.traffic.assets.entry(name.clone()).or_default()),
                holders,
            };
            if !shared.holders.is_empty() {
                tasks.assets.insert(name.clone(), shared);
            }
        }
        tasks
    }
}
