//! grid does not know the protocol of a custom provider, so it only connects to a new address. A failure is a warning.

use super::explanation::Explanation;
use super::subject::{BindingChange, Outcome};
use crate::delivery::Dispatch;
use crate::delivery::traffic::connections::{ConnectError, Destinations};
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
        && matches!(courier, Some(CourierKind::Ssh | CourierKind::Openssh))
        && inputs
            .mesh
            .endpoint(provider)
            .is_some_and(is_new_and_remote)
        && !inputs
            .extensions
            .service(consumer)
            .untested_providers
            .contains(provider)
}

pub(in crate::push) struct TestAddresses(Vec<(BindingId, Endpoint)>);

impl Planner<'_> {
    pub fn address_test(&self) -> Option<TestAddresses> {
        let due = self.progress.logins.custom.iter();
        let due = due.filter(|id| self.is_reachable(&id.node));
        let with_endpoint = |id: &BindingId| Some((id.clone(), self.mesh.endpoint(&id.provider)?));
        let bindings = Vec::from_iter(due.filter_map(with_endpoint));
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
        let (inputs, mut destinations) = (run.inputs, Destinations::new());
        for (id, endpoint) in &self.0 {
            let endpoints = destinations.entry(id.node.clone()).or_default();
            endpoints.insert((endpoint.host.clone(), endpoint.port));
        }
        let clients = Vec::from_iter(destinations.keys().filter_map(|node| inputs.target(node)));
        run.state.before_contact()?;
        let results = inputs
            .traffic_control(&run.state)
            .connect(&clients, &destinations);
        for (id, endpoint) in self.0 {
            let address = (endpoint.host.clone(), endpoint.port);
            let found = results
                .get(&id.node)
                .map(|result| result.as_ref().map(|errors| errors.get(&address)));
            let error = match found {
                Some(Err(cause)) => LoginErrorKind::Untested.with(cause),
                Some(Ok(Some(ConnectError::Blocked(cause)))) => LoginErrorKind::Blocked.with(cause),
                Some(Ok(Some(ConnectError::Unresolved))) => {
                    LoginErrorKind::Unresolved.with("the name does not resolve")
                }
                // The provider need not use TCP, so a refused connection passes too.
                _ => continue,
            };
            let outcome = Outcome {
                endpoint: Some(endpoint),
                is_in_clear: false,
                result: Err(error),
            };
            if let Some(found) = Explanation::of(inputs.mesh, &inputs.extensions, &id, &outcome) {
                inputs.note(found.note());
            }
        }
        Ok(())
    }
}
