//! The parts of rule 10 that enter the files of a route and of its service.

use crate::compose::files::Files;
use crate::compose::replacements::domains::{backend_of, marker};
use crate::compose::{ComposeError, World};
use crate::mesh::extensions::web::{Route, Tls};
use crate::types::{NodeName, ServiceName};

/// A line of HAProxy's configuration has at most 64 words.
const MAX_DOMAINS: usize = 50;

/// Returns the route with the domains that it keeps on `node`, and records all of its domains in `files`.
pub(super) fn add_domains(
    world: &World<'_>,
    node: &NodeName,
    declared: &Route,
    files: &mut Files<'_>,
) -> Result<Route, ComposeError> {
    let mut route = declared.clone();
    // A declared certificate may no longer cover them.
    if !matches!(route.tls, Tls::Declared { .. }) {
        let lingering = world
            .handovers()
            .lingering_domains(files.service, node)
            .into_iter()
            .flatten();
        route.domains.extend(
            lingering
                .filter(|domain| !declared.domains.contains(domain))
                .cloned(),
        );
    }
    route.domains.truncate(MAX_DOMAINS);
    for domain in &route.domains {
        files.command(&marker(domain), domain)?;
    }
    Ok(route)
}

/// Whether a machine other than the declared ones sends requests to `service`.
pub(super) fn has_extra_balancer(world: &World<'_>, service: &ServiceName) -> bool {
    let mut routes = world.handovers().extra_routes.values().flatten();
    routes.any(|route| backend_of(route).as_ref() == Some(service))
}
