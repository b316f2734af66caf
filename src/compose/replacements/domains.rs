//! Follows each declared domain and path across routes and balancers.
//!
//! A balancer that serves a domain goes on doing so, until another that served it before remains or it is released.

use std::collections::{BTreeMap, BTreeSet};

use super::Layout;
use crate::compose::rules::serving::MARKER_PREFIX;
use crate::mesh::Service;
use crate::mesh::web::Route;
use crate::state::handovers::Handovers;
use crate::state::manifest::ServiceManifest;
use crate::state::steps::{BALANCER_FILE, WEB_MARKER};
use crate::types::{Digest, NodeName, ServiceName};

const ROUTE_SUFFIX: &str = "-web";

/// The file by which a release names a domain of a route. A domain itself may be too long for a file name.
pub(crate) fn marker(domain: &str) -> String {
    format!(
        "{WEB_MARKER}domain.{}",
        Digest::of(domain.as_bytes()).short()
    )
}

/// The service whose `web` generates `route`.
pub(crate) fn backend_of(route: &ServiceName) -> Option<ServiceName> {
    route.as_str().strip_suffix(ROUTE_SUFFIX)?.parse().ok()
}

pub(crate) fn route_of(service: &ServiceName) -> Option<ServiceName> {
    format!("{service}{ROUTE_SUFFIX}").parse().ok()
}

/// A declared domain or `DOMAIN/PREFIX`, with the routes that have it on declared machines.
pub(super) struct Claim<'a> {
    domain: &'a String,
    /// The declared route.
    pub owner: &'a Service,
    pub holders: Vec<HeldRoute<'a>>,
}

#[derive(Clone, Copy)]
pub(super) struct HeldRoute<'a> {
    node: &'a NodeName,
    pub name: &'a ServiceName,
    /// Whether the route has a server, or is to have none.
    is_ready: bool,
}

impl Claim<'_> {
    fn is_served_on(&self, node: &NodeName) -> bool {
        let mut holders = self.holders.iter();
        holders.any(|held| held.node == node && *held.name == self.owner.name && held.is_ready)
    }
}

/// The names of the files of `held`, if it is a route.
pub(crate) fn route_files<'a>(
    name: &ServiceName,
    held: &'a ServiceManifest,
) -> Option<Vec<&'a str>> {
    backend_of(name)?;
    held.command(name, BALANCER_FILE)?;
    let names: Vec<_> = held
        .files
        .iter()
        .filter_map(|file| file.path.as_str().rsplit('/').next())
        .collect();

    // The hop of `overlap` has the balancer's script too.
    held.web_port(name).is_none().then_some(names)
}

impl<'a> Layout<'a> {
    pub(super) fn claims(&self) -> Vec<Claim<'a>> {
        let mut claims = BTreeMap::new();
        for (name, service) in &self.mesh.services {
            for domain in service.route.iter().flat_map(Route::claims) {
                if let Some(owner) = self
                    .mesh
                    .services
                    .get(name)
                    .filter(|route| !route.nodes.is_empty())
                {
                    claims.insert(
                        marker(domain),
                        Claim {
                            domain,
                            owner,
                            holders: Vec::new(),
                        },
                    );
                }
            }
        }
        if claims.is_empty() {
            return Vec::new();
        }
        for (node, machine) in self
            .fleet
            .iter()
            .filter(|(node, _)| self.mesh.nodes.contains_key(*node))
        {
            for (name, held) in machine.services() {
                let Some(files) = route_files(name, held) else {
                    continue;
                };
                let backend = backend_of(name).and_then(|name| self.mesh.services.get(&name));
                let is_ready = files.iter().any(|file| file.starts_with(MARKER_PREFIX))
                    || backend.is_some_and(|service| service.nodes.is_empty());
                for marker in self.domain_markers(name, &files) {
                    if let Some(claim) = claims.get_mut(&marker) {
                        claim.holders.push(HeldRoute {
                            node,
                            name,
                            is_ready,
                        });
                    }
                }
            }
        }
        claims.into_values().collect()
    }

    /// Up to 0.1.2, a route had no markers. If it is no longer declared, any route that has yet to arrive may take its domains.
    fn domain_markers(&self, route: &ServiceName, files: &[&str]) -> Vec<String> {
        let prefix = format!("{WEB_MARKER}domain.");
        let markers = files.iter().filter(|file| file.starts_with(&prefix));
        let markers: Vec<_> = markers.map(ToString::to_string).collect();
        if !markers.is_empty() {
            return markers;
        }
        let may_have_domains = |name: &ServiceName| {
            if self.mesh.services.contains_key(route) {
                name == route
            } else {
                self.is_arriving(name)
            }
        };
        let routes = self.mesh.services.iter().filter_map(|(name, service)| {
            service.route.as_ref().filter(|_| may_have_domains(name))
        });
        routes
            .flat_map(|route| &route.domains)
            .map(|domain| marker(domain))
            .collect()
    }

    fn is_arriving(&self, route: &ServiceName) -> bool {
        let assigned = self
            .mesh
            .services
            .get(route)
            .into_iter()
            .flat_map(|route| &route.nodes);
        let handovers = &self.records.handovers;
        let extra = handovers
            .extra_routes
            .keys()
            .filter(|node| handovers.has_extra_route(route, node));
        assigned.chain(extra).any(|node| {
            self.fleet
                .get(node)
                .is_none_or(|machine| machine.holds(route).is_none())
        })
    }

    pub(super) fn add_routes(&self, claims: &[Claim<'_>], handovers: &mut Handovers) {
        for claim in claims {
            // A path is on the balancers of its domain.
            let domain = claim.domain.split('/').next();
            let parent = claims
                .iter()
                .find(|other| Some(other.domain.as_str()) == domain);
            let parent = parent.unwrap_or(claim);
            let (owner, retained) = (claim.owner, self.retained_balancers(parent));
            for node in &retained {
                let domains = handovers.retained.entry(NodeName::clone(node)).or_default();
                domains.insert(parent.domain.clone());
                self.place_route(&owner.name, node, handovers);
            }
            let has_arrived = owner.nodes.iter().all(|node| claim.is_served_on(node));
            for held in &claim.holders {
                let node = held.node;
                if has_arrived && !retained.contains(node) {
                    continue;
                }
                self.place_route(&owner.name, node, handovers);
                if *held.name != owner.name && !claim.is_served_on(node) {
                    self.place_route(held.name, node, handovers);
                    let routes = handovers.lingering.entry(node.clone()).or_default();
                    routes
                        .entry(held.name.clone())
                        .or_default()
                        .insert(claim.domain.clone());
                }
            }
        }
    }

    fn place_route(&self, name: &ServiceName, node: &NodeName, handovers: &mut Handovers) {
        let route = self.mesh.services.get(name);
        if route.is_some_and(|route| !route.nodes.is_empty() && !route.nodes.contains(node)) {
            handovers
                .extra_routes
                .entry(node.clone())
                .or_default()
                .insert(name.clone());
        }
    }

    /// DNS may have left a retained balancer already, so returning to one replaces the others too.
    fn retained_balancers<'c>(&self, claim: &Claim<'c>) -> BTreeSet<&'c NodeName> {
        let was_retained = |node: &NodeName| {
            let domains = self.records.handovers.retained.get(node);
            domains.is_some_and(|domains| domains.contains(claim.domain))
        };
        let balancers = claim.holders.iter().map(|held| held.node);
        let (staying, leaving): (Vec<_>, Vec<_>) =
            balancers.partition(|node| claim.owner.nodes.contains(*node));
        let are_all_replaced = staying.into_iter().all(was_retained);
        leaving
            .into_iter()
            .filter(|node| are_all_replaced || was_retained(node))
            .collect()
    }
}
