//! The step that stands for several waves in a dry run.

use crate::delivery::Dispatch;
use crate::push::batch::Batch;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::types::ServiceName;

/// The next waves of a service, each of which is a round.
pub(in crate::push) struct Forecast {
    pub service: ServiceName,
    pub batches: Vec<Batch>,
}

impl Step for Forecast {
    fn key(&self) -> StepKey {
        StepKey::repeatable(&self.service)
    }

    fn describe(&self) -> Description<'_> {
        Description::Batches(&self.batches)
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, couriers: &mut dyn Dispatch) -> StepResult {
        run.progress.rollout.service(&self.service).is_forecast = true;
        for batch in self.batches {
            run.run_batch(batch, couriers)?;
        }
        Ok(())
    }
}
