//! Holds the visitors of web services that a move cannot stop. Their daemons keep answering, with errors or from the old copy.
//!
//! A hold is a stored drain. It ends with the send that restarts or removes the instance.

use std::collections::BTreeSet;

use super::drains::Drains;
use crate::compose::replacements::domains::route_of;
use crate::data::moving::Moves;
use crate::data::relocations::users;
use crate::delivery::Target;
use crate::delivery::traffic::{Member, TrafficControl};
use crate::mesh::drain::{Drain, DrainMethod};
use crate::mesh::web::route_key;
use crate::push::planner::Planner;
use crate::state::data::Place;
use crate::state::manifest::ServiceManifest;
use crate::store::StoreError;
use crate::types::{Finding, FindingKind, NodeName, ServiceName, Severity};

/// One running instance whose requests wait during a pause.
pub(in crate::push) struct RequestHold {
    service: ServiceName,
    machine: Target,
    drain: Drain,
    balancers: Vec<Target>,
    /// Whether the move replaces the instance's data. Otherwise it merges files into them, and no send follows.
    awaits_send: bool,
}

fn uses_moved_database(moves: &Moves, name: &ServiceName, held: &ServiceManifest) -> bool {
    held.bindings.iter().any(|(provider, bound)| {
        let mut items = moves
            .get(provider)
            .into_iter()
            .flatten()
            .flat_map(|one| &one.items);
        let database = bound.wants.database_of(name);
        database.is_some() && items.any(|item| item.database() == database)
    })
}

impl Planner<'_> {
    pub fn request_holds(&self, moves: &Moves) -> Vec<RequestHold> {
        let (world, mut holds) = (self.world(), Vec::new());
        for web_service in users(self.mesh, &moves.keys().cloned().collect()) {
            // With `overlap`, no send ends a drain.
            let web = web_service.application.web.as_ref();
            if web_service.can_be_stopped() || web.is_none_or(|web| web.overlap.is_some()) {
                continue;
            }
            let succession = world.handovers().successions.get(&web_service.name);
            let predecessors = succession.into_iter().flat_map(|one| &one.predecessors);
            for name in predecessors.chain([&web_service.name]) {
                let nodes = world.uses.holders(name);
                holds
                    .extend(nodes.filter_map(|node| {
                        self.request_hold(moves, &web_service.name, name, node)
                    }));
            }
        }
        holds
    }

    /// The hold of `web_service`, which runs as `name` on `node`. `None` if `moves` leaves that instance alone.
    fn request_hold(
        &self,
        moves: &Moves,
        web_service: &ServiceName,
        name: &ServiceName,
        node: &NodeName,
    ) -> Option<RequestHold> {
        let held = self.state.fleet.get(node)?.holds(name)?;
        let is_own = |place: &Place| place.node == *node && place.holder(web_service) == name;
        let relocations = || moves.get(web_service).into_iter().flatten();
        let loses_files = relocations().any(|one| {
            (one.from != one.to && is_own(&one.from))
                || one.merged.iter().any(|copy| is_own(&copy.place))
        });
        let awaits_send = loses_files || uses_moved_database(moves, name, held);
        if !awaits_send && !relocations().any(|one| is_own(&one.to)) {
            return None;
        }
        let drain = Drain {
            via: route_of(name)?,
            method: DrainMethod::Haproxy {
                backend: route_key(&self.mesh.name, name),
                is_managed: true,
            },
            timeout_seconds: self.mesh.drain(web_service)?.timeout_seconds,
        };
        Some(RequestHold {
            service: name.clone(),
            machine: self.inputs.target(node)?,
            balancers: self.inputs.holders(&self.state.fleet, &drain.via),
            drain,
            awaits_send,
        })
    }
}

impl RequestHold {
    /// Holds new requests, and waits for the open ones. Returns warnings: the operator may have stopped the web service
    /// already, so a failure does not stop the move.
    pub fn begin(&self, control: &TrafficControl) -> Vec<Finding> {
        let member = Member {
            service: &self.service,
            machine: &self.machine,
            drain: &self.drain,
        };
        let answers = control.hold(member, &self.balancers);
        let mut busy = self.balancers.clone();
        busy.retain(|balancer| matches!(answers.get(&balancer.node.name), Some(Ok(false))));
        let waits = control.await_requests(member, &busy).into_values();
        let cuts = waits
            .flatten()
            .flatten()
            .filter(|finding| finding.severity != Severity::Note);
        let cuts = cuts.map(|cut| {
            cut.of(&self.service)
                .on(&self.machine.node.name)
                .with_subject()
        });
        let failures = answers.into_iter().filter_map(|(node, answer)| {
            let (name, cause) = (&self.service, answer.err()?.cause);
            let text = format!("failed to hold the requests for {name} on {node}: {cause}");
            Some(FindingKind::Route.warning(text).of(name).on(&node))
        });
        failures.chain(cuts).collect()
    }
}

impl Drains<'_, '_> {
    pub fn store_holds(&mut self, holds: &[RequestHold]) -> Result<(), StoreError> {
        for hold in holds {
            self.add_drain(
                &hold.machine.node.name,
                &hold.service,
                &hold.drain,
                &hold.balancers,
            );
        }
        self.state.commit(Vec::new())
    }

    /// Returns the instances that go on without a send. The end of the push reports those that fail their check.
    pub fn end_holds(&mut self, holds: &[RequestHold], has_moved: bool) -> Result<(), StoreError> {
        let resumed = holds.iter().filter(|hold| !has_moved || !hold.awaits_send);
        for node in resumed
            .map(|hold| &hold.machine.node.name)
            .collect::<BTreeSet<_>>()
        {
            self.end_drains_of(node)?;
        }
        Ok(())
    }
}
