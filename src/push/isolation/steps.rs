//! The step that restricts failed services, and returns their machines to the round.

use std::collections::BTreeSet;

use crate::delivery::Dispatch;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::types::NodeName;

pub(in crate::push) struct Isolate(pub BTreeSet<NodeName>);

impl Step for Isolate {
    fn key(&self) -> StepKey {
        StepKey::repeatable(&self.0)
    }

    fn describe(&self) -> Description<'_> {
        // The further send appears with its batch.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        Ok(run.isolate(&self.0)?)
    }
}
