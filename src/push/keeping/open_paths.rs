//! Refuses the route of paths that the access rules of their parent do not cover.

use super::absent::{Absent, Exposure};
use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::mesh::Service;
use crate::state::steps::GUARDED_MARKER;
use crate::types::{FindingKind, ServiceName};

pub(super) fn find(world: &World<'_>, absent: &Absent) -> Vec<Refusal> {
    let services = world.mesh.services.values();
    services
        .filter_map(|service| refusal(world, absent, service))
        .collect()
}

pub(super) fn exposures(world: &World<'_>) -> Vec<Exposure> {
    let refusals = find(world, &Absent::default()).into_iter();
    refusals
        .map(|one| (key(&one.service), one.effect == Effect::Delivers))
        .collect()
}

fn key(route: &ServiceName) -> String {
    format!("route {route}")
}

fn refusal(world: &World<'_>, absent: &Absent, service: &Service) -> Option<Refusal> {
    let route = service
        .route
        .as_ref()
        .filter(|route| route.is_left_open())?;
    let (name, under) = (&service.name, route.under.as_ref()?);
    let machines = world.mesh.nodes.keys().map(|node| world.machine(node));
    let mut deployed: Vec<_> = machines.filter_map(|machine| machine.holds(name)).collect();
    if deployed.is_empty() {
        // The replacement of a lost machine may have another name.
        deployed.extend(
            world
                .fleet
                .values()
                .filter_map(|machine| machine.holds(name)),
        );
    }
    let returns = absent.contains(name)
        && deployed.is_empty()
        && absent.effect_of(&key(name)) == Effect::Delivers;
    let (effect, result) = if returns
        || deployed
            .iter()
            .any(|held| held.command(name, GUARDED_MARKER).is_none())
    {
        (Effect::Delivers, "every visitor reaches")
    } else {
        (Effect::Freezes, "no push delivers this route of")
    };
    Some(Refusal {
        service: name.clone(),
        effect,
        kind: FindingKind::Route,
        message: format!(
            "the access rules of {} do not cover {}, so {result} {}",
            under.parent.service,
            under.prefixes.join(", "),
            route.service
        ),
        remedy: format!(
            "repeat those rules in `web.haproxy` of {}, or make those paths public by ending that list with \"http-request allow\"",
            route.service
        ),
    })
}
