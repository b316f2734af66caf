//! The logins of `grid status --probe`, which also find a provider that refuses writes.

use std::collections::BTreeSet;

use super::callee_ports::explain;
use super::callees::undeployed_warning;
use super::explanation::Tester;
use super::strangers::StrangerLogins;
use super::subject::{Subject, held_on, is_testable, log_in, stored_values};
use crate::compose::World;
use crate::delivery::traffic::Machines;
use crate::store::Contents;
use crate::types::{Digest, Finding, NodeName};

/// Logs in with every binding on `nodes`. `read` gets the values of outdated bindings from the store.
pub(crate) fn probe_logins(
    machines: &dyn Machines,
    world: &World<'_>,
    nodes: &BTreeSet<NodeName>,
    read: impl FnOnce(&BTreeSet<Digest>) -> Contents,
) -> Vec<Finding> {
    let held = nodes.iter().flat_map(|node| held_on(world, node));
    let testable: Vec<_> = held.filter(|id| is_testable(world.mesh, id)).collect();
    let mut subjects: Vec<_> = testable
        .iter()
        .filter_map(|id| Subject::held(world, id))
        .collect();
    for subject in &mut subjects {
        subject.tests_writes = subject
            .bound
            .as_ref()
            .is_some_and(|bound| bound.wants.may_write());
    }
    let wanted = stored_values(&subjects);
    let stored = if wanted.is_empty() {
        Contents::new()
    } else {
        read(&wanted)
    };
    let mut findings = StrangerLogins::on(world, nodes).run(machines, world.mesh);
    findings.extend(
        testable
            .iter()
            .filter_map(|id| undeployed_warning(world, id)),
    );
    let outcomes = log_in(machines, world.mesh, &subjects, &stored);
    let is_probed = |node: &NodeName| nodes.contains(node);
    let failures = explain(machines, world.mesh, &outcomes, Tester::Probe, is_probed);
    findings.extend(failures.into_values().map(|found| found.finding));
    findings
}
