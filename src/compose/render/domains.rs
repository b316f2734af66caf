//! The parts of rule 10 that enter the files of a route and of its service.

use crate::compose::files::Files;
use crate::compose::replacements::domains::{backend_of, marker};
use crate::compose::{ComposeError, World};
use crate::mesh::web::{Route, Tls, is_wildcard};
use crate::types::{NodeName, ServiceName};

/// A line of HAProxy's configuration has at most 64 words.
const MAX_DOMAINS: usize = 50;

/// Returns the route with the domains and paths that it keeps on `node`, and records all of its claims in `files`.
pub(super) fn add_domains(
    world: &World<'_>,
    node: &NodeName,
    declared: &Route,
    files: &mut Files<'_>,
) -> Result<Route, ComposeError> {
    let mut route = declared.clone();
    let origin = declared.origin();
    let has_certificate = |domain: &String| match origin.tls {
        Tls::Acme { .. } => !is_wildcard(domain),
        Tls::Declared { .. } => origin.domains.contains(domain),
        Tls::None => true,
    };
    let lingering = world.handovers().lingering_domains(files.service, node);
    for claim in lingering.into_iter().flatten() {
        if declared.claims().any(|own| own == claim) {
            continue;
        }
        if claim.contains('/') {
            route.paths.push(claim.clone());
        } else if has_certificate(claim) {
            route.domains.push(claim.clone());
        }
    }
    // A service that moves under the heir of its domains serves them until that heir does.
    if !route.domains.is_empty() {
        route.tls.clone_from(&origin.tls);
        route.proxies.clone_from(&origin.proxies);
    }
    route.domains.truncate(MAX_DOMAINS);
    for claim in route.claims() {
        files.command(&marker(claim), claim)?;
    }
    Ok(route)
}

/// Whether a machine other than the declared ones sends requests to `service`.
pub(super) fn has_extra_balancer(world: &World<'_>, service: &ServiceName) -> bool {
    let mut routes = world.handovers().extra_routes.values().flatten();
    routes.any(|route| backend_of(route).as_ref() == Some(service))
}
