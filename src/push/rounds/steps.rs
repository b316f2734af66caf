//! The steps that open a round and send its batches.

use std::collections::BTreeSet;

use crate::delivery::Dispatch;
use crate::push::PushError;
use crate::push::batch::{Batch, Send};
use crate::push::data::persist;
use crate::push::progress::round::Round;
use crate::push::run::Run;
use crate::push::step::{Description, Review, Step, StepKey, StepResult};
use crate::types::ServiceName;

pub(in crate::push) struct OpenRound {
    pub round: Round,
    /// The providers that consumers wait for.
    pub awaited: BTreeSet<ServiceName>,
}

impl Step for OpenRound {
    fn key(&self) -> StepKey {
        StepKey::repeatable((self.round.number == 0, &self.round.pending, &self.awaited))
    }

    fn describe(&self) -> Description<'_> {
        // A round appears with its first batch.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        run.progress.round.open(self.round, self.awaited);
        Ok(())
    }
}

impl Step for Batch {
    fn key(&self) -> StepKey {
        let nodes: BTreeSet<_> = self.sends.iter().map(Send::node).collect();
        StepKey::repeatable((self.is_verification, nodes))
    }

    fn describe(&self) -> Description<'_> {
        Description::Batches(std::slice::from_ref(self))
    }

    fn review(&mut self, run: &mut Run<'_>) -> Result<Review, PushError> {
        Ok(persist::review(run.inputs, &mut run.state, self)?)
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, couriers: &mut dyn Dispatch) -> StepResult {
        run.progress.traffic.forget_servers();
        run.progress.health.forget_checks();
        run.progress.sites.record(run.inputs.mesh, &self.sends);
        let trust_changes = run.trust_changes(&self.sends)?;
        run.run_batch(*self, couriers)?;
        run.report_trust_changes(trust_changes);
        // A new authority issues once all have acknowledged it.
        run.minter().mint_identities()
    }
}
