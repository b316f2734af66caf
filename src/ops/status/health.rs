//! The health of services, for `grid status --probe`.

mod sites;
mod tunnels;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::compose::tunnel::Tunnels;
use crate::delivery::traffic::TrafficControl;
use crate::delivery::traffic::health::Fact;
use crate::delivery::{Couriers, Secrets};
use crate::mesh::Loaded;
use crate::ops::exec::targets;
use crate::push::site_diagnosis::{SiteHealth, diagnose};
use crate::push::{health_test, probe_logins, visits};
use crate::store::{Contents, State};
use crate::types::{Digest, NodeName, ServiceName};

/// Long enough for the first health check after a reload of the balancer.
const BALANCER_SECONDS: u64 = 5;

#[derive(Debug, Clone, Default)]
pub(crate) struct MachineHealth {
    /// The cause for each unhealthy service.
    pub unhealthy: BTreeMap<ServiceName, String>,
    /// The expiry of each route's certificate.
    pub certificates: BTreeMap<ServiceName, String>,
    /// The faults of each route that do not make it unhealthy.
    pub warnings: BTreeMap<ServiceName, String>,
    /// The conditions of the machine itself that may lead to a failure.
    pub machine_warnings: Vec<String>,
    pub site: Option<SiteHealth>,
}

pub(crate) fn probe(
    couriers: &Couriers,
    secrets: Secrets,
    loaded: &Loaded,
    state: &State,
    nodes: &BTreeSet<NodeName>,
    today: jiff::civil::Date,
    read_contents: impl FnOnce(&BTreeSet<Digest>) -> Contents,
) -> BTreeMap<NodeName, MachineHealth> {
    let world = state.world(&loaded.mesh);
    let held = |node| {
        world
            .machine(node)
            .services()
            .map(move |(name, _)| (node.clone(), name.clone()))
    };
    let is_reachable = |node: &NodeName| {
        loaded
            .mesh
            .nodes
            .get(node)
            .is_some_and(|node| node.hold_in_force(today).is_none())
    };
    let mut test = health_test(
        &world,
        &loaded.extensions(),
        &nodes.iter().flat_map(held).collect(),
        is_reachable,
    );
    test.backends
        .iter_mut()
        .for_each(|backend| backend.drain.timeout_seconds = BALANCER_SECONDS);
    let control = TrafficControl {
        machines: Arc::new(couriers.clone()),
        secrets,
    };
    let mut machines = BTreeMap::<NodeName, MachineHealth>::new();
    let mut record = |node: &NodeName, service: &ServiceName, fact| {
        let machine = machines.entry(node.clone()).or_default();
        match fact {
            Fact::Certificate(expiry) => _ = machine.certificates.insert(service.clone(), expiry),
            Fact::Warning(text) => append(&mut machine.warnings, service, text),
            Fact::NoTraffic(cause) => _ = machine.unhealthy.insert(service.clone(), cause),
        }
    };
    let findings = control.test_health_with(&test, &mut record);
    let is_healthy =
        |node: &NodeName, name: &ServiceName| !findings.contains_key(&(node.clone(), name.clone()));
    for visit in visits(&loaded.extensions(), &test, is_healthy) {
        // The balancer may not be among the probed machines.
        if let Some((problem, server)) = control.visit(&visit).zip(visit.servers.first()) {
            record(
                &server.node.name,
                &visit.route.service,
                Fact::Warning(problem),
            );
        }
    }
    for ((node, service), failure) in findings {
        machines
            .entry(node)
            .or_default()
            .unhealthy
            .insert(service, failure.cause);
    }
    if let Some(found) = Tunnels::of(&world, &loaded.extensions()) {
        tunnels::probe(
            &control,
            &loaded.mesh,
            &found,
            nodes,
            is_reachable,
            &mut machines,
        );
    }
    let targets = targets(&loaded.mesh, nodes);
    super::machine::probe(couriers, &targets, &mut machines);
    let daemons = diagnose(couriers, &loaded.mesh, state, &targets, today);
    sites::record(&loaded.mesh, daemons, &mut machines);
    for found in probe_logins(couriers, &world, &loaded.extensions(), nodes, read_contents) {
        let machine = machines.entry(found.binding.node).or_default();
        let consumer = found.binding.consumer;
        match found.is_error {
            true => append(&mut machine.unhealthy, &consumer, found.text),
            false => machine
                .machine_warnings
                .push(format!("{consumer} {}", found.text)),
        }
    }
    machines
}

fn append(texts: &mut BTreeMap<ServiceName, String>, service: &ServiceName, text: String) {
    let all = Vec::from_iter(texts.remove(service).into_iter().chain([text]));
    texts.insert(service.clone(), all.join("; "));
}
