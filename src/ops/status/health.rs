//! The health of services, for `grid status --probe`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::compose::tunnel::Tunnels;
use crate::delivery::traffic::TrafficControl;
use crate::delivery::traffic::health::{HealthFailures, HealthTest};
use crate::delivery::{Couriers, Secrets};
use crate::mesh::{Loaded, Mesh};
use crate::ops::exec::targets;
use crate::push::site_diagnosis::{SiteHealth, diagnose};
use crate::push::{HandshakeTest, dns_remedy, health_test, probe_logins, visits};
use crate::store::{Contents, State};
use crate::types::{Digest, Finding, FindingKind, NodeName, ServiceName, Severity};

/// Long enough for the first health check after a reload of the balancer.
const BALANCER_SECONDS: u64 = 5;
/// The words of `grid site check` for a daemon whose certificate or other files have changed.
const NOT_RELOADED: &str = "has not reloaded";

#[derive(Debug, Clone, Default)]
pub(crate) struct MachineHealth {
    pub findings: Vec<Finding>,
    /// The expiry of each route's certificate.
    pub certificates: BTreeMap<ServiceName, String>,
    pub site: Option<SiteHealth>,
}

impl MachineHealth {
    pub fn faults(&self) -> impl Iterator<Item = &Finding> {
        let all = self.findings.iter();
        all.filter(|finding| finding.severity == Severity::Fault)
    }

    pub fn warnings(&self) -> impl Iterator<Item = &Finding> {
        let all = self.findings.iter();
        all.filter(|finding| finding.severity != Severity::Fault)
    }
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
    let mesh = &loaded.mesh;
    let world = state.world(mesh);
    let held = nodes.iter().flat_map(|node| {
        let services = world.machine(node).services();
        services.map(|(name, _)| (node.clone(), name.clone()))
    });
    let is_reachable = |node: &NodeName| {
        let node = mesh.nodes.get(node);
        node.is_some_and(|node| node.hold_in_force(today).is_none())
    };
    let mut test = health_test(&world, &held.collect(), is_reachable);
    for backend in &mut test.backends {
        backend.drain.timeout_seconds = BALANCER_SECONDS;
    }
    let control = TrafficControl {
        machines: Arc::new(couriers.clone()),
        secrets,
    };
    let mut report = control.health_report(&test);
    retest_reloading_sites(&control, mesh, &test, &mut report.failures);
    let (mut findings, mut failures) = (report.findings, report.failures);
    let is_healthy =
        |node: &NodeName, name: &ServiceName| !failures.contains_key(&(node.clone(), name.clone()));
    for visit in visits(&world, &test, is_healthy) {
        // The balancer may not be among the probed machines.
        let Some(server) = visit.servers.first() else {
            continue;
        };
        for problem in control.visit(&visit).problems {
            let found = FindingKind::Route.warning(problem);
            findings.push(found.on(&server.node.name).of(&visit.route.service));
        }
    }
    // The check of the tunnel's service covers its routes and its filter.
    let is_due = |_, pair: [&NodeName; 2]| pair.into_iter().all(is_reachable);
    if let Some(tunnels) = Tunnels::of(&world)
        && let Some(mut test) = HandshakeTest::of(mesh, &tunnels, is_due)
    {
        test.targets
            .retain(|target| nodes.contains(&target.node.name));
        for (node, failure) in test.run(&control).failures {
            if let Some(service) = failure.service.clone() {
                failures.entry((node, service)).or_insert(failure);
            }
        }
    }
    for (subject @ (node, service), failure) in &failures {
        let remedy = report.remedies.get(subject);
        let cause = remedy.and_then(|remedy| failure.cause.strip_suffix(&format!("; {remedy}")));
        let found = FindingKind::Health
            .parse(Severity::Fault, cause.unwrap_or(&failure.cause))
            .with_remedy(remedy.cloned().or_else(|| dns_remedy(failure)));
        findings.push(found.on(node).of(service));
    }
    let targets = targets(mesh, nodes);
    findings.extend(super::machine::probe(couriers, &targets));
    let mut machines = BTreeMap::<NodeName, MachineHealth>::new();
    if let Some((_, service)) = mesh.site_service() {
        for (node, site) in diagnose(couriers, mesh, state, &targets, today) {
            // A failed check has named the fault already.
            let has_failed = failures.contains_key(&(node.clone(), service.clone()));
            let mut new = site.findings.clone();
            new.retain(|found| !has_failed || found.severity != Severity::Fault);
            findings.extend(new.into_iter().map(|found| found.on(&node).of(&service)));
            machines.entry(node).or_default().site = Some(site);
        }
    }
    let logins = probe_logins(couriers, &world, nodes, read_contents);
    for finding in findings.into_iter().chain(logins) {
        if let Some(node) = finding.node.clone() {
            machines.entry(node).or_default().findings.push(finding);
        }
    }
    for ((node, route), expiry) in report.certificates {
        let machine = machines.entry(node).or_default();
        machine.certificates.insert(route, expiry);
    }
    machines
}

/// Waits once for the site daemons that have yet to reread their files, as after an agent's renewal.
fn retest_reloading_sites(
    control: &TrafficControl,
    mesh: &Mesh,
    test: &HealthTest,
    failures: &mut HealthFailures,
) {
    let Some((signals, site)) = mesh.site_service() else {
        return;
    };
    let mut retest = HealthTest::default();
    for (node, (target, services)) in &test.machines {
        let instance = (node.clone(), site.clone());
        if let Some((failure, seconds)) = failures.get(&instance).zip(services.get(&site))
            && failure.cause.contains(NOT_RELOADED)
        {
            let services = BTreeMap::from([(site.clone(), *seconds)]);
            retest
                .machines
                .insert(node.clone(), (target.clone(), services));
            failures.remove(&instance);
        }
    }
    if !retest.is_empty() {
        control
            .machines
            .sleep(signals.settings.reread_ms.duration());
        failures.extend(control.test_health(&retest));
    }
}
