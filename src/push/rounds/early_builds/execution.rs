//! Starts the early builds of a batch, and waits for them before their machines' own sends.
//!
//! The wait precedes the record of an attempt, so a machine stays certain for as long as it builds early.

use std::collections::{BTreeMap, BTreeSet};

use crate::delivery::{DeliveryEvent, Outcome, Progress, SendRequest};
use crate::push::PushError;
use crate::push::batch::EarlyBuilds;
use crate::push::batch::Send;
use crate::push::inputs::Inputs;
use crate::push::run::Run;
use crate::store::StoreError;
use crate::types::NodeName;

/// The early builds that wait for a machine of the running batch.
pub(in crate::push) struct PendingBuilds {
    after: NodeName,
    requests: Vec<SendRequest>,
    note: String,
}

impl PendingBuilds {
    /// A machine switches to a release only after its builds and migrations.
    pub fn is_due(&self, node: &NodeName, event: &DeliveryEvent) -> bool {
        let has_switched = match event {
            DeliveryEvent::Progress(Progress::Step { step, .. }) => step == "switch",
            other => matches!(other, DeliveryEvent::Settled(Outcome::Applied(_))),
        };
        has_switched && *node == self.after
    }

    pub fn start(self, inputs: &Inputs<'_>) {
        if inputs.remote.machines.can_stand_by() {
            inputs.remark(self.note);
            inputs.remote.machines.build_early(self.requests);
        }
    }
}

impl Run<'_> {
    pub fn prepare_early_builds(
        &mut self,
        planned: EarlyBuilds,
    ) -> Result<PendingBuilds, PushError> {
        let EarlyBuilds { after, mut sends } = planned;
        self.state.load_kept_contents(&mut sends)?;
        let mut names = BTreeSet::new();
        for send in &sends {
            for name in send.built_services() {
                self.progress
                    .rounds
                    .built_early
                    .insert((send.node().clone(), name.clone()));
                names.insert(name.as_str());
            }
        }
        let nodes = sends
            .iter()
            .map(|send| send.node().as_str())
            .collect::<Vec<_>>()
            .join(", ");
        let note = format!(
            "building {} early on {nodes}",
            names.into_iter().collect::<Vec<_>>().join(", ")
        );
        let requests = sends
            .into_iter()
            .map(|send| self.standby_request(send))
            .collect();
        Ok(PendingBuilds {
            after,
            requests,
            note,
        })
    }

    pub fn finish_early_builds(&mut self, sends: &[Send]) -> Result<(), StoreError> {
        if self.progress.rounds.built_early.is_empty() {
            return Ok(());
        }
        self.state.before_contact()?;
        let releases = sends
            .iter()
            .map(|send| (send.node().clone(), send.bundle.digest));
        self.inputs
            .remote
            .machines
            .finish_early_builds(&releases.collect::<BTreeMap<_, _>>());
        Ok(())
    }
}
