//! Rule 12, singletons: a daemon with `everywhere = false` runs on one machine, and stays there while its service does.
//!
//! Another machine starts it only when no acknowledged release or attempt has its unit, also at a former address.

use std::collections::BTreeSet;

use jiff::civil::Date;

use super::waves::reachable;
use crate::compose::World;
use crate::mesh::Service;
use crate::mesh::application::ProcessName;
use crate::state::manifest::ServiceManifest;
use crate::types::{Finding, FindingKind, NodeName};

struct Singleton<'a> {
    world: &'a World<'a>,
    service: &'a Service,
    process: &'a ProcessName,
}

fn singletons<'a>(
    world: &'a World<'a>,
    service: &'a Service,
) -> impl Iterator<Item = Singleton<'a>> {
    let names = service.application.run.keys();
    let single = names.filter(|name| service.is_single(name));
    single.map(move |process| Singleton {
        world,
        service,
        process,
    })
}

impl Singleton<'_> {
    fn is_in(&self, held: &ServiceManifest) -> bool {
        held.has_process(&self.world.mesh.name, &self.service.name, self.process)
    }

    fn may_run_on(&self, node: &NodeName) -> bool {
        let mut held = self.world.machine(node).possible();
        held.any(|(name, held)| *name == self.service.name && self.is_in(held))
    }

    /// Whether `node` runs the process beside its machine, and only the default of `everywhere` objects.
    fn is_surplus_on(&self, node: &NodeName) -> bool {
        let process = self.service.application.run.get(self.process);
        let held = self.world.machine(node).holds(&self.service.name);
        process.is_some_and(|process| !process.is_single)
            && held.is_some_and(|held| self.is_in(held))
            && self.machine() != Some(node)
    }

    /// The machine that may still run the process at a former address.
    fn former_holder(&self) -> Option<&NodeName> {
        self.world.fleet.iter().find_map(|(node, machine)| {
            let releases = machine.former.iter().flat_map(|former| &former.sent);
            let mut held =
                releases.filter_map(|sent| sent.manifest.services.get(&self.service.name));
            held.any(|held| self.is_in(held)).then_some(node)
        })
    }

    fn machine(&self) -> Option<&NodeName> {
        let (world, service) = (self.world, self.service);
        // Several have it after the setting is added. An assigned one is preferred.
        let mut candidates = service
            .nodes
            .iter()
            .chain(world.uses.holders(&service.name));
        let rank = |node: &&NodeName| {
            let is_held = world
                .mesh
                .nodes
                .get(*node)
                .is_none_or(|declared| declared.hold.is_some());
            (is_held, world.machine(node).holds(&service.name).is_none())
        };
        candidates.find(|node| self.may_run_on(node)).or_else(|| {
            let first = service.nodes.iter().min_by_key(rank);
            first.filter(|_| self.former_holder().is_none())
        })
    }
}

/// The daemons of `service` that `node` does not run.
pub(in crate::compose) fn elsewhere(
    world: &World<'_>,
    service: &Service,
    node: &NodeName,
) -> BTreeSet<ProcessName> {
    let others = singletons(world, service).filter(|singleton| singleton.machine() != Some(node));
    others.map(|singleton| singleton.process.clone()).collect()
}

/// The schedulers that `node` has kept from the time when they ran on every machine.
pub(in crate::compose) fn surplus(
    world: &World<'_>,
    service: &Service,
    node: &NodeName,
) -> BTreeSet<ProcessName> {
    let kept = singletons(world, service).filter(|singleton| singleton.is_surplus_on(node));
    kept.map(|singleton| singleton.process.clone()).collect()
}

fn surplus_warning(singleton: &Singleton<'_>) -> Option<Finding> {
    let (name, process) = (&singleton.service.name, singleton.process);
    let mut nodes = singleton.service.nodes.iter();
    let node = nodes.find(|node| singleton.is_surplus_on(node))?;
    let text = format!(
        "the scheduler {name}.{process} also runs on {node} until {name} next changes, and starts every periodic task again"
    );
    let remedy = "to stop it there now, give it `everywhere = false` and push".to_owned();
    Some(
        FindingKind::Process
            .warning(text)
            .of(name)
            .with_remedy(remedy),
    )
}

/// A warning for each daemon of a deployed service that no declared machine runs, that several run, or whose machine is
/// on hold.
pub(crate) fn stranded(world: &World<'_>, today: Date) -> Vec<Finding> {
    let services = world
        .mesh
        .services
        .values()
        .filter(|service| !service.nodes.is_empty());
    let all = services.flat_map(|service| singletons(world, service));
    let warning = |singleton: Singleton<'_>| {
        let (name, process) = (&singleton.service.name, singleton.process);
        let is_on_hold = |node: &NodeName| {
            let declared = world.mesh.nodes.get(node);
            declared.is_some_and(|node| node.hold_in_force(today).is_some())
        };
        let (node, flag) = match singleton.machine() {
            Some(node) if is_on_hold(node) && singleton.may_run_on(node) => {
                let other = reachable(world, singleton.service, today).next();
                let text = format!("{name}.{process} runs only on {node}, which is on hold");
                let remedy = other.map(|_| {
                    format!("if it has stopped there for good, run `grid forget {node} --service {name}` and push")
                });
                return Some(
                    FindingKind::Process
                        .warning(text)
                        .of(name)
                        .with_remedy(remedy),
                );
            }
            Some(node) if world.mesh.nodes.contains_key(node) => {
                let is_missing =
                    !singleton.may_run_on(node) && world.machine(node).holds(name).is_some();
                let text = format!("{name}.{process} runs on no machine until {node} is current");
                return is_missing.then(|| FindingKind::Process.warning(text).of(name));
            }
            Some(node) => (node, ""),
            None => (singleton.former_holder()?, " --left-behind"),
        };
        let text = format!(
            "{name}.{process} runs on no declared machine, because the old host of {node} may still run it"
        );
        let remedy = format!("once it has stopped there, run `grid forget {node}{flag}` and push");
        Some(
            FindingKind::Process
                .warning(text)
                .of(name)
                .with_remedy(remedy),
        )
    };
    all.filter(|singleton| !singleton.service.stopped.contains(singleton.process))
        .filter_map(|singleton| surplus_warning(&singleton).or_else(|| warning(singleton)))
        .collect()
}
