//! Plans the inspections and moves that rule 9 waits for. They precede every other step.

use std::collections::BTreeMap;

use super::{Planner, Step};
use crate::compose::World;
use crate::compose::rules::data::{destination, is_sql};
use crate::data::moving::Route;
use crate::data::tracking::{items, places};
use crate::mesh::Service;
use crate::state::data::{Place, ServiceData};
use crate::types::NodeName;

impl Planner<'_> {
    pub(super) fn data_step(&self) -> Option<Step> {
        let (progress, records) = (&self.progress.data, &self.state.deployments.data.services);
        let is_flagged =
            |data: &ServiceData| data.copies.iter().any(|copy| copy.destination.is_some());
        if self.gate.is_shut() || (progress.loaded.is_empty() && !records.values().any(is_flagged))
        {
            return None;
        }
        let (world, none) = (self.world(), ServiceData::default());
        for (name, service) in &self.mesh.services {
            let data = records.get(name).unwrap_or(&none);
            let is_loaded = is_sql(service) && progress.loaded.contains(name);
            if data.transfer.is_some() || !(is_loaded || is_flagged(data)) {
                continue;
            }
            let routes = self.routes(&world, service, data);
            let flagged = routes.iter().map(|route| route.to.clone());
            let mut due = flagged.chain(places(&world, service).into_iter().filter(|_| is_loaded));
            let is_new = |place: &Place| {
                !progress
                    .inspected
                    .contains(&(place.node.clone(), name.clone()))
            };
            if let Some(place) = due.find(|place| self.is_reachable(&place.node) && is_new(place)) {
                return Some(Step::InspectData(name.clone(), place));
            }
            let is_ready = |route: &Route| {
                let node = &route.to.node;
                let has_server = !is_sql(service)
                    || (world.machine(node).holds(name).is_some() && !world.is_uncertain(node));
                route.from != route.to
                    && has_server
                    && self.is_reachable(node)
                    && !progress.moved.contains(&route.to.node)
            };
            if let Some(route) = routes
                .into_iter()
                .find(is_ready)
                .filter(|_| progress.moves.as_ref() == Some(name))
            {
                return Some(Step::MoveData(name.clone(), route));
            }
        }
        None
    }

    /// The flagged copies that `service` still needs, by their place and destination.
    fn routes(&self, world: &World<'_>, service: &Service, data: &ServiceData) -> Vec<Route> {
        let (items, mut routes) = (items(world, self.extensions, service), BTreeMap::new());
        for (index, copy) in data
            .copies
            .iter()
            .enumerate()
            .filter(|(_, copy)| copy.destination.is_some())
        {
            let held = Vec::from_iter(
                items
                    .iter()
                    .filter(|item| item.database() == copy.database.as_deref())
                    .cloned(),
            );
            if let Some(to) =
                destination(self.mesh, service, data, copy).filter(|_| !held.is_empty())
            {
                let route = Route {
                    from: copy.place.clone(),
                    to,
                    items: Vec::new(),
                    copies: Vec::new(),
                };
                let route = routes.entry(copy.place.to_string()).or_insert(route);
                route.items.extend(held);
                route.copies.push(index);
            }
        }
        routes.into_values().collect()
    }

    pub fn is_reachable(&self, node: &NodeName) -> bool {
        !self.is_on_hold(node)
            && self
                .progress
                .failed
                .get(node)
                .is_none_or(|problem| !problem.is_lost())
    }
}
