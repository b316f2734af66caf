//! The steps that restrict failed services, and return their machines to the round.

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

/// Decides whether the neighbours of a change that has failed before go first.
pub(in crate::push) struct OrderSends(pub BTreeSet<NodeName>);

impl Step for OrderSends {
    fn key(&self) -> StepKey {
        StepKey::once(&self.0)
    }

    fn describe(&self) -> Description<'_> {
        // The batches show the order.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        Ok(run.order_sends(&self.0)?)
    }
}

pub(in crate::push) struct Retry(pub BTreeSet<NodeName>);

impl Step for Retry {
    fn key(&self) -> StepKey {
        StepKey::once(&self.0)
    }

    fn describe(&self) -> Description<'_> {
        // The retry appears with its batch.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        self.0.iter().for_each(|node| run.retry(node));
        Ok(())
    }
}
