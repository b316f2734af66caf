//! Expands `web` into the service's port, check and drain, and into a service for its balancers.

mod paths;
mod ports;
mod route;
mod service;

use std::collections::BTreeMap;

pub(crate) use self::ports::validate_ports;
pub(crate) use self::route::is_domain;
use super::raw::web::Web;
use super::service::{Draft, Drafts};
use super::strings::Machines;
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::web::Tls;
use crate::types::{MeshName, SecretName, ServiceName};

/// Adds a service `NAME-web` for each service with `web`. Runs before machines are assigned.
pub(crate) fn expand(
    drafts: &mut Drafts<'_>,
    mesh: &MeshName,
    is_secret: impl Fn(&SecretName) -> bool,
    problems: &mut Vec<Problem>,
) {
    let (mut routes, mut placements) = (BTreeMap::new(), BTreeMap::new());
    for (name, draft) in drafts.iter() {
        if let Some(At { value: web, span }) = &draft.web {
            routes.insert(
                name.clone(),
                route::parse(name, web, *span, &is_secret, problems),
            );
            placements.insert(name.clone(), balancers(draft, web));
        }
    }
    paths::attach(drafts, &mut routes, problems);
    let (mut generated, mut owners) = (Vec::new(), BTreeMap::new());
    for (name, draft) in drafts.iter_mut() {
        let Some((At { value: web, span }, route)) = draft.web.take().zip(routes.remove(name))
        else {
            continue;
        };
        let Ok(via) = ServiceName::new(&format!("{name}-web")) else {
            problems.push(Problem::bare(
                span,
                "the name of a service with `web` may have at most 59 characters",
            ));
            continue;
        };
        let result = service::configure(draft, mesh, &web, &route, &via);
        problems.extend(
            result
                .err()
                .map(|(message, hint)| Problem::new(span, message, hint)),
        );
        for claim in &route.domains {
            if let Some(other) = owners.insert(claim.clone(), name.clone()) {
                problems.push(Problem::new(
                    span,
                    format!("{claim} belongs to {other} already"),
                    "to share a domain, give one service `under` and `paths` instead of `domains`",
                ));
            }
        }
        let mut balancer = Draft::new(via, span, None);
        // The paths of a service without machines keep their route, so that they do not reach the parent.
        let placement = placements.get(&route.origin().service);
        balancer.named = placement.cloned().unwrap_or_default();
        let for_tls: &[&str] = match route.tls {
            Tls::Acme { .. } => &["ca-certificates", "dehydrated"],
            Tls::Declared { .. } => &["ca-certificates"],
            Tls::None => &[],
        };
        let packages = for_tls
            .iter()
            .copied()
            .chain(["haproxy", "openssl", "socat"]);
        balancer.service.setup.packages = packages.map(str::to_owned).collect();
        balancer.service.route = Some(route);
        balancer.service.moves = crate::mesh::Move::StartFirst;
        generated.push(balancer);
    }
    for balancer in generated {
        let (name, span) = (balancer.service.name.clone(), balancer.span);
        if drafts.insert(name.clone(), balancer).is_some() {
            problems.push(Problem::new(
                span,
                format!("`web` generates the service {name}, which is declared too"),
                "rename that service",
            ));
        }
    }
}

fn balancers(draft: &Draft<'_>, web: &Web) -> Vec<(&'static str, At<Machines>)> {
    match &web.on {
        Some(on) if !draft.named.is_empty() => on
            .value
            .as_slice()
            .iter()
            .map(|named| {
                (
                    "on",
                    At {
                        value: named.clone(),
                        span: on.span,
                    },
                )
            })
            .collect(),
        _ => draft.named.clone(),
    }
}

/// Notes where a hop need not listen on the network. Runs after machines are assigned.
pub(crate) fn find_local_hops(drafts: &mut Drafts<'_>) {
    let routes = drafts.values().filter_map(|draft| {
        Some((
            draft.service.route.as_ref()?.service.clone(),
            draft.service.nodes.clone(),
        ))
    });
    for (name, balancers) in routes.collect::<Vec<_>>() {
        if let Some(draft) = drafts.get_mut(&name) {
            draft.service.has_local_balancer =
                balancers.len() == 1 && balancers == draft.service.nodes;
        }
    }
}
