//! The steps that test services.

use std::collections::BTreeSet;
use std::time::Duration;

use super::selection::Subjects;
use crate::delivery::Dispatch;
use crate::delivery::traffic::health::HealthTest;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::types::{NodeName, ServiceName};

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
        for pause in &mut run.progress.data.pauses {
            pause.observe_wave(&self.service);
        }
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
