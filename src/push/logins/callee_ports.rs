//! Asks a callee's machines for its ports, so that the hint for a failed connection can name them.

use std::collections::{BTreeMap, BTreeSet};

use super::explanation::{Explanation, Tester};
use super::subject::Outcomes;
use crate::delivery::Target;
use crate::delivery::traffic::Machines;
use crate::delivery::traffic::listeners::{Exposure, Listener, list_ports};
use crate::kinds::Endpoint;
use crate::login::LoginErrorKind;
use crate::mesh::{Mesh, Service};
use crate::push::run::Run;
use crate::state::health::BindingId;
use crate::types::text::short_list;
use crate::types::{NodeName, is_loopback};

pub(super) type Explanations = BTreeMap<BindingId, Explanation>;

/// Explains the failures among `outcomes`.
pub(super) fn explain(
    machines: &dyn Machines,
    mesh: &Mesh,
    outcomes: &Outcomes,
    tester: Tester,
    may_contact: impl Fn(&NodeName) -> bool,
) -> Explanations {
    let mut explanations: Explanations = outcomes
        .iter()
        .filter_map(|(id, outcome)| Some((id.clone(), Explanation::of(mesh, id, outcome, tester)?)))
        .collect();
    let calls: Vec<_> = explanations
        .iter_mut()
        .filter_map(|(id, found)| {
            let callee = mesh.services.get(&id.provider)?;
            let endpoint = outcomes.get(id)?.endpoint.as_ref()?;
            let is_cut_off = matches!(
                found.kind,
                LoginErrorKind::NoListener | LoginErrorKind::Blocked
            );
            // Any other `host` may forward the calls to another port.
            let mut machines = callee.nodes.iter().filter_map(|node| mesh.nodes.get(node));
            let is_direct =
                is_loopback(&endpoint.host) || machines.any(|node| node.host() == endpoint.host);
            (is_cut_off && is_direct && callee.traits().is_callee)
                .then_some((callee, endpoint, found))
        })
        .collect();
    let nodes: BTreeSet<_> = calls
        .iter()
        .flat_map(|(callee, ..)| &callee.nodes)
        .collect();
    let nodes = nodes.into_iter().filter(|node| may_contact(node));
    let targets: Vec<_> = nodes
        .filter_map(|node| Some(Target::new(mesh, mesh.nodes.get(node)?)))
        .collect();
    if targets.is_empty() {
        return explanations;
    }
    let ports = list_ports(machines, &targets);
    for (callee, endpoint, found) in calls {
        let answers = callee.nodes.iter().filter_map(|node| ports.get(node));
        let listeners = answers.flatten().flat_map(|ports| &ports.listeners);
        let own: Vec<_> = listeners
            .filter(|listener| listener.belongs_to(mesh, callee))
            .collect();
        if let Some(remedy) = remedy(callee, endpoint, &own) {
            found.finding.remedy = Some(remedy);
        }
    }
    explanations
}

/// `None` if the callee has no listener or the right one, since the cause is then elsewhere.
fn remedy(callee: &Service, endpoint: &Endpoint, listeners: &[&Listener]) -> Option<String> {
    let is_right = |listener: &&Listener| {
        listener.port == endpoint.port
            && (listener.exposure != Exposure::Loopback || is_loopback(&endpoint.host))
    };
    if listeners.is_empty() || listeners.iter().any(is_right) {
        return None;
    }
    let ports = listeners
        .iter()
        .map(|listener| (listener.port, listener.exposure == Exposure::Loopback));
    let ports = ports
        .collect::<BTreeSet<_>>()
        .into_iter()
        .map(|(port, is_local)| {
            if is_local {
                format!("port {port} of the loopback address")
            } else {
                format!("port {port}")
            }
        });
    Some(format!(
        "{} listens on {}, so correct its `provides`, or make it listen on {}",
        callee.name,
        short_list(ports),
        endpoint.authority()
    ))
}

impl Run<'_> {
    pub(super) fn explain(&self, outcomes: &Outcomes) -> Explanations {
        let inputs = self.inputs;
        // A hint does not justify a login to a further machine, which may be silent or ask the operator.
        explain(
            &*inputs.remote.machines,
            inputs.mesh,
            outcomes,
            Tester::Push,
            |node| self.planner().is_reachable(node) && self.logs_in_to(node),
        )
    }

    /// Whether the push has logged in to `node`, or is going to.
    fn logs_in_to(&self, node: &NodeName) -> bool {
        let progress = &self.progress;
        if progress.sent.contains(node) {
            return true;
        }
        match progress.failed.get(node) {
            Some(problem) => !problem.is_on_controller(),
            None => progress.contacted.contains(node) || self.inputs.options.names(node),
        }
    }
}
