//! The steps that precede a drain.

use std::collections::BTreeMap;

use crate::delivery::{Dispatch, Target};
use crate::mesh::drain::Drain;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::types::ServiceName;

/// Asks the balancers which servers of these services are active.
pub(in crate::push) struct ListServers(pub BTreeMap<ServiceName, (Drain, Vec<Target>)>);

impl Step for ListServers {
    fn key(&self) -> StepKey {
        StepKey::repeatable(self.0.keys().collect::<Vec<_>>())
    }

    fn describe(&self) -> Description<'_> {
        // Part of the drains that the sends show.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        run.drains().list_servers(self.0);
        Ok(())
    }
}

/// Tries again to return the machines that a balancer failed to take back.
pub(in crate::push) struct RetryReturns;

impl Step for RetryReturns {
    fn key(&self) -> StepKey {
        StepKey::repeatable(())
    }

    fn describe(&self) -> Description<'_> {
        // A plan assumes that no balancer fails.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        run.drains().end_all()?;
        Ok(())
    }
}
