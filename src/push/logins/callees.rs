//! A callee has no accounts, so a TCP connection from the caller's machine takes the place of a login.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use super::subject::{Outcome, Outcomes, held_on, is_testable};
use crate::compose::World;
use crate::delivery::traffic::Machines;
use crate::delivery::traffic::connections::{self, ConnectError, Destinations};
use crate::delivery::{Secrets, Target};
use crate::kinds::Endpoint;
use crate::login::LoginErrorKind;
use crate::mesh::Mesh;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::state::health::BindingId;
use crate::types::{Finding, FindingKind};

const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) type Calls = BTreeMap<BindingId, Endpoint>;

/// Connects to each endpoint from the machine of its ID.
pub(super) fn connect(machines: &dyn Machines, mesh: &Mesh, calls: Calls) -> Outcomes {
    if calls.is_empty() {
        return Outcomes::new();
    }
    let mut destinations = Destinations::new();
    for (id, endpoint) in &calls {
        let endpoints = destinations.entry(id.node.clone()).or_default();
        endpoints.insert((endpoint.host.clone(), endpoint.port));
    }
    let nodes = destinations.keys().filter_map(|node| mesh.nodes.get(node));
    let clients: Vec<_> = nodes.map(|node| Target::new(mesh, node)).collect();
    let results = connections::connect(machines, &Secrets::default(), &clients, &destinations);
    let outcome = |(id, endpoint): (BindingId, Endpoint)| {
        let result = match results.get(&id.node) {
            None => Err(LoginErrorKind::Untested.with("the machine gave no result")),
            Some(Err(cause)) => Err(LoginErrorKind::Untested.with(cause)),
            Some(Ok(errors)) => match errors.get(&(endpoint.host.clone(), endpoint.port)) {
                None => Ok(()),
                Some(ConnectError::Refused) => {
                    Err(LoginErrorKind::NoListener.with("connection refused"))
                }
                Some(ConnectError::Unresolved) => {
                    Err(LoginErrorKind::Unresolved.with("the name does not resolve"))
                }
                Some(ConnectError::Blocked(cause)) => Err(LoginErrorKind::Blocked.with(cause)),
            },
        };
        let outcome = Outcome {
            endpoint: Some(endpoint),
            is_in_clear: false,
            result,
        };
        (id, outcome)
    };
    calls.into_iter().map(outcome).collect()
}

/// With `wait = false`, a caller may run before any machine has its callee.
pub(super) fn undeployed_warning(world: &World<'_>, id: &BindingId) -> Option<Finding> {
    let is_deployed = world
        .uses
        .holders(&id.provider)
        .any(|node| world.machine(node).holds(&id.provider).is_some());
    (world.mesh.is_callee(&id.provider) && !is_deployed).then(|| {
        let text = format!(
            "cannot connect to {}, which is not deployed yet",
            id.provider
        );
        FindingKind::Login
            .warning(text)
            .on(&id.node)
            .of(&id.consumer)
    })
}

impl Planner<'_> {
    /// The bindings to callees of the services that this push has applied.
    pub(super) fn changed_callers(&self, world: &World<'_>) -> BTreeSet<BindingId> {
        let held = self
            .progress
            .sent
            .iter()
            .flat_map(|node| held_on(world, node));
        let due = held.filter(|id| {
            self.mesh.is_callee(&id.provider)
                && self.progress.changed.contains(&id.consumer)
                && is_testable(self.mesh, id)
        });
        due.collect()
    }
}

impl Run<'_> {
    /// Repeats the failed connections, since a callee without `check` may still be starting. A push waits for each
    /// callee for its `limits.check` in all.
    pub(super) fn await_callees(&mut self, outcomes: &mut Outcomes) {
        let inputs = self.inputs;
        let (mesh, machines) = (inputs.mesh, &*inputs.remote.machines);
        let waits = &mut self.progress.logins.callee_waits;
        while !inputs.gate.is_shut() {
            let retries = outcomes.iter().filter_map(|(id, outcome)| {
                let callee = mesh.services.get(&id.provider)?;
                let waited = waits.get(&id.provider).copied().unwrap_or_default();
                let is_due = callee.traits().is_callee
                    && outcome.result.as_ref().err()?.kind.is_of_connection()
                    && waited < callee.limits.check;
                is_due.then_some((id.clone(), outcome.endpoint.clone()?))
            });
            let retries: Calls = retries.collect();
            if retries.is_empty() {
                return;
            }
            let callees: BTreeSet<_> = retries.keys().map(|id| id.provider.clone()).collect();
            machines.sleep(RETRY_PAUSE);
            let start = Instant::now();
            for (id, outcome) in connect(machines, mesh, retries) {
                // A lost session must not hide the earlier failure.
                if !outcome.has_failed_with(LoginErrorKind::Untested) {
                    outcomes.insert(id, outcome);
                }
            }
            for callee in callees {
                *waits.entry(callee).or_default() += RETRY_PAUSE + start.elapsed();
            }
        }
    }
}
