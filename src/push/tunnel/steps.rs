//! The steps that inspect, repair and test tunnels.

use std::collections::{BTreeMap, BTreeSet};

use super::connections::ConnectionTest;
use super::handshakes::{HandshakeTest, tunnel_failure};
use crate::delivery::traffic::tunnel::TunnelAction;
use crate::delivery::{Dispatch, StepKind};
use crate::mesh::tunnel::{TUNNEL_SERVICE, tunnel_address};
use crate::push::action::ActionKind;
use crate::push::failures::Problem;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::store::StoreError;
use crate::types::{FindingKind, NodeName, ServiceName};

const PREFLIGHT: ActionKind = ActionKind {
    name: "inspect-network",
    verb: "inspect the machines' networks for",
};
const REPAIR: ActionKind = ActionKind {
    name: "verify-tunnel",
    verb: "verify",
};
const TEST_HANDSHAKES: ActionKind = ActionKind {
    name: "test-handshakes",
    verb: "test the handshakes of",
};
const TEST_CONNECTIONS: ActionKind = ActionKind {
    name: "test-tunnel",
    verb: "test TCP through",
};

fn describe(kinds: &[ActionKind]) -> Description<'static> {
    let action = |kind: &ActionKind| Some(kind.of(&ServiceName::new(TUNNEL_SERVICE).ok()?, None));
    Description::Actions(kinds.iter().filter_map(action).collect())
}

/// The first finding of each machine. A machine that fails is left to its send, which repeats the work.
fn findings<'a>(
    run: &mut Run<'_>,
    action: TunnelAction<'_>,
    nodes: impl Iterator<Item = &'a NodeName>,
) -> Result<BTreeMap<NodeName, String>, StoreError> {
    run.state.before_contact()?;
    let targets: Vec<_> = nodes.filter_map(|node| run.inputs.target(node)).collect();
    let control = run.inputs.traffic_control(&run.state);
    let answers = control.operate_tunnels(action, &targets).into_iter();
    let found = answers.filter_map(|(node, answer)| Some((node, answer.ok()?.into_iter().next()?)));
    Ok(found.collect())
}

#[derive(Default)]
pub(in crate::push) struct Preflight {
    pub scripts: BTreeMap<NodeName, String>,
    /// For each machine whose key a take-over changes: a peer that would not learn the new one.
    pub stranded_peers: BTreeMap<NodeName, NodeName>,
}

impl Step for Preflight {
    fn key(&self) -> StepKey {
        StepKey::once(self.scripts.keys().collect::<Vec<_>>())
    }

    fn describe(&self) -> Description<'_> {
        describe(&[PREFLIGHT])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let mut refusals = findings(
            run,
            TunnelAction::Preflight(&self.scripts),
            self.scripts.keys(),
        )?;
        for (node, peer) in self.stranded_peers {
            let cause = format!(
                "the key of this store would cut the machine off from {peer}: take over all machines in one push"
            );
            refusals.insert(node, cause);
        }
        self.scripts.into_keys().for_each(|node| join(run, node));
        run.progress.tunnel.is_refused = !refusals.is_empty() && !run.progress.round.has_begun();
        for (node, cause) in refusals {
            run.fail(
                &node,
                Problem::Refused(tunnel_failure(StepKind::Test, cause)),
            );
        }
        Ok(())
    }
}

/// The push may have tested the machine before it found it reinstalled. Those results are void.
fn join(run: &mut Run<'_>, node: NodeName) {
    let address = run.inputs.mesh.nodes.get(&node).and_then(tunnel_address);
    let progress = &mut run.progress.tunnel;
    progress.handshakes.edit(&mut run.state).retain(|pair, _| {
        pair.directions()
            .iter()
            .all(|(own, _)| Some(*own) != address)
    });
    progress.failures.retain(|(other, _)| *other != node);
    progress.joining.insert(node);
}

pub(in crate::push) struct RepairTunnels(pub BTreeSet<NodeName>);

impl Step for RepairTunnels {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        describe(&[REPAIR])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        for (node, fault) in findings(run, TunnelAction::Repair, self.0.iter())? {
            run.inputs.note(
                FindingKind::Machine
                    .note(format!("repaired {TUNNEL_SERVICE} on {node}: {fault}"))
                    .on(&node),
            );
            run.progress.repaired.insert(node);
        }
        Ok(())
    }
}

impl Step for HandshakeTest {
    fn key(&self) -> StepKey {
        StepKey::repeatable(&self.pairs)
    }

    fn describe(&self) -> Description<'_> {
        if self.unrouted.is_empty() {
            describe(&[TEST_HANDSHAKES])
        } else {
            describe(&[TEST_HANDSHAKES, TEST_CONNECTIONS])
        }
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        run.state.before_contact()?;
        let control = run.inputs.traffic_control(&run.state);
        let mut results = self.run(&control);
        let due: BTreeSet<_> = results
            .passed
            .extract_if(.., |pair| self.unrouted.contains(pair))
            .collect();
        if !due.is_empty() {
            let connected = ConnectionTest::run(&control, run.inputs.mesh, &self.targets, due);
            results.passed.extend(connected.passed);
            results.failures.extend(connected.failures);
        }
        let progress = &mut run.progress.tunnel;
        let handshakes = progress.handshakes.edit(&mut run.state);
        for pair in self.pairs {
            handshakes.insert(pair, results.passed.contains(&pair));
        }
        for (node, failure) in results.failures {
            progress
                .failures
                .push((node, Problem::Unwell(failure.of_health_test())));
        }

        Ok(())
    }
}
