//! Selects the sends that may run at the same time: a machine of each drained service keeps serving, and no balancer
//! reloads during a drain.

use std::collections::{BTreeMap, BTreeSet};

use super::planning::Balancers;
use super::steps::{ListServers, RetryReturns};
use crate::push::batch::{Batch, Deferral, Send};
use crate::push::planner::Planner;
use crate::types::{NodeName, ServiceName};

/// The serving machines of each drained service.
type Serving = BTreeMap<ServiceName, BTreeSet<NodeName>>;

impl Planner<'_> {
    /// Gives the sends of `batch` their tasks, and defers those that cannot run with the others. Returns the query that
    /// must come first instead, if there is one.
    pub fn arrange_drains(&self, batch: &mut Batch) -> Option<ListServers> {
        let traffic = &self.progress.traffic;
        let (mut serving, mut unlisted) = (Serving::new(), BTreeMap::new());
        for send in &mut batch.sends {
            send.tasks = self.tasks(send);

            for (name, task) in &send.tasks.drains {
                if !serving.contains_key(name) {
                    serving.insert(name.clone(), self.serving(name, Balancers::Every));
                } else if !traffic.servers.contains_key(name) {
                    unlisted.insert(name.clone(), (task.drain.clone(), task.balancers.clone()));
                }
            }
        }
        let mut deferred = self.around_reload(&batch.sends, &serving);
        if deferred.is_empty() {
            if !unlisted.is_empty() {
                return Some(ListServers(unlisted));
            }
            deferred = keep_serving(&batch.sends, serving.clone());
        }
        batch
            .sends
            .retain(|send| !deferred.contains_key(send.node()));
        batch.deferred.append(&mut deferred);
        for Send { target, tasks, .. } in &mut batch.sends {
            for (name, task) in &mut tasks.drains {
                let is_alone = |nodes: &BTreeSet<NodeName>| {
                    nodes.iter().all(|other| *other == target.node.name)
                };
                // If only some balancers have another server, the others refuse the drain by themselves.
                task.is_last = !task.is_leaving
                    && !task.drain.is_managed()
                    && serving.get(name).is_none_or(is_alone)
                    && is_alone(&self.serving(name, Balancers::Any));
            }
        }
        None
    }

    pub fn unreturned_machines(&self) -> Option<RetryReturns> {
        (!self.progress.traffic.unreturned.is_empty()).then_some(RetryReturns)
    }

    /// The sends that wait because one of `sends` reloads a balancer.
    fn around_reload(&self, sends: &[Send], serving: &Serving) -> BTreeMap<NodeName, Deferral> {
        let reloads = |send: &&Send| !send.tasks.reloads.is_empty();
        let drains = |send: &&Send| !send.tasks.drains.is_empty();
        let Some(balancer) = sends.iter().filter(reloads).min_by_key(drains) else {
            return BTreeMap::new();
        };
        let urgent = sends
            .iter()
            .find(|send| self.relies_on_leaving(send, serving));
        let deferral = |send: &Send| match urgent {
            Some(urgent) => (urgent.node() != send.node()).then_some(Deferral::AfterDrain),
            None => {
                (drains(&send) && balancer.node() != send.node()).then_some(Deferral::AfterBalancer)
            }
        };
        let deferred = sends
            .iter()
            .filter_map(|send| Some((send.node().clone(), deferral(send)?)));
        deferred.collect()
    }

    /// Whether only machines that are about to leave the balancers can serve while `send` drains its machine.
    fn relies_on_leaving(&self, send: &Send, serving: &Serving) -> bool {
        send.tasks.drains.keys().any(|name| {
            let is_unassigned = |node: &NodeName| !self.is_assigned(name, node);
            let is_leaving = is_unassigned(send.node())
                && Balancers::Every.have_listed(&self.serving_lists(name), send.node());
            // An unassigned machine serves only while the balancers still list it.
            let serving = serving.get(name).into_iter().flatten();
            let mut others = serving.filter(|other| *other != send.node()).peekable();
            !is_leaving && others.peek().is_some() && others.all(is_unassigned)
        })
    }
}

/// The sends that would leave a service without a serving machine. If that is all of them, the first goes anyway.
fn keep_serving(sends: &[Send], mut serving: Serving) -> BTreeMap<NodeName, Deferral> {
    let mut deferred = BTreeMap::new();
    for send in sends {
        let (node, drains) = (send.node(), &send.tasks.drains);
        let mut drained: Vec<_> = serving
            .iter_mut()
            .filter(|(name, _)| drains.contains_key(*name))
            .collect();
        match drained
            .iter()
            .find(|(_, nodes)| nodes.len() == 1 && nodes.contains(node))
        {
            Some((name, _)) => {
                _ = deferred.insert(node.clone(), Deferral::KeepsServing((*name).clone()))
            }
            None => drained
                .iter_mut()
                .for_each(|(_, nodes)| _ = nodes.remove(node)),
        }
    }
    if sends
        .iter()
        .all(|send| send.tasks.drains.is_empty() || deferred.contains_key(send.node()))
    {
        deferred.pop_first();
    }
    deferred
}
