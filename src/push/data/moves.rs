//! Plans the moves of data. The pause of a move begins only when its servers are installed and its users are built.

use std::collections::{BTreeMap, BTreeSet};

use super::steps::MoveData;
use crate::compose::World;
use crate::compose::replacements::domains::route_of;
use crate::compose::rules::data::{
    awaited, is_data_server, is_stopped_by_move, missing, uses_closed_database,
};
use crate::compose::rules::predecessors::{has_former_instance, replaces_balancer};
use crate::compose::rules::services::has_revoked_account;
use crate::compose::schedule::Outlook;
use crate::data::moving::{Moves, Relocation};
use crate::data::relocations::{group_of, relocated, relocations, users};
use crate::mesh::Service;
use crate::push::handover::steps::{RequireBalancers, TestRoutes};
use crate::push::planner::Planner;
use crate::push::step::{Step, Steps};
use crate::push::subjects::Arrivals;
use crate::push::subjects::Subjects;
use crate::state::data::{CopyState, Place, ServiceData};
use crate::types::{NodeName, ServiceName};

impl<'a> Planner<'a> {
    /// The moves into copies that are live already. They come before the sends that would remove their sources.
    pub fn merges(&self) -> Vec<MoveData> {
        let is_merge = |moves: &Moves| {
            moves
                .values()
                .flatten()
                .all(|relocation| relocation.from == relocation.to)
        };
        self.possible_moves()
            .into_iter()
            .filter(is_merge)
            .map(|moves| self.move_step(moves))
            .collect()
    }

    /// The other moves. They come after every possible send, so that none of those adds to the pause.
    pub fn move_steps(&self) -> Steps {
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
        let unhealthy = &self.progress.health.unhealthy;
        if routes
            .iter()
            .any(|route| unhealthy.contains_key(route) || self.has_failed(&route.0))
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
        for name in names.filter(|name| self.extensions.service(name).route.is_some()) {
            let nodes =
                self.mesh.nodes.keys().filter(|node| {
                    self.is_assigned(&name, node) && replaces_balancer(&world, node)
                });
            subjects.extend(nodes.map(|node| (node.clone(), name.clone())));
        }
        subjects
    }

    /// A standby build that migrated the empty database would pass, and the copy would then undo its work.
    pub fn closed_databases(&self) -> BTreeSet<(ServiceName, NodeName, String)> {
        let is_closed = |(provider, node, database): &&(ServiceName, NodeName, String)| {
            let data = self.state.deployments.data.services.get(provider);
            let mut copies = data.into_iter().flat_map(|data| &data.copies);
            let builds_with_it = |service: &Service| {
                let consumption = service.consumes.get(provider);
                let wants = consumption.and_then(|consumption| consumption.wants.sql());
                let application = &self.extensions.service(&service.name).application;
                application.build.is_some()
                    && wants.is_some_and(|wants| wants.database_of(&service.name) == database)
            };
            copies.any(|copy| copy.database.as_ref() == Some(database) && copy.place.node != *node)
                && self.mesh.services.values().any(builds_with_it)
        };
        let separate = self.progress.data.separate_targets.iter();
        separate.filter(is_closed).cloned().collect()
    }

    fn move_step(&self, moves: Moves) -> MoveData {
        let services = moves.keys().filter_map(|name| self.mesh.services.get(name));
        let unstoppable = services.filter(|service| {
            !is_data_server(service) && !self.extensions.service(&service.name).can_be_stopped()
        });
        MoveData {
            unstoppable: unstoppable.map(|service| service.name.clone()).collect(),
            holds: self.request_holds(&moves),
            moves,
        }
    }

    /// The route that must change when `service` starts on `nodes`.
    pub fn changing_route(&self, service: &Service, nodes: &[NodeName]) -> Option<ServiceName> {
        let world = self.world();
        let is_new = |node| world.machine(node).holds(&service.name).is_none();
        route_of(&service.name).filter(|name| {
            self.extensions.service(name).route.is_some() && nodes.iter().any(is_new)
        })
    }

    /// The balancers without which `route` must not change. A dead replaced one blocks nothing, but one on hold serves.
    fn required_balancers(&self, route: &ServiceName) -> Vec<NodeName> {
        let handovers = &self.state.deployments.data.handovers;
        let lost = self.inputs.lost_balancers();
        let is_required = |node: &&NodeName| {
            let is_held = self.is_on_hold(node) && !lost.contains(*node);
            self.is_assigned(route, node) || (is_held && handovers.has_extra_route(route, node))
        };
        Vec::from_iter(self.mesh.nodes.keys().filter(is_required).cloned())
    }

    fn possible_moves(&self) -> Vec<Moves> {
        let ordered = &self.inputs.hooks.data.moves;
        let records = self.state.deployments.data.services.iter();
        let wanted = records.filter(|(name, data)| {
            ordered.contains(*name)
                || self.is_only_renamed(name, data)
                || self.is_reverted(name, data)
        });
        let wanted = BTreeSet::from_iter(wanted.map(|(name, _)| name.clone()));
        if wanted.is_empty() || self.gate.is_interrupted() {
            return Vec::new();
        }
        let world = self.world();
        // A merge into a live copy makes no service wait, so it needs no other data.
        let is_awaited = |name: &ServiceName| !missing(&world, name, |_| true).is_empty();
        let relocated = relocated(&world).into_iter().filter(is_awaited).collect();
        let group = |name: &ServiceName| match is_awaited(name) {
            true => group_of(self.mesh, &relocated, name),
            false => BTreeSet::from([name.clone()]),
        };
        let groups = BTreeSet::from_iter(wanted.iter().map(group));
        let complete = groups.iter().filter(|group| group.is_subset(&wanted));
        complete
            .filter_map(|group| self.moves_of(&world, group))
            .collect()
    }

    /// Whether the files of `name` wait for a copy on their own machines, which a push makes without an order.
    fn is_only_renamed(&self, name: &ServiceName, data: &ServiceData) -> bool {
        let mut awaited = data
            .copies
            .iter()
            .filter_map(|copy| {
                let (to, _) = copy
                    .destination
                    .as_ref()
                    .filter(|(_, finding)| *finding != CopyState::Usable)?;
                Some(copy.place.former_name.is_some() && copy.place.node == to.node)
            })
            .peekable();
        awaited.peek().is_some()
            && awaited.all(|is_renamed| is_renamed)
            && self.extensions.service(name).can_be_stopped()
    }

    /// Whether the data of `name` must return to a copy that a move has closed under its users. They are down until
    /// then, so a push makes this move without an order.
    fn is_reverted(&self, name: &ServiceName, data: &ServiceData) -> bool {
        let mut closed_places = data.copies.iter().filter_map(|copy| {
            let (to, _) = copy.destination.as_ref()?;
            let former = data.former_at(copy.database.as_deref(), to)?;
            former.shut_by.as_ref().map(|_| to)
        });
        let is_still_used = |place: &Place| {
            let world = self.world();
            if place.server.is_none() {
                return is_stopped_by_move(&world, name, name, &place.node)
                    && world.machine(&place.node).holds(name).is_some();
            }
            let users = users(self.mesh, &BTreeSet::from([name.clone()]));
            users.iter().any(|user| {
                let mut nodes = world.uses.holders(&user.name);
                nodes.any(|node| uses_closed_database(&world, &user.name, node))
            })
        };
        closed_places.any(is_still_used)
    }

    /// `None` unless all of them can start.
    fn moves_of(&self, world: &World<'_>, group: &BTreeSet<ServiceName>) -> Option<Moves> {
        let mut moves = Moves::new();
        for name in group {
            let (service, data) = (
                self.mesh.services.get(name)?,
                world.deployments.data.services.get(name)?,
            );
            let mut relocations = relocations(world, self.extensions, service, data);
            relocations.retain(Relocation::carries_data);
            let is_possible = |relocation: &Relocation| {
                let node = &relocation.to.node;
                let has_server =
                    world.machine(node).holds(name).is_some() && !world.is_uncertain(node);
                self.is_available(node) && (has_server || !is_data_server(service))
            };
            if data.transfer.is_some() || !relocations.iter().all(is_possible) {
                return None;
            }
            if !relocations.is_empty() {
                moves.insert(name.clone(), relocations);
            }
        }
        (!moves.is_empty()).then_some(moves)
    }

    /// The services that `moves` stops, with the machines on which they wait to go on.
    fn waiting_users(&self, moves: &Moves) -> Arrivals<'a> {
        let (world, mut arrivals) = (self.world(), Arrivals::new());
        for service in users(self.mesh, &moves.keys().cloned().collect()) {
            let name = &service.name;
            let is_running = world.uses.holders(name).next().is_some()
                || world.handovers().successions.contains_key(name)
                || has_former_instance(&world, name);
            let waiting = service
                .nodes
                .iter()
                .filter(|node| !awaited(&world, service, node).is_empty());
            let nodes = Vec::from_iter(waiting.cloned());
            if is_running && !nodes.is_empty() && !has_revoked_account(&world, service) {
                arrivals.push((service, nodes));
            }
        }
        arrivals
    }
}
