//! Derives the mesh from which a command works that does not deploy. The checkout supplies little more than access.

use std::collections::BTreeSet;

use super::placement::{Layout, place};
use crate::mesh::tunnel::Encryption;
use crate::mesh::{CheckoutState, Mesh, Node, SecretSource, Service};
use crate::push::versions::Record;
use crate::push::{DeployOptions, Scope};
use crate::state::deployed::ServiceEntry;
use crate::state::location::Location;
use crate::store::State;
use crate::types::{NodeName, ServiceName};

pub(crate) struct DeployedMesh {
    pub mesh: Mesh,
    /// The routes that are as the checkout declares them.
    pub(super) from_checkout: BTreeSet<ServiceName>,
}

impl DeployedMesh {
    pub fn new(checkout: &Mesh, state: &State, record: &Record, deploy: &DeployOptions) -> Self {
        let mut mesh = settings(checkout, record, deploy);
        if deploy.recovers {
            (mesh.nodes).retain(|node, _| !is_given_up(checkout, record, node));
        }
        for entry in record.entries() {
            add_entry(&mut mesh, entry);
        }
        drop_predecessors(&mut mesh, state);
        let layout = Layout::new(&mesh, state, record);
        for service in mesh.services.values_mut() {
            let declared = checkout.services.get(&service.name);
            let mut nodes = layout.machines(service);
            if deploy.recovers {
                nodes.extend(recovery_machines(checkout, state, record, service));
            }
            place(service, nodes, &layout);
            if let Some(declared) = declared {
                take_settings(service, declared, state, deploy);
            }
        }
        if let Scope::KeepVersions { rolled_back } = &deploy.scope {
            for name in rolled_back {
                prepare_rollback(&mut mesh, name, checkout, state, record);
            }
        }
        let mut from_checkout = BTreeSet::new();
        if deploy.takes_network() && deploy.checkout == CheckoutState::Current {
            from_checkout = take_routes(&mut mesh, checkout, deploy.recovers);
        }
        if deploy.takes_network() && !deploy.recovers {
            drop_new_machines(&mut mesh, state);
        }
        drop_dangling_names(&mut mesh);
        let names: Vec<_> = mesh.services.keys().cloned().collect();
        layout.find_local_balancers(&mut mesh, &names);
        let services = &mesh.services;
        (mesh.recorded.undeployed).retain(|name| !services.contains_key(name));
        Self {
            mesh,
            from_checkout,
        }
    }
}

/// The mesh without its services.
fn settings(checkout: &Mesh, record: &Record, deploy: &DeployOptions) -> Mesh {
    let (deployed, is_outdated) = (&record.deployed, deploy.checkout == CheckoutState::Outdated);
    let entry = deployed.settings.possible();
    let mut mesh = entry.map_or(checkout, |entry| &entry.mesh).settings();
    mesh.name = checkout.name.clone();
    mesh.recipients.clone_from(&checkout.recipients);
    mesh.recorded.is_whole_mesh = true;
    if let Some(entry) = entry {
        mesh.recorded.templates.clone_from(&entry.templates);
        mesh.recorded.undeployed.clone_from(&entry.services);
    }
    mesh.secrets.clone_from(&deployed.secrets);
    for (name, source) in &checkout.secrets {
        if !is_outdated || !mesh.secrets.contains_key(name) {
            mesh.secrets.insert(name.clone(), source.clone());
        }
    }
    if deploy.takes_network() {
        mesh.nodes.clone_from(&checkout.nodes);
        mesh.encryption = checkout.encryption;
        mesh.kept_hosts
            .retain(|provider, _| deploy.recovers && is_still_refused(checkout, record, provider));
        return mesh;
    }
    for (name, slot) in &deployed.nodes {
        let declared = checkout.nodes.get(name);
        // A machine that the checkout has dropped may be compromised.
        if let Some(node) = slot.possible()
            && (declared.is_some() || is_outdated)
        {
            let node = with_access(node.clone(), declared, is_outdated);
            mesh.nodes.insert(name.clone(), node);
        }
    }
    mesh
}

/// Whether the checkout still gives the provider's machines the addresses that a push has withheld from its consumers.
fn is_still_refused(checkout: &Mesh, record: &Record, provider: &ServiceName) -> bool {
    let has_deployed_address = |name: &NodeName| {
        let deployed = record.deployed.nodes.get(name);
        let deployed = deployed.and_then(|slot| slot.possible());
        deployed.map(Node::host) == checkout.nodes.get(name).map(Node::host)
    };
    let mut instances = record.deployed.instances(provider);
    matches!(checkout.encryption, Encryption::Unset)
        && instances.all(|(node, _)| has_deployed_address(node))
}

/// `node` with the checkout's hold, and with its login if that is for the deployed address.
fn with_access(mut node: Node, declared: Option<&Node>, is_outdated: bool) -> Node {
    // The key may be that of another operator.
    node.identity.take_if(|path| !path.exists());
    let Some(declared) = declared else {
        return node;
    };
    if declared.hold.is_some() || !is_outdated {
        node.hold.clone_from(&declared.hold);
    }
    if Location::of(&node).address != declared.host() {
        return node;
    }
    Node {
        port: declared.port,
        user: declared.user.clone(),
        identity: declared.identity.clone(),
        courier: declared.courier,
        become_root: declared.become_root,
        become_password: declared.become_password.clone(),
        ..node
    }
}

/// Puts `entry` in place of the service of that name.
pub(super) fn add_entry(mesh: &mut Mesh, entry: &ServiceEntry) {
    let name = &entry.service.name;
    mesh.services.insert(name.clone(), entry.service.clone());
    mesh.policies.remove(name);
    let policy = entry.policy.clone();
    mesh.policies
        .extend(policy.map(|policy| (name.clone(), policy)));
    mesh.recorded.templates.extend(entry.templates.clone());
}

/// A service whose successor has started stays as it is until it leaves, and so does its route.
fn drop_predecessors(mesh: &mut Mesh, state: &State) {
    let is_running = |name: &ServiceName| {
        let mut machines = state.fleet.values();
        machines.any(|machine| machine.holds(name).is_some())
    };
    let mut replaced = BTreeSet::new();
    for (name, succession) in &state.deployments.data.handovers.successions {
        if mesh.services.contains_key(name) && is_running(name) {
            replaced.extend(succession.predecessors.iter().cloned());
        }
    }
    for service in mesh.services.values() {
        if !service.renamed_from.is_empty() && is_running(&service.name) {
            let is_leaving = |old: &&ServiceName| !is_running(old);
            replaced.extend(service.renamed_from.iter().filter(is_leaving).cloned());
        }
    }
    mesh.services.retain(|name, _| !replaced.contains(name));
    let names: BTreeSet<_> = mesh.services.keys().cloned().collect();
    mesh.services.retain(|_, service| {
        let route = service.route.as_ref();
        route.is_none_or(|route| names.contains(&route.service))
    });
}

/// Whether `grid forget` has ended the entry of a machine with services, and the checkout places none there.
fn is_given_up(checkout: &Mesh, record: &Record, node: &NodeName) -> bool {
    let mut instances = record.deployed.instances.values();
    let mut services = checkout.services.values();
    !record.deployed.nodes.contains_key(node)
        && instances.any(|instances| instances.contains_key(node))
        && !services.any(|service| service.nodes.contains(node))
}

/// The namesakes of the lost machines of `service`, or else those on which the checkout has it or its successor.
fn recovery_machines(
    checkout: &Mesh,
    state: &State,
    record: &Record,
    service: &Service,
) -> BTreeSet<NodeName> {
    let name = &service.name;
    let recorded = record
        .deployed
        .instances(name)
        .map(|(node, _)| node.clone());
    let (mut nodes, gone): (BTreeSet<_>, BTreeSet<_>) = recorded.partition(|node| {
        checkout.nodes.contains_key(node) && !is_given_up(checkout, record, node)
    });
    let is_interrupted_move = nodes.is_empty() && gone.is_empty();
    if !gone.is_empty() || is_interrupted_move {
        let heirs = heirs(checkout, state, name).flat_map(|heir| &heir.nodes);
        nodes.extend(heirs.cloned());
    }
    // A provider that has arrived on its new machine does not return to the one that it was leaving.
    if service.provides.is_some() && !nodes.is_disjoint(&service.nodes) && gone.is_empty() {
        nodes.retain(|node| service.nodes.contains(node) && !holds(state, node, name));
    }
    nodes
}

fn holds(state: &State, node: &NodeName, name: &ServiceName) -> bool {
    let machine = state.fleet.get(node);
    machine.is_some_and(|machine| machine.holds(name).is_some())
}

/// The service `name` of the checkout, or else those that are to replace it.
fn heirs<'a>(
    checkout: &'a Mesh,
    state: &'a State,
    name: &'a ServiceName,
) -> impl Iterator<Item = &'a Service> {
    let replaces = move |service: &Service| {
        let mut edits = state.deployments.data.edits.iter();
        service.renamed_from.contains(name)
            || edits.any(|one| one.service == service.name && one.edit.predecessor() == Some(name))
    };
    let is_declared = checkout.services.contains_key(name);
    let services = checkout.services.values();
    services.filter(move |service| service.name == *name || (!is_declared && replaces(service)))
}

/// Takes the few settings that the command delivers from the checkout.
fn take_settings(service: &mut Service, declared: &Service, state: &State, deploy: &DeployOptions) {
    if deploy.scope == Scope::keep_versions() && deploy.checkout != CheckoutState::Outdated {
        let window = state.deployments.maintenance.get(&service.name);
        if deploy.checkout == CheckoutState::Current && window.is_none_or(|one| !one.is_frozen) {
            // The checkout says nothing about a process that its version lacks.
            (service.stopped).retain(|name| !declared.application.run.contains_key(name));
        }
        service.stopped.extend(declared.stopped.iter().cloned());
        service.counts.extend(declared.counts.clone());
        if deploy.checkout == CheckoutState::Current {
            service.counts = service.counts_after(declared);
            service.is_private = declared.is_private;
            service.is_never_restarted = declared.is_never_restarted;
        }
    }
    // A rollback may be the first push to bring the watch.
    if deploy.scope.restarted().is_none() {
        service.is_never_restarted |= declared.is_never_restarted;
    }
    let is_managed = !service.setup.installs_server && service.application.run.is_empty();
    if deploy.takes_network()
        && let Some((provides, new)) = service.provides.as_mut().zip(declared.provides.as_ref())
    {
        if is_managed && provides.host.is_some() && new.host.is_some() {
            (provides.port, provides.tls) = (new.port, new.tls);
            service.states_tls = declared.states_tls;
            provides.ca.clone_from(&new.ca);
            provides.host.clone_from(&new.host);
        } else if service.nodes == declared.nodes {
            // It may name the machine's new address.
            provides.host.clone_from(&new.host);
        }
    }
}

/// The earlier version may need other providers. It also starts where the withdrawn version has failed to.
fn prepare_rollback(
    mesh: &mut Mesh,
    name: &ServiceName,
    checkout: &Mesh,
    state: &State,
    record: &Record,
) {
    let (Some(service), Some(declared)) =
        (mesh.services.get_mut(name), checkout.services.get(name))
    else {
        return;
    };
    for (provider, consumption) in &declared.consumes {
        let entry = service.consumes.entry(provider.clone());
        entry.or_insert_with(|| consumption.clone());
    }
    // An interrupted push may have added a path that has files by now.
    let slot = record.deployed.services.get(name);
    if let Some(proposal) = slot.and_then(|slot| slot.proposed.as_ref()) {
        let paths = service
            .persist
            .iter()
            .chain(&proposal.entry.service.persist);
        service.persist = crate::data::edits::merged(paths);
    }
    let (failed, is_nowhere) = (
        &state.deployments.health.failed_changes,
        service.nodes.is_empty(),
    );
    let entry = record.entry(name).map(|entry| &entry.service);
    for node in checkout.machines_of(declared) {
        let was_tried = failed
            .get(&node.name)
            .is_some_and(|one| one.contains_key(name))
            || entry.is_some_and(|entry| entry.nodes.contains(&node.name));
        if is_nowhere || was_tried {
            service.nodes.insert(node.name.clone());
            let known = mesh.nodes.entry(node.name.clone());
            known.or_insert_with(|| node.clone());
        }
    }
}

/// Gives each deployed service with `web` the route that the checkout has for it.
fn take_routes(mesh: &mut Mesh, checkout: &Mesh, recovers: bool) -> BTreeSet<ServiceName> {
    let mut taken = BTreeSet::new();
    for declared in checkout.services.values() {
        let Some(route) = &declared.route else {
            continue;
        };
        let origin = &route.origin().service;
        let services = checkout.services.get(origin).zip(mesh.services.get(origin));
        let Some((new, deployed)) = services else {
            continue;
        };
        if mesh.application(&route.service).web.is_none() {
            continue;
        }
        // A push would refuse this route, and a recovery must not wait for that.
        let current = mesh.route(&declared.name);
        if recovers && route.is_left_open() && current.is_some_and(|one| !one.is_left_open()) {
            continue;
        }
        let mut service = declared.clone();
        // By default a route is on its service's machines, which do not change.
        if service.nodes == new.nodes {
            service.nodes.clone_from(&deployed.nodes);
        }
        taken.insert(service.name.clone());
        mesh.services.insert(service.name.clone(), service);
    }
    taken
}

fn drop_new_machines(mesh: &mut Mesh, state: &State) {
    let services = mesh.services.values();
    let assigned: BTreeSet<_> = services.flat_map(|service| &service.nodes).collect();
    mesh.nodes.retain(|node, _| {
        let machine = state.fleet.get(node);
        assigned.contains(node) || machine.is_some_and(|machine| machine.is_known())
    });
}

/// Entries of different pushes may name services that the mesh lacks, or follow each other.
pub(super) fn drop_dangling_names(mesh: &mut Mesh) {
    let names: BTreeSet<_> = mesh.services.keys().cloned().collect();
    let providers = mesh.services.values().filter(|one| one.provides.is_some());
    let providers: BTreeSet<_> = providers.map(|one| one.name.clone()).collect();
    for name in &names {
        let is_circular = (mesh.leaders(name).take(names.len())).any(|leader| leader == name);
        let Some(service) = mesh.services.get_mut(name) else {
            continue;
        };
        (service.follows).take_if(|leader| is_circular || !names.contains(leader));
        service.drain.take_if(|drain| !names.contains(&drain.via));
        service.consumes.retain(|name, _| providers.contains(name));
        service.renamed_from.retain(|old| !names.contains(old));
    }
    mesh.policies.retain(|name, _| names.contains(name));
}

/// Adds the secrets that only the record still has.
pub(super) fn add_secrets(mesh: &mut Mesh, record: &Record) {
    for (name, source) in &record.deployed.secrets {
        let entry = mesh.secrets.entry(name.clone());
        entry.or_insert_with(|| SecretSource::clone(source));
    }
}
