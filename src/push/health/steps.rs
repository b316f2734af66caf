//! The steps that test services.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::delivery::Dispatch;
use crate::delivery::traffic::health::HealthTest;
use crate::delivery::traffic::visit::Visit;
use crate::push::action::ActionKind;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::push::subjects::Subjects;
use crate::types::{FindingKind, NodeName, ServiceName};

/// The test of a service's earlier waves.
pub(in crate::push) struct Watch {
    pub service: ServiceName,
    pub nodes: BTreeSet<NodeName>,
    /// Those of the machines that have a new version. The others were only restarted.
    pub on_trial: BTreeSet<NodeName>,
    pub soak: Option<Duration>,
    pub test: HealthTest,
}

impl Step for Watch {
    fn key(&self) -> StepKey {
        StepKey::repeatable(&self.service)
    }

    fn describe(&self) -> Description<'_> {
        // The sends show their soaks, and that they wait for this test.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        run.progress.data.observe_wave(&self.service);
        Ok(run.health().watch(&self)?)
    }
}

/// The test of the services that the push has affected.
pub(in crate::push) struct FinalTest {
    pub subjects: Subjects,
    pub test: HealthTest,
}

impl Step for FinalTest {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        // Every push that changes a service ends with this test.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        Ok(run.health().final_test(&self.subjects, &self.test)?)
    }
}

const VISIT: ActionKind = ActionKind {
    name: "visit-site",
    verb: "request the home page of",
};

/// An error is only a warning, since a maintenance page is legitimate.
pub(in crate::push) struct VisitWebServices(pub Vec<Visit>);

impl Step for VisitWebServices {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        let action =
            |visit: &Visit| VISIT.of(&visit.route.service, Some(&visit.balancer.node.name));
        Description::Actions(self.0.iter().map(action).collect())
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        run.state.before_contact()?;
        let control = run.inputs.traffic_control(&run.state);
        for visit in self.0.iter().take_while(|_| !run.inputs.gate.is_shut()) {
            let (name, result) = (&visit.route.service, control.visit(visit));
            // The application has no part in a maintenance page.
            let statuses = result.error_pages.iter().map(|page| page.status);
            let declared =
                statuses.filter(|status| *status >= 500 && visit.route.answers_with(*status));
            let needs_journal = result.problems.len() > declared.count();
            let error_pages = &mut run.progress.health.error_pages;
            error_pages.insert(name.clone(), result.error_pages);
            if needs_journal {
                for line in control.journal_of(visit) {
                    run.inputs.remark(line);
                }
            }
            for problem in result.problems {
                let text = format!("{name} is deployed, but {problem}");
                run.inputs.note(FindingKind::Route.warning(text).of(name));
            }
        }
        Ok(())
    }
}
