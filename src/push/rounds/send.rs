//! Sends one batch, and records what was acknowledged.
//!
//! Attempts are committed before anything is sent, so a killed controller knows which machines are uncertain.

use std::collections::BTreeMap;
use std::sync::Arc;

use zeroize::Zeroizing;

use super::early_builds::execution::PendingBuilds;
use crate::compose::render::MAX_STORED_BYTES;
use crate::delivery::{DeliveryEvent, Dispatch, Progress, SendRequest, Target};
use crate::push::Named;
use crate::push::PushError;
use crate::push::batch::{Batch, Omission, Send};
use crate::push::failures::Failures;
use crate::push::images::execution::deliver_images;
use crate::push::report::event::{Event, SendReason};
use crate::push::rollout::migrations::observe_migration;
use crate::push::run::Run;
use crate::push::traffic::{BatchHook, batch_hook};
use crate::push::versions::announce_versions;
use crate::state::bundle::Content;
use crate::state::location::Location;
use crate::state::sent::Attempt;
use crate::store::{Change, StoreError};
use crate::types::NodeName;

impl Run<'_> {
    /// Has four phases: take out the machines that get no send, note the tests that the sends make due, store the
    /// attempts, and send. The first three change no running service, so the push may end anywhere in them.
    pub fn run_batch(
        &mut self,
        mut batch: Batch,
        couriers: &mut dyn Dispatch,
    ) -> Result<(), PushError> {
        self.progress.round.begin_batch(&batch);
        let mut failures = self.report_omissions(batch.round, batch.omitted);
        // Images go first, because a machine that lacks one must get neither an attempt nor a test.
        failures.extend(deliver_images(
            self.inputs,
            &mut self.state,
            &mut batch.sends,
        )?);
        if batch.is_verification {
            self.progress
                .contacted
                .extend(failures.iter().map(|(node, _)| node.clone()));
        }
        for (node, problem) in failures {
            self.fail_send(&node, problem);
        }
        if batch.sends.is_empty() {
            return Ok(());
        }

        // A send takes the directory of its early build, so that build must have ended.
        self.finish_early_builds(&batch.sends)?;
        let early = batch
            .early_builds
            .map(|planned| self.prepare_early_builds(planned))
            .transpose()?;
        self.note_consequences(&batch.sends);
        self.health().add_home_page_tests(&mut batch.sends)?;

        self.state.load_kept_contents(&mut batch.sends)?;
        let hook = batch_hook(self.inputs, &self.state, &self.assets, &mut batch.sends);
        let mut withheld = self.former_secrets_in_sends(&batch.sends);
        let mut notes = Vec::new().into_iter();
        if !batch.is_verification {
            notes = self.note_releases(&batch.sends).into_iter();
        }
        let (mut requests, mut attempts) = (Vec::new(), Vec::new());
        for send in batch.sends {
            let node = send.node().clone();
            let held = self
                .state
                .fleet
                .get(&node)
                .and_then(|machine| machine.token);
            let secrets = self.inputs.secrets(&self.state, [&**send.bundle.manifest]);
            let request = SendRequest {
                secrets: secrets.with_unknown(withheld.remove(&node).unwrap_or_default()),
                // A verification repeats the machine's token.
                token: held
                    .filter(|_| batch.is_verification)
                    .unwrap_or_else(|| self.draw_token()),
                replaces: held.into_iter().collect(),
                take_over: self.inputs.options.takes_over(&node),
                sender: self.inputs.options.sender.clone(),
                awaited: send.is_awaited,
                may_repair: matches!(&self.inputs.options.named, Named::Nodes(named) if named.contains(&node)),
                target: send.target,
                bundle: Arc::new(send.bundle),
                base: send.base,
            };
            if batch.is_verification {
                self.count_verification(&request);
            } else {
                let (round, summons) = (batch.round, self.send_reason(&node));
                let machine = self.state.edit().fleet.entry(node.clone()).or_default();
                self.redelivered
                    .insert(node.clone(), machine.begin(attempt_of(&request)));
                (machine.notes).extend(notes.next().map(|notes| (request.bundle.digest, notes)));
                machine.prune_notes();
                attempts.push(Change::Machine(node.clone(), machine.clone()));
                (self.emit)(Event::Sending {
                    node,
                    round,
                    summons,
                    reasons: send.reasons,
                    waits: send.waits,
                    revoked: send.revoked,
                });
            }
            requests.push(request);
        }
        if !batch.is_verification {
            let mut catalog = Vec::new();
            if self.progress.sent.is_empty() && !self.inputs.remote.machines.is_dry_run() {
                catalog = announce_versions(self.inputs, &mut self.state)?;
            }
            // Contents come first, so that no stored attempt lacks its files.
            let contents = catalog.into_iter().chain(stored_contents(&requests));
            self.state.commit_in_batches(contents.chain(attempts))?;
        }

        let Some(hook) = hook else {
            return self.deliver(&requests, couriers, None, early, batch.upcoming);
        };
        // The drains are stored before the sends, and closed even after an error, so that none is forgotten.
        let earlier = self.state.deployments.drains.clone();
        self.drains().open_drains(&hook)?;
        let sent = self.deliver(&requests, couriers, Some(&hook), early, batch.upcoming);
        let closed = self.drains().close_drains(&requests, &hook, &earlier);
        sent.and(closed.map_err(PushError::from))
    }

    /// Announces the machines that wait, and returns those that fail.
    fn report_omissions(&mut self, round: usize, omitted: Vec<(NodeName, Omission)>) -> Failures {
        let mut failures = Failures::new();
        for (node, omission) in omitted {
            match omission {
                Omission::Fails(problem) => failures.push((node, problem)),
                Omission::Skipped => _ = self.progress.skipped.insert(node),
                Omission::Waits(waits) => {
                    let summons = self.send_reason(&node);
                    (self.emit)(Event::Waits {
                        node,
                        round,
                        summons,
                        waits,
                    });
                }
            }
        }
        failures
    }

    /// Precedes the sends, so that the next push has these records if this one is killed.
    fn note_consequences(&mut self, sends: &[Send]) {
        self.health().expect_tests(sends);
        self.expect_logins(sends);
        self.expect_runs(sends);
        self.health().expect_firewall_tests(sends);
    }

    fn send_reason(&self, node: &NodeName) -> SendReason {
        if self.inputs.options.names(node) {
            SendReason::Named
        } else {
            SendReason::Flushed
        }
    }

    /// Sends in parallel. Acknowledgements that arrive together share one commit.
    fn deliver(
        &mut self,
        requests: &[SendRequest],
        couriers: &mut dyn Dispatch,
        hook: Option<&Arc<BatchHook>>,
        mut early: Option<PendingBuilds>,
        upcoming: Vec<Target>,
    ) -> Result<(), PushError> {
        self.state.store_push_number()?;
        let by_node: BTreeMap<&NodeName, &SendRequest> = requests
            .iter()
            .map(|request| (&request.target.node.name, request))
            .collect();
        let record = if self.progress.round.is_verifying() {
            Self::record_verification
        } else {
            Self::record_outcome
        };
        let (machines, pause) = (
            Arc::clone(&self.inputs.remote.machines),
            hook.map(|hook| Arc::clone(hook) as _),
        );
        let mut store_error: Option<StoreError> = None;
        self.state.store.idle();
        let inputs = self.inputs;
        let mut on_event = |node: &NodeName, event| match event {
            DeliveryEvent::Progress(progress) => {
                self.progress.accounts.observe(node, &progress);
                let warnings = &mut self.progress.accounts.read_back_warnings;
                warnings.observe(node, &progress);
                if let Some(request) = by_node.get(node) {
                    observe_migration(inputs, &mut self.state, request, &progress);
                }
                self.progress.data.observe(node, &progress);
                self.progress.isolation.observe(node, &progress);
                (self.emit)(Event::Progress {
                    node: node.clone(),
                    progress,
                });
            }
            DeliveryEvent::Settled(mut outcome) => {
                if let Some(hook) = hook {
                    hook.observe(node, &mut outcome);
                }
                let Some(request) = by_node.get(node) else {
                    return;
                };
                self.progress.data.record_outcome(request, &outcome);
                let warnings = &mut self.progress.accounts.read_back_warnings;
                let warnings = warnings.take(node, &outcome);
                if store_error.is_none() {
                    self.record_with_loads(node, request, outcome, record);
                }
                warnings
                    .into_iter()
                    .for_each(|warning| inputs.note_once(warning));
            }
            DeliveryEvent::Lull => {
                if store_error.is_none() {
                    store_error = self.state.record_all().err();
                    self.state.store.idle();
                }
                // Start no new sends after a store write fails.
                if store_error.is_some() {
                    self.inputs.gate.shut();
                }
            }
            DeliveryEvent::Answered(_) => {}
        };
        let mut upcoming = Some(upcoming);
        let dispatched: Vec<_> = requests.iter().map(SendRequest::for_dispatch).collect();
        machines.send(couriers, dispatched, pause, &mut |node, event| {
            if let Some(due) = early.take_if(|early| early.is_due(node, &event)) {
                due.start(inputs);
            }
            // A batch that reaches no machine leads to no further send.
            let has_begun = matches!(event, DeliveryEvent::Progress(Progress::Step { .. }));
            if let Some(targets) = upcoming.take_if(|_| has_begun) {
                machines.open_sessions(targets);
            }
            on_event(node, event);
        });
        store_error.map_or_else(|| Ok(self.state.record_all()?), |error| Err(error.into()))
    }

    /// Records that the gate closed before the send to `node` started.
    pub fn record_skipped(&mut self, node: &NodeName) {
        self.progress.skipped.insert(node.clone());
        (self.emit)(Event::KeptBack { node: node.clone() });
    }
}

pub(in crate::push) fn attempt_of(request: &SendRequest) -> Attempt {
    Attempt {
        token: request.token,
        manifest: Arc::clone(&request.bundle.manifest),
        at: Some(Location::of(&request.target.node)),
        is_refused: false,
    }
}

/// The distinct contents that the store keeps, in the order of its keys.
fn stored_contents(requests: &[SendRequest]) -> impl Iterator<Item = Change> + '_ {
    let contents = requests.iter().flat_map(|request| &request.bundle.contents);
    let stored: BTreeMap<_, _> = contents
        .filter_map(|(digest, content)| match content {
            Content::Bytes(bytes) if fits(bytes) => Some((digest, bytes)),
            _ => None,
        })
        .collect();
    stored
        .into_iter()
        .map(|(digest, bytes)| Change::Content(*digest, Arc::clone(bytes)))
}

fn fits(bytes: &Zeroizing<Vec<u8>>) -> bool {
    u64::try_from(bytes.len()).is_ok_and(|size| size <= MAX_STORED_BYTES)
}
