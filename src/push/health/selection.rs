//! Selects the tests that decide whether services are healthy, for a push and for `grid status --probe`.

use std::collections::BTreeMap;

use crate::compose::rules::closed_accounts::has_closed_account;
use crate::compose::rules::serving::has_acknowledged;
use crate::compose::{World, probe};
use crate::delivery::Target;
use crate::delivery::traffic::health::{BackendTest, HealthTest};
use crate::delivery::traffic::visit::Visit;
use crate::mesh::application::unit_prefix;
use crate::mesh::drain::DrainMethod;
use crate::mesh::{CourierKind, Mesh};
use crate::push::subjects::Subjects;
use crate::state::images::marked;
use crate::state::manifest::Step;
use crate::state::persist;
use crate::state::steps::{REQUIRE, RUNTIME};
use crate::types::{NodeName, ServiceName};

/// The time in which a managed balancer must find a server healthy, whatever the limit of its drains.
const MANAGED_SECONDS: u64 = 30;

/// Whether `name` is a route that `node` holds without being one of its declared balancers.
pub(in crate::push) fn is_retained(mesh: &Mesh, node: &NodeName, name: &ServiceName) -> bool {
    let declared = mesh.services.get(name);
    mesh.route(name).is_some() && declared.is_some_and(|route| !route.nodes.contains(node))
}

/// The test of `subjects`. Services with a closed account are exempt, and so are the machines that are not `reachable`.
pub(crate) fn health_test(
    world: &World<'_>,
    subjects: &Subjects,
    reachable: impl Fn(&NodeName) -> bool,
) -> HealthTest {
    let target = |node: &NodeName, service: &ServiceName| {
        let declared = world
            .mesh
            .nodes
            .get(node)
            .filter(|node| node.courier != CourierKind::Manifests)?;
        let is_settled =
            has_acknowledged(world, service, node) && world.machine(node).attempt.is_none();
        (is_settled && reachable(node)).then(|| Target::new(world.mesh, declared))
    };
    let (mut test, mut members) = (HealthTest::default(), BTreeMap::<_, Vec<_>>::new());
    for (name, _) in world
        .mesh
        .services
        .iter()
        .filter(|(_, service)| service.route.is_some())
    {
        let retained = world
            .uses
            .holders(name)
            .filter(|node| is_retained(world.mesh, node, name));
        test.retained
            .extend(retained.map(|node| (node.clone(), name.clone())));
    }
    for (node, name) in subjects {
        let held = world
            .machine(node)
            .holds(name)
            .filter(|held| !has_closed_account(world, name, held));
        let Some((held, target)) = held.zip(target(node, name)) else {
            continue;
        };
        let sent = world.machine(node).sent.as_ref();
        if sent.is_some_and(|sent| sent.lists.contains_key(name)) {
            test.kept_lists.insert((node.clone(), name.clone()));
        }
        if marked(name, held).is_some() {
            test.containers.insert((node.clone(), name.clone()));
        }
        if world
            .mesh
            .services
            .get(name)
            .is_some_and(|service| service.nodes.contains(node))
        {
            members.entry(name).or_default().push(target.clone());
        }
        if [
            REQUIRE.name,
            RUNTIME.name,
            Step::Check.name(),
            Step::Verify.name(),
            persist::FILE,
        ]
        .iter()
        .any(|step| held.command(name, step).is_some())
        {
            let (_, services) = test
                .machines
                .entry(node.clone())
                .or_insert((target, BTreeMap::new()));
            services.insert(name.clone(), probe::timeout_seconds(held));
        }
    }
    for (name, members) in members {
        let drain = world.mesh.drain(name);
        let Some(drain) = drain.filter(|drain| matches!(drain.method, DrainMethod::Haproxy { .. }))
        else {
            continue;
        };
        let holders: Vec<_> = world.uses.holders(&drain.via).collect();
        let balancers: Vec<_> = holders
            .iter()
            .filter_map(|node| target(node, &drain.via))
            .collect();
        if !balancers.is_empty() {
            let is_declared = |node: &&NodeName| !is_retained(world.mesh, node, &drain.via);
            let requires_listing =
                balancers.len() == holders.len() && holders.iter().any(is_declared);
            let mut drain = drain.clone();
            if drain.is_managed() {
                drain.timeout_seconds = MANAGED_SECONDS;
            }
            test.backends.push(BackendTest {
                service: name.clone(),
                drain,
                balancers,
                members,
                requires_listing,
            });
        }
    }
    test
}

/// The visit of each web service in `test` that has a healthy server and balancer. Any other has a finding already.
/// A service in maintenance has no part in the answer.
pub(crate) fn visits(
    world: &World<'_>,
    test: &HealthTest,
    is_healthy: impl Fn(&NodeName, &ServiceName) -> bool,
) -> Vec<Visit> {
    let mesh = world.mesh;
    let visit = |backend: &BackendTest| {
        let (name, via) = (&backend.service, &backend.drain.via);
        let route = mesh
            .route(via)
            .filter(|_| world.maintenance(name).is_none());
        let route = route.cloned()?;
        let balancer = backend.balancers.iter().find(|balancer| {
            let node = &balancer.node.name;
            is_healthy(node, via) && !test.retained.contains(&(node.clone(), via.clone()))
        })?;
        let mut servers = backend.members.clone();
        servers.retain(|server| is_healthy(&server.node.name, name));
        let mut units = mesh.application(name).units.clone();
        units.push(unit_prefix(&balancer.mesh, name) + "*");
        (!servers.is_empty()).then(|| Visit {
            route,
            balancer: balancer.clone(),
            servers,
            units,
        })
    };
    test.backends.iter().filter_map(visit).collect()
}
