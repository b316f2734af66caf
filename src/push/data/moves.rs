//! Finds the moves of data that are due and can start.

use std::collections::BTreeSet;

use super::steps::MoveData;
use crate::compose::World;
use crate::compose::rules::data::{
    is_data_server, is_stopped_by_move, missing, uses_closed_database,
};
use crate::data::moving::{Moves, Relocation};
use crate::data::relocations::{group_of, relocated, relocations, users};
use crate::mesh::Service;
use crate::push::planner::Planner;
use crate::state::data::{CopyState, Place, ServiceData};
use crate::types::{NodeName, ServiceName};

impl Planner<'_> {
    /// The moves into copies that are live already. They come before the sends that would remove their sources.
    pub fn merge_data(&self) -> Vec<MoveData> {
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

    /// A standby build that migrated the empty database would pass, and the copy would then undo its work.
    pub fn closed_databases(&self) -> BTreeSet<(ServiceName, NodeName, String)> {
        let is_closed = |(provider, node, database): &&(ServiceName, NodeName, String)| {
            let data = self.state.deployments.data.services.get(provider);
            let mut copies = data.into_iter().flat_map(|data| &data.copies);
            let builds_with_it = |service: &Service| {
                let consumption = service.consumes.get(provider);
                let wants = consumption.and_then(|consumption| consumption.wants.sql());
                let application = &service.application;
                application.build.is_some()
                    && wants.is_some_and(|wants| wants.database_of(&service.name) == database)
            };
            copies.any(|copy| copy.database.as_ref() == Some(database) && copy.place.node != *node)
                && self.mesh.services.values().any(builds_with_it)
        };
        let separate = self.progress.data.separate_targets.iter();
        separate.filter(is_closed).cloned().collect()
    }

    pub fn move_step(&self, moves: Moves) -> MoveData {
        let services = moves.keys().filter_map(|name| self.mesh.services.get(name));
        let unstoppable =
            services.filter(|service| !is_data_server(service) && !service.can_be_stopped());
        MoveData {
            unstoppable: unstoppable.map(|service| service.name.clone()).collect(),
            holds: self.request_holds(&moves),
            moves,
        }
    }

    pub fn possible_moves(&self) -> Vec<Moves> {
        let ordered = &self.inputs.deploy.data.moves;
        let records = self.state.deployments.data.services.iter();
        let wanted = records.filter(|(name, data)| {
            ordered.contains(*name)
                || self.is_only_renamed(name, data)
                || self.is_reverted(name, data)
        });
        let wanted: BTreeSet<_> = wanted.map(|(name, _)| name.clone()).collect();
        if wanted.is_empty() || self.gate.is_interrupted() {
            return Vec::new();
        }
        let world = self.world();
        // A merge into a live copy makes no service wait, so it needs no other data.
        let is_awaited = |name: &ServiceName| !missing(world, name, |_| true).is_empty();
        let relocated = relocated(world).into_iter().filter(is_awaited).collect();
        let group = |name: &ServiceName| {
            if is_awaited(name) {
                group_of(self.mesh, &relocated, name)
            } else {
                BTreeSet::from([name.clone()])
            }
        };
        let groups: BTreeSet<_> = wanted.iter().map(group).collect();
        let complete = groups.iter().filter(|group| group.is_subset(&wanted));
        complete
            .filter_map(|group| self.moves_of(world, group))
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
            && self
                .mesh
                .services
                .get(name)
                .is_some_and(Service::can_be_stopped)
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
                return is_stopped_by_move(world, name, name, &place.node)
                    && world.machine(&place.node).holds(name).is_some();
            }
            let users = users(self.mesh, &BTreeSet::from([name.clone()]));
            users.iter().any(|user| {
                let mut nodes = world.uses.holders(&user.name);
                nodes.any(|node| uses_closed_database(world, &user.name, node))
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
            let mut relocations = relocations(world, service, data);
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
}
