//! The operator's part in a change of a machine's `address`. No push reaches the old host, and grid does not change DNS.

use std::collections::BTreeSet;

use crate::compose::World;
use crate::compose::firewall::Rules;
use crate::compose::replacements::domains::{marker, route_files};
use crate::compose::rules::data::{awaited, is_data_server};
use crate::compose::rules::serving::{MARKER_PREFIX, has_acknowledged};
use crate::mesh::{Node, Service};
use crate::types::{Finding, FindingKind, is_loopback};

/// The domains of one route, whose records may point to a former address of `node`.
struct DnsChange<'a> {
    node: &'a Node,
    old: &'a str,
    domains: Vec<&'a str>,
    balancers: Vec<&'a Node>,
    route: &'a Service,
    web_service: &'a Service,
}

impl DnsChange<'_> {
    fn is_due(&self, world: &World<'_>) -> bool {
        let records = world.deployments.data.services.values();
        let mut copies = records.flat_map(|data| &data.copies);
        let has_live_copy = copies.any(|copy| copy.place.address == self.old);
        let serves = |node| {
            has_acknowledged(world, &self.web_service.name, node)
                && (!has_live_copy || awaited(world, self.web_service, node).is_empty())
        };
        let has_route = |node: &&Node| has_acknowledged(world, &self.route.name, &node.name);
        self.web_service.nodes.iter().any(serves) && self.balancers.iter().all(has_route)
    }

    fn note(&self, world: &World<'_>) -> Finding {
        let (node, old, web_service) = (&self.node.name, self.old, &self.web_service.name);
        let domains = self.domains.join(", ");
        let address = |node: &&Node| {
            if world.machine(&node.name).has_earlier_address() {
                format!("the public address of {}", node.name)
            } else {
                node.host().to_owned()
            }
        };
        let new = self
            .balancers
            .iter()
            .map(address)
            .collect::<Vec<_>>()
            .join(" and ");
        if self.is_due(world) {
            return FindingKind::Route.warning(format!(
                "point the DNS record of {domains} to {new}: the balancer at {old} gets no updates, and cannot \
                 reach moved data. To keep it serving until DNS has changed, declare {old} as another machine, add that \
                 to `web.on`, and push it with `--take-over`"
            ));
        }
        FindingKind::Route.note(format!(
            "{}the DNS record of {domains} must change from {old} to {new} as soon as {web_service} is served there. To keep \
             the old balancer serving until DNS has changed, leave {node} at {old}, and declare the new host as another \
             machine",
            condition(world, self.node)
        ))
    }
}

/// Only a push finds out whether a new address leads to another host.
fn condition(world: &World<'_>, node: &Node) -> String {
    match world.machine(&node.name).location_before(node.host()) {
        Some(_) => format!("if {} is another host, ", node.host()),
        None => String::new(),
    }
}

fn dns_changes<'a>(world: &World<'a>) -> Vec<DnsChange<'a>> {
    let (mesh, mut changes) = (world.mesh, Vec::new());
    for node in mesh.nodes.values() {
        for (old, held_name, held) in world.machine(&node.name).former_instances(node) {
            let is_declared = || mesh.nodes.values().any(|other| other.host() == old);
            let Some(files) = route_files(held_name, held).filter(|_| !is_declared()) else {
                continue;
            };
            // An abandoned move leaves a route that has never served.
            if !files.iter().any(|file| file.starts_with(MARKER_PREFIX)) {
                continue;
            }
            changes.extend(mesh.services.values().filter_map(|route| {
                let settings = route.route.as_ref()?;
                let mut domains: Vec<_> = settings.domains.iter().map(String::as_str).collect();
                domains.retain(|domain| {
                    route.name == *held_name || files.contains(&marker(domain).as_str())
                });
                let balancers = route.nodes.iter().filter_map(|name| mesh.nodes.get(name));
                (!domains.is_empty() && !route.nodes.is_empty()).then_some(DnsChange {
                    node,
                    old,
                    domains,
                    balancers: balancers.collect(),
                    route,
                    web_service: mesh.services.get(&settings.service)?,
                })
            }));
        }
    }
    changes
}

/// The providers whose data no move carries to the new address of `node`.
fn uncopied_data(world: &World<'_>, node: &Node) -> Vec<Finding> {
    if !world.is_elsewhere(&node.name) {
        return Vec::new();
    }
    let instances = world.machine(&node.name).former_instances(node);
    let notes = instances.into_iter().filter_map(|(old, name, _)| {
        let service = world.mesh.services.get(name)?;
        let host = service.provides.as_ref()?.host.as_deref();
        let is_local = host.is_none_or(|host| is_loopback(host) || host == node.host());
        let is_carried = is_data_server(service) || !world.mesh.persist(name).is_empty();
        (old != node.host() && is_local && !is_carried).then(|| {
            let condition = condition(world, node);
            let text = format!("{condition}grid does not copy the data of {name} from {old}");
            FindingKind::Data.warning(text).of(name).on(&node.name)
        })
    });
    notes.collect()
}

/// Whether a firewall or a PostgreSQL server admits `client` by its address.
fn is_admitted_by_address(world: &World<'_>, client: &Node) -> bool {
    let lists_clients = |provider| {
        let listener = world.mesh.setup(provider).listener.as_ref();
        let endpoint = world.mesh.endpoint(provider);
        listener.is_some_and(|one| one.admits_by_address && one.networks.is_empty())
            && endpoint.is_some_and(|endpoint| !is_loopback(&endpoint.host))
    };
    let services = world.machine(&client.name).services();
    let mut providers = services.flat_map(|(_, held)| held.bindings.keys());
    let servers = world.mesh.nodes.keys();
    let mut firewalls = servers.filter_map(|server| Rules::of(world, server));
    providers.any(lists_clients) || firewalls.any(|rules| rules.admits(client.host()))
}

/// The consequences of new addresses, which precede the first send.
pub(in crate::push) fn advance_notes(world: &World<'_>) -> Vec<Finding> {
    let changes = dns_changes(world);
    let pending = changes.iter().filter(|change| !change.is_due(world));
    let nodes = world.mesh.nodes.values();
    nodes
        .flat_map(|node| uncopied_data(world, node))
        .chain(pending.map(|change| change.note(world)))
        .collect()
}

/// The next steps, until `grid forget --left-behind`.
pub(crate) fn notes(world: &World<'_>) -> BTreeSet<Finding> {
    let changes = dns_changes(world);
    let mut notes: BTreeSet<_> = changes.iter().map(|change| change.note(world)).collect();
    for (name, node) in &world.mesh.nodes {
        let earlier = world
            .machine(name)
            .earlier_addresses()
            .collect::<Vec<_>>()
            .join(" and ");
        if !earlier.is_empty() && is_admitted_by_address(world, node) {
            notes.insert(FindingKind::Access.note(format!(
                "{name} is still admitted from {earlier}; once it connects only from {}, run \
                 `grid forget {name} --left-behind` and push",
                node.host()
            )));
        }
    }
    notes
}
