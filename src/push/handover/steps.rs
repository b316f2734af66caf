//! The steps that precede the end of an old instance.

use std::collections::{BTreeMap, BTreeSet};

use crate::delivery::{Dispatch, StepKind, failure};
use crate::push::action::ActionKind;
use crate::push::batch::Batch;
use crate::push::failures::Problem;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::push::subjects::Subjects;
use crate::types::{NodeName, ServiceName};

const PREPARE_SERVICE: ActionKind = ActionKind {
    name: "prepare-service",
    verb: "install and build, without starting,",
};
const TEST_BALANCER: ActionKind = ActionKind {
    name: "test-balancer",
    verb: "test the connection to the balancer of",
};

/// Installs and builds services without starting them.
pub(in crate::push) struct StandBy(pub Batch);

impl Step for StandBy {
    fn key(&self) -> StepKey {
        StepKey::repeatable(())
    }

    fn describe(&self) -> Description<'_> {
        let actions = self.0.sends.iter().flat_map(|send| {
            let names = send.bundle.manifest.services.keys();
            names.map(|name| PREPARE_SERVICE.of(name, Some(send.node())))
        });
        Description::Actions(actions.collect())
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let failures = run.stand_by(self.0)?;
        run.fail_all(failures);
        Ok(())
    }
}

/// Tests whether retained balancers answer.
pub(in crate::push) struct ReachBalancers(pub BTreeSet<NodeName>);

impl Step for ReachBalancers {
    fn key(&self) -> StepKey {
        StepKey::repeatable(())
    }

    fn describe(&self) -> Description<'_> {
        // A failure changes nothing for the other machines.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        run.state.before_contact()?;
        run.inputs.reach_balancers(&mut run.state, &self.0);
        Ok(())
    }
}

/// Tests the balancers that a move must update, just before its pause. One that does not answer fails.
/// Each comes with a service whose route changes.
pub(in crate::push) struct RequireBalancers(pub BTreeMap<NodeName, ServiceName>);

impl Step for RequireBalancers {
    fn key(&self) -> StepKey {
        StepKey::repeatable(self.0.keys().collect::<Vec<_>>())
    }

    fn describe(&self) -> Description<'_> {
        let action = |(node, name)| TEST_BALANCER.of(name, Some(node));
        Description::Actions(self.0.iter().map(action).collect())
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let nodes: BTreeSet<_> = self.0.into_keys().collect();
        run.state.before_contact()?;
        for (node, cause) in run.inputs.unreachable(&nodes) {
            let cause = format!("the move cannot update this balancer: {cause}");
            run.fail(
                &node,
                Problem::NotReached(failure(StepKind::Connect, cause)),
            );
        }
        run.progress.handover.required_balancers.extend(nodes);
        Ok(())
    }
}

/// Orders the certificates of routes that have no server yet, and tests them.
pub(in crate::push) struct TestRoutes(pub Subjects);

impl Step for TestRoutes {
    fn key(&self) -> StepKey {
        StepKey::once(&self.0)
    }

    fn describe(&self) -> Description<'_> {
        let actions = self
            .0
            .iter()
            .map(|(node, name)| TEST_BALANCER.of(name, Some(node)));
        Description::Actions(actions.collect())
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let mut test = run.planner().health_test(&self.0);
        test.orders_certificates = true;
        run.health().final_test(&self.0, &test)?;
        run.progress.handover.tested_routes.extend(self.0);
        Ok(())
    }
}
