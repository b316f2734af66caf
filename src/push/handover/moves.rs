//! Orders the steps of a move. Its pause begins only when its servers are installed and its users are built.

use std::collections::BTreeMap;

use super::steps::{RequireBalancers, TestRoutes};
use crate::compose::replacements::domains::route_of;
use crate::compose::rules::data::awaited;
use crate::compose::rules::predecessors::{has_former_instance, replaces_balancer};
use crate::compose::rules::services::has_revoked_account;
use crate::compose::schedule::Outlook;
use crate::data::moving::Moves;
use crate::data::relocations::users;
use crate::mesh::Service;
use crate::push::planner::Planner;
use crate::push::step::{Step, Steps};
use crate::push::subjects::Arrivals;
use crate::push::subjects::Subjects;
use crate::types::{NodeName, ServiceName};

impl<'a> Planner<'a> {
    /// The moves other than merges. They come after every possible send, so that none of those adds to the pause.
    pub fn move_data(&self) -> Steps {
        let step = |moves| self.next_move_step(moves);
        self.possible_moves().into_iter().filter_map(step).collect()
    }

    fn next_move_step(&self, moves: Moves) -> Option<Box<dyn Step>> {
        let arrivals = self.waiting_users(&moves);
        if let Some(standby) = self.standby(&arrivals, Outlook::AfterMoves) {
            return Some(Box::new(standby));
        }
        if !self.unprepared(&arrivals).is_empty() {
            return None;
        }
        if let Some(test) = self.connection_test(&arrivals) {
            return Some(Box::new(test));
        }
        if self.lacks_connection(&arrivals) {
            return None;
        }
        let routes = self.routes_on_new_hosts(&arrivals);
        if !routes.is_subset(&self.progress.handover.tested_routes) {
            return Some(Box::new(TestRoutes(routes)));
        }
        let health = &self.progress.health;
        if routes
            .iter()
            .any(|route| health.is_unhealthy(route) || self.has_failed(&route.0))
        {
            return None;
        }
        let mut balancers = BTreeMap::new();
        for (service, nodes) in &arrivals {
            let Some(route) = self.changing_route(service, nodes) else {
                continue;
            };
            // A failed machine halts the rollout, so visitors could stay routed to the stopped instance.
            if nodes.iter().any(|node| self.has_failed(node)) {
                return None;
            }
            for node in self.required_balancers(&route) {
                balancers.insert(node, service.name.clone());
            }
        }
        let tested = &self.progress.handover.required_balancers;
        let mut untested = balancers.clone();
        untested.retain(|node, _| !tested.contains(node) && !self.has_failed(node));
        if !untested.is_empty() {
            return Some(Box::new(RequireBalancers(untested)));
        }
        let can_reroute = balancers.keys().all(|node| self.is_available(node));
        can_reroute.then_some(Box::new(self.move_step(moves)))
    }

    /// The routes of `arrivals` whose balancer has a new host. They need their certificates before the pause.
    fn routes_on_new_hosts(&self, arrivals: &Arrivals<'_>) -> Subjects {
        let (world, mut subjects) = (self.world(), Subjects::new());
        let names = arrivals
            .iter()
            .filter_map(|(web_service, _)| route_of(&web_service.name));
        for name in names.filter(|name| self.mesh.route(name).is_some()) {
            let nodes = self
                .mesh
                .nodes
                .keys()
                .filter(|node| self.is_assigned(&name, node) && replaces_balancer(world, node));
            subjects.extend(nodes.map(|node| (node.clone(), name.clone())));
        }
        subjects
    }

    /// The route that must change when `service` starts on `nodes`.
    pub(super) fn changing_route(
        &self,
        service: &Service,
        nodes: &[NodeName],
    ) -> Option<ServiceName> {
        let world = self.world();
        let is_new = |node| world.machine(node).holds(&service.name).is_none();
        route_of(&service.name)
            .filter(|name| self.mesh.route(name).is_some() && nodes.iter().any(is_new))
    }

    /// The balancers without which `route` must not change. A dead replaced one blocks nothing, but one on hold serves.
    fn required_balancers(&self, route: &ServiceName) -> Vec<NodeName> {
        let handovers = &self.state.deployments.data.handovers;
        let lost = self.inputs.lost_balancers();
        let is_required = |node: &&NodeName| {
            let is_held = self.is_on_hold(node) && !lost.contains(*node);
            self.is_assigned(route, node) || (is_held && handovers.has_extra_route(route, node))
        };
        self.mesh
            .nodes
            .keys()
            .filter(is_required)
            .cloned()
            .collect()
    }

    /// The services that `moves` stops, with the machines on which they wait to go on.
    fn waiting_users(&self, moves: &Moves) -> Arrivals<'a> {
        let (world, mut arrivals) = (self.world(), Arrivals::new());
        for service in users(self.mesh, &moves.keys().cloned().collect()) {
            let name = &service.name;
            let is_running = world.uses.holders(name).next().is_some()
                || world.handovers().successions.contains_key(name)
                || has_former_instance(world, name);
            let waiting = service
                .nodes
                .iter()
                .filter(|node| !awaited(world, service, node).is_empty());
            let nodes: Vec<_> = waiting.cloned().collect();
            if is_running && !nodes.is_empty() && !has_revoked_account(world, service) {
                arrivals.push((service, nodes));
            }
        }
        arrivals
    }
}
