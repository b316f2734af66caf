//! Plans the standby sends, which prepare a service on its new machines before a removal or a move stops the old one.

use std::collections::{BTreeMap, BTreeSet};

use super::steps::{ReachBalancers, StandBy};
use crate::compose::rules::predecessors::{pending_nodes, removals_before};
use crate::compose::rules::services::Placed;
use crate::compose::schedule::{Outlook, Schedule};
use crate::push::batch::{Batch, Omission};
use crate::push::failures::Problem;
use crate::push::planner::Planner;
use crate::push::subjects::Arrivals;
use crate::types::{NodeName, ServiceName};

impl<'a> Planner<'a> {
    pub fn reach_retained_balancers(&self) -> Option<ReachBalancers> {
        let retained = self.state.deployments.data.handovers.retained.keys();
        let nodes: BTreeSet<_> = retained
            .filter(|node| !self.is_on_hold(node))
            .cloned()
            .collect();
        (!nodes.is_empty()).then_some(ReachBalancers(nodes))
    }

    /// The services that start only after a removal from a declared machine.
    fn stop_first_arrivals(&self) -> Arrivals<'a> {
        let leaving = self.state.fleet.iter().flat_map(|(node, machine)| {
            machine
                .services()
                .map(|(name, _)| name)
                .filter(move |name| !self.is_assigned(name, node))
        });
        let names: BTreeSet<_> = leaving
            .chain(self.state.deployments.data.handovers.successions.keys())
            .collect();
        let world = std::cell::LazyCell::new(|| self.state.world(self.mesh));
        let arrival = |name| {
            let service = self.mesh.services.get(name)?;
            let waits = |node: &&NodeName| {
                removals_before(&world, service, node)
                    .iter()
                    .any(|old| self.mesh.nodes.contains_key(old))
            };
            let nodes: Vec<_> = pending_nodes(&world, service)
                .filter(waits)
                .cloned()
                .collect();
            (!nodes.is_empty()).then_some((service, nodes))
        };
        names.into_iter().filter_map(arrival).collect()
    }

    fn is_prepared(&self, name: &ServiceName, node: &NodeName) -> bool {
        self.progress
            .handover
            .prepared
            .contains(&(node.clone(), name.clone()))
    }

    /// Those of `arrivals` that none of their machines has prepared.
    pub(super) fn unprepared(&self, arrivals: &Arrivals<'_>) -> BTreeSet<ServiceName> {
        let unprepared = arrivals.iter().filter(|(service, nodes)| {
            !nodes
                .iter()
                .any(|node| self.is_prepared(&service.name, node) && self.is_available(node))
        });
        unprepared
            .map(|(service, _)| service.name.clone())
            .collect()
    }

    pub fn unprepared_for_removals(&self) -> BTreeSet<ServiceName> {
        self.unprepared(&self.stop_first_arrivals())
    }

    pub fn prepare_successors(&self) -> Option<StandBy> {
        if self.state.schedule().unprepared.is_empty() || self.gate.is_narrow() {
            return None;
        }
        self.standby(&self.stop_first_arrivals(), Outlook::AfterRemovals)
    }

    /// A balancer's new route shares a send with its own instance, so that instance must build before the pause.
    fn add_balancers_to_waves(&self, arrivals: &Arrivals<'_>, schedule: &mut Schedule) {
        let handovers = &self.state.deployments.data.handovers;
        for (service, nodes) in arrivals {
            if let Some(wave) = schedule.waves.get_mut(&service.name)
                && wave.nodes.iter().any(|node| self.is_available(node))
                && let Some(route) = self.changing_route(service, nodes)
            {
                let is_balancer = |node: &&NodeName| {
                    self.is_assigned(&route, node) || handovers.has_extra_route(&route, node)
                };
                wave.nodes.extend(nodes.iter().filter(is_balancer).cloned());
            }
        }
    }

    /// The sends for those of `arrivals` that would start under `outlook`.
    pub(super) fn standby(&self, arrivals: &Arrivals<'_>, outlook: Outlook) -> Option<StandBy> {
        let mut wanted = BTreeMap::<&NodeName, BTreeSet<&ServiceName>>::new();
        for (service, nodes) in arrivals {
            for node in nodes
                .iter()
                .filter(|node| self.is_available(node) && !self.is_prepared(&service.name, node))
            {
                wanted.entry(node).or_default().insert(&service.name);
            }
        }
        if wanted.is_empty() || self.gate.is_shut() {
            return None;
        }
        let mut schedule = Schedule {
            outlook: Some(outlook),
            tunnels: self.state.schedule().tunnels.clone(),
            awaited_files: self.state.schedule().awaited_files.clone(),
            closed_databases: self.state.schedule().closed_databases.clone(),
            ..Schedule::default()
        };
        schedule.waves = self.version_waves(&schedule);
        if outlook == Outlook::AfterMoves {
            self.add_balancers_to_waves(arrivals, &mut schedule);
        }
        let (world, mut batch) = (
            self.state.world(self.mesh).with_schedule(&schedule),
            Batch::default(),
        );
        for (node, mut names) in wanted {
            let mut composition = match self.composer.compose(&world, node) {
                Ok(composition) => composition,
                Err(error) => {
                    batch.omitted.push((
                        node.clone(),
                        Omission::Fails(Problem::Uncomposable(Box::new(error))),
                    ));
                    continue;
                }
            };
            names.retain(|name| {
                matches!(
                    composition.outline.services.get(*name),
                    Some(Placed::Declared { .. })
                )
            });
            let label = format!(
                "{} {}\n",
                self.state.push,
                self.progress.handover.prepared.len()
            );
            if composition
                .bundle
                .reduce_to_standby(&names, label)
                .is_some()
            {
                self.add_composed(&world, composition, Vec::new(), &mut batch);
            }
        }
        (!batch.sends.is_empty() || !batch.omitted.is_empty()).then_some(StandBy(batch))
    }
}
