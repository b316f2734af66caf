//! Compares `stopped` with the releases that the machines have.

use std::collections::BTreeSet;

use crate::compose::World;
use crate::mesh::application::ProcessName;
use crate::types::text::short_list;
use crate::types::{Finding, FindingKind, NodeName, ServiceName, Severity};

/// One name in `stopped`, and the machines of its service.
pub(crate) struct StoppedProcess<'a> {
    service: &'a ServiceName,
    process: &'a ProcessName,
    stopped_on: BTreeSet<&'a NodeName>,
    running_on: BTreeSet<&'a NodeName>,
    /// The version on these machines lacks the name, and may do the same work under another.
    unknown_on: BTreeSet<&'a NodeName>,
}

impl<'a> StoppedProcess<'a> {
    pub fn all(world: &'a World<'_>) -> Vec<Self> {
        let mut all = Vec::new();
        for (service, declared) in &world.mesh.services {
            for process in &declared.stopped {
                let mut found = Self::of(world, service, process);
                // Only one machine has the unit of such a daemon.
                if declared.is_single(process) && found.is_known_somewhere() {
                    found.unknown_on.clear();
                }
                all.push(found);
            }
        }
        all
    }

    fn of(world: &'a World<'_>, service: &'a ServiceName, process: &'a ProcessName) -> Self {
        let mut found = Self {
            service,
            process,
            stopped_on: BTreeSet::new(),
            running_on: BTreeSet::new(),
            unknown_on: BTreeSet::new(),
        };
        for (node, machine) in world.fleet {
            for (_, held) in machine.possible().filter(|(name, _)| *name == service) {
                if held.stops_process(service, process) {
                    found.stopped_on.insert(node);
                } else if held.has_process(&world.mesh.name, service, process) {
                    found.running_on.insert(node);
                } else {
                    found.unknown_on.insert(node);
                }
            }
        }
        // An uncertain machine may have either release.
        found.stopped_on = &found.stopped_on - &found.running_on;
        found
    }

    fn is_known_somewhere(&self) -> bool {
        !self.stopped_on.is_empty() || !self.running_on.is_empty()
    }

    /// Names the machines on which the stop is in force.
    pub fn note(&self) -> Option<Finding> {
        let (service, process) = (self.service, self.process);
        (!self.stopped_on.is_empty()).then(|| {
            let nodes = short_list(&self.stopped_on);
            FindingKind::Process
                .note(format!("{service}.{process} is stopped on {nodes}"))
                .of(service)
        })
    }

    /// Names the other machines.
    pub fn problems(&self, is_rolled_back: impl Fn(&NodeName) -> bool) -> Vec<Finding> {
        let (service, process) = (self.service, self.process);
        let (undone, pending): (BTreeSet<&NodeName>, BTreeSet<&NodeName>) = self
            .running_on
            .iter()
            .copied()
            .partition(|node| is_rolled_back(node));
        let mut findings = Vec::new();
        let mut add = |severity, nodes: &BTreeSet<&NodeName>, state: String| {
            if let Some(first) = nodes.first() {
                let text = format!("{service}.{process} is in `stopped`, but {state}");
                findings.push(
                    FindingKind::Process
                        .with(severity, text)
                        .of(service)
                        .on(first),
                );
            }
        };
        let state = format!("runs again on {} after the rollback", short_list(&undone));
        add(Severity::Fault, &undone, state);
        let state = format!("the release on {} still runs it", short_list(&pending));
        add(Severity::Warning, &pending, state);
        let nodes = short_list(&self.unknown_on);
        let state = format!("the version on {nodes} has no process of that name");
        add(Severity::Warning, &self.unknown_on, state);
        findings
    }
}
