//! Retained balancers: the replaced ones that serve until the operator has changed DNS. A dead one blocks nothing.

use crate::compose::World;

use crate::mesh::Node;

use crate::types::NodeName;

/// The declared balancers of `domain`, once all of them have passed the tests of its routes.
pub(crate) fn proven_balancers<'a>(world: &World<'a>, domain: &String) -> Option<Vec<&'a Node>> {
    let routes = world.mesh.services.iter().filter(|(_, service)| {
        let route = service.route.as_ref();
        route.is_some_and(|route| route.origin().domains.contains(domain))
    });
    let names: Vec<_> = routes.map(|(name, _)| name).collect();
    let untested = &world.deployments.health.untested_routes;
    let proven = |node: &NodeName| {
        let machine = world.machine(node);
        let works = names.iter().all(|&name| {
            machine.surely_holds(name)
                && !untested.contains(&(node.clone(), name.clone()))
                && !machine.unwell.services.contains_key(name)
        });
        world.mesh.nodes.get(node).filter(|_| works)
    };
    let route = world.mesh.services.get(*names.first()?)?;
    route.nodes.iter().map(proven).collect()
}

/// The next step for each domain of each retained balancer.
pub(crate) fn notes(world: &World<'_>) -> Vec<String> {
    let note = |node: &NodeName, domain: &String| match proven_balancers(world, domain) {
        Some(new) => {
            let new = new
                .iter()
                .map(|new| format!("{} ({})", new.name, new.host()))
                .collect::<Vec<_>>()
                .join(" and ");
            format!(
                "{node} still serves {domain}: point the domain's DNS record to {new}, wait for its TTL, then run `grid push --retire-balancer {node}`"
            )
        }
        None => format!(
            "{node} is still a balancer of {domain}: leave the domain's DNS record as it is until the new balancers work"
        ),
    };
    let retained = world.handovers().retained.iter();
    retained
        .flat_map(|(node, domains)| domains.iter().map(move |domain| note(node, domain)))
        .collect()
}
