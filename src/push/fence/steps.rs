//! The step that tells a clone from a second name of one machine.

use super::aliases::are_distinct;
use crate::delivery::Dispatch;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::types::NodeName;

pub(in crate::push) struct DetectClone {
    pub node: NodeName,
    /// The machine whose token `node` has.
    pub original: NodeName,
}

impl Step for DetectClone {
    fn key(&self) -> StepKey {
        StepKey::once(&self.node)
    }

    fn describe(&self) -> Description<'_> {
        // A plan assumes that no machine is fenced.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        if are_distinct(run.inputs, &self.node, &self.original) {
            run.record_clone(self.node, &self.original)?;
        }
        Ok(())
    }
}
