//! grid does not know the protocol of a custom provider with accounts, so it only connects to a new address.
//! A failure is a warning.

use super::callees::{Calls, connect};
use super::explanation::{Explanation, Tester};
use super::subject::BindingChange;
use crate::delivery::Dispatch;
use crate::kinds::{Endpoint, Wants};
use crate::login::LoginErrorKind;
use crate::mesh::CourierKind;
use crate::push::inputs::Inputs;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::state::health::BindingId;
use crate::types::is_loopback;

pub(super) fn is_due(inputs: &Inputs<'_>, change: &BindingChange<'_>) -> bool {
    let BindingId {
        node,
        consumer,
        provider,
    } = &change.id;
    let wants = change.new.bindings.get(provider).map(|bound| &bound.wants);
    let courier = inputs.mesh.nodes.get(node).map(|node| node.courier);
    let is_new_and_remote = |endpoint: Endpoint| {
        !is_loopback(&endpoint.host)
            && change
                .old
                .is_none_or(|old| !old.is_told(consumer, provider, &endpoint))
    };
    matches!(wants, Some(Wants::Custom(_)))
        && !inputs.mesh.is_callee(provider)
        && matches!(courier, Some(CourierKind::Ssh | CourierKind::Openssh))
        && inputs
            .mesh
            .endpoint(provider)
            .is_some_and(is_new_and_remote)
        && !inputs.mesh.skips_login_test(consumer, provider)
}

pub(in crate::push) struct TestAddresses(Calls);

impl Planner<'_> {
    pub fn test_callee_addresses(&self) -> Option<TestAddresses> {
        let due = self.progress.logins.custom.iter();
        let due = due.filter(|id| self.is_reachable(&id.node));
        let with_endpoint = |id: &BindingId| Some((id.clone(), self.mesh.endpoint(&id.provider)?));
        let bindings: Calls = due.filter_map(with_endpoint).collect();
        (!bindings.is_empty() && !self.gate.is_shut()).then_some(TestAddresses(bindings))
    }
}

impl Step for TestAddresses {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        // Follows every send with such a binding, and cannot fail the push.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let inputs = run.inputs;
        run.state.before_contact()?;
        let mut outcomes = connect(&*inputs.remote.machines, inputs.mesh, self.0);
        // The provider need not use TCP, so a refused connection passes too.
        outcomes.retain(|_, outcome| !outcome.has_failed_with(LoginErrorKind::NoListener));
        for (id, outcome) in outcomes {
            if let Some(found) = Explanation::of(inputs.mesh, &id, &outcome, Tester::Push) {
                inputs.note(found.note());
            }
        }
        Ok(())
    }
}
