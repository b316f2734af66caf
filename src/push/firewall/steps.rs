//! The step that tests a firewall from its clients.

use crate::delivery::Dispatch;
use crate::delivery::traffic::firewall::FirewallTest;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};

pub(in crate::push) struct TestFirewall(pub FirewallTest);

impl Step for TestFirewall {
    fn key(&self) -> StepKey {
        StepKey::repeatable(&self.0.server.node.name)
    }

    fn describe(&self) -> Description<'_> {
        // Follows every send that changes the rules.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        Ok(run.health().test_firewall(&self.0)?)
    }
}
