//! The dry run of a take-over. An outdated store takes its machines for current, so they must be asked.

use std::collections::BTreeSet;

use crate::delivery::{
    Answer, DeliveryEvent, Dispatch, ProbeResult, QueryMode, QueryRequest, RemoteState, SendRequest,
};
use crate::mesh::{Mesh, SecretSource};
use crate::ops::text::short_list;
use crate::push::{DryRunDispatch, adoptable_secrets};
use crate::state::sent::{Fleet, Machine};
use crate::store::State;
use crate::types::{Finding, FindingKind, NodeName};

/// Simulates sends, and answers queries from a read-only inspection of each machine.
pub(crate) struct TakeOverPreview<'a> {
    couriers: &'a mut dyn Dispatch,
    fleet: &'a Fleet,
    /// The machines whose release this store never sent.
    foreign: BTreeSet<NodeName>,
    /// The machines that could not be inspected.
    unreached: BTreeSet<NodeName>,
}

impl<'a> TakeOverPreview<'a> {
    pub fn new(couriers: &'a mut dyn Dispatch, fleet: &'a Fleet) -> Self {
        Self {
            couriers,
            fleet,
            foreign: BTreeSet::new(),
            unreached: BTreeSet::new(),
        }
    }

    /// Names the releases and secrets that the take-over would replace. Each warning has the first of its machines.
    pub fn losses(&self, mesh: &Mesh, state: &State) -> Vec<Finding> {
        let mut warnings = Vec::new();
        let mut warn = |node: Option<&NodeName>, message: String| {
            warnings.extend(node.map(|node| FindingKind::Data.warning(message).on(node)));
        };
        let (foreign, unreached) = (&self.foreign, &self.unreached);
        warn(
            foreign.first(),
            format!(
                "the take-over replaces a release that this store never sent on {}",
                short_list(foreign)
            ),
        );
        warn(
            unreached.first(),
            format!(
                "failed to inspect {}, so the take-over may send more than is shown; `grid status --probe` gives the cause",
                short_list(unreached)
            ),
        );
        let adopted = adoptable_secrets(mesh, state);
        for (secret, source) in &mesh.secrets {
            let (kind, changed) = match source {
                SecretSource::Generated(_) => ("generated", "created or rotated"),
                SecretSource::Stored => ("stored", "set"),
                _ => continue,
            };
            let exception = if adopted.contains(secret) {
                ", unless a machine has it in the same variable of the same service"
            } else {
                ""
            };
            warn(
                foreign.first().or(unreached.first()),
                format!(
                    "the {kind} secret {secret} would get this store's value{exception}; if it was {changed} \
                     elsewhere, that value is lost, so copy it from a machine first"
                ),
            );
        }
        warnings
    }
}

/// An inspection returns no manifest, so an unknown release counts as none, which shows the most that could be sent.
fn remote_state(known: Option<&Machine>, seen: &ProbeResult) -> RemoteState {
    let mut releases = known.into_iter().flat_map(Machine::releases);
    let current = releases.find(|release| Some(release.digest()) == seen.current);
    RemoteState {
        token: seen.token,
        manifest: current.cloned(),
        ..RemoteState::default()
    }
}

impl Dispatch for TakeOverPreview<'_> {
    fn send(&mut self, requests: Vec<SendRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        DryRunDispatch.send(requests, hear);
    }

    fn ask(
        &mut self,
        mut queries: Vec<QueryRequest>,
        hear: &mut dyn FnMut(&NodeName, DeliveryEvent),
    ) {
        for query in &mut queries {
            query.manner = QueryMode::Look(None);
        }
        self.couriers.ask(queries, &mut |node, event| {
            let DeliveryEvent::Answered(answer) = event else {
                return;
            };
            let answer = match answer {
                Answer::Seen(seen) => {
                    let known = self.fleet.get(node);
                    let is_composed =
                        |release| known.is_some_and(|known| known.is_composed(&release));
                    if seen.current.is_some_and(|release| !is_composed(release)) {
                        self.foreign.insert(node.clone());
                    }
                    Answer::Holds(remote_state(known, &seen))
                }
                _ => {
                    self.unreached.insert(node.clone());
                    Answer::KeptBack
                }
            };
            hear(node, DeliveryEvent::Answered(answer));
        });
    }
}
