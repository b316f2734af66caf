//! The step that mints accounts.

use crate::delivery::Dispatch;
use crate::provision::ProvisionId;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};

pub(in crate::push) struct Mint(pub Vec<ProvisionId>);

impl Step for Mint {
    fn key(&self) -> StepKey {
        StepKey::repeatable(())
    }

    fn describe(&self) -> Description<'_> {
        // The plan lists the accounts from the events.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        run.minter().mint_accounts(self.0)
    }
}
