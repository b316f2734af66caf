//! One round: mint, compose, send, and record what was acknowledged.
//!
//! Minted secrets and attempts are committed before anything is sent. A controller killed at any point therefore loses
//! no secret and knows which machines are uncertain.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use zeroize::Zeroizing;

use super::behind::{NodeEvaluation, evaluate};
use super::event::{Event, SendReason};
use super::report::Problem;
use super::run::{Run, awaited_by};
use super::versions::load_large_files;
use super::{Named, PushError};
use crate::compose::render::MAX_STORED_BYTES;
use crate::compose::rules::provider_handover::continuing_providers;
use crate::delivery::{DeliveryEvent, Dispatch, Outcome, SendRequest};
use crate::provision;
use crate::state::bundle::{Bundle, Content};
use crate::state::location::Location;
use crate::state::sent::Attempt;
use crate::store::{Change, StoreError};
use crate::types::{Digest, NodeName, Token};

/// Records the outcome of a send in the run `R`.
pub(super) type Recorder<R> = fn(&mut R, &NodeName, &SendRequest, Outcome);

impl Run<'_> {
    /// Mints and stores the generated secrets that have no value yet.
    pub(super) fn mint_secrets(&mut self) -> Result<(), PushError> {
        let minted = provision::secrets::mint_missing(
            self.mesh,
            &self.state.provisions.secrets,
            self.random,
        );
        if !minted.is_empty() {
            let changes = minted.clone().into_iter();
            self.commit(
                changes
                    .map(|(name, value)| Change::Secret(name, value))
                    .collect(),
            )?;
            self.state.edit().provisions.secrets.extend(minted);
        }
        Ok(())
    }

    /// Mints and stores the accounts needed by the targets and by the consumers of their services.
    pub(super) fn mint_for(&mut self, targets: &BTreeSet<NodeName>) -> Result<(), PushError> {
        let wanted = provision::wanted_by(self.mesh, &self.state.provisions, targets);
        if wanted.is_empty() {
            return Ok(());
        }
        let state = self.state.edit();
        provision::mint(&mut state.provisions, &wanted, state.era, self.random);
        let midnight = jiff::tz::Offset::UTC.to_timestamp(self.options.today.into());
        if let Some(now) = self.deploy.now.or(midnight.ok()) {
            state.provisions.date(&wanted, now);
        }
        let changes: Vec<Change> = wanted
            .iter()
            .filter_map(|id| {
                let minted = self.state.provisions.get(&id.provider, &id.consumer)?;
                Some(Change::Provision(id.clone(), minted.clone()))
            })
            .collect();
        self.commit_in_batches(changes)?;
        self.minted = self.minted.saturating_add(wanted.len());
        for id in wanted {
            let minted = self.state.provisions.get(&id.provider, &id.consumer);
            let Some(generation) = minted.map(|minted| minted.newest().generation.number) else {
                continue;
            };
            (self.emit)(Event::Minted {
                provider: id.provider,
                consumer: id.consumer,
                generation,
            });
        }
        // A new account can make a machine ready for its wave.
        Ok(self.update_schedule()?)
    }

    /// Composes all targets, and records an attempt for each that is behind.
    pub(super) fn compose(
        &mut self,
        targets: &BTreeSet<NodeName>,
    ) -> Result<Vec<SendRequest>, PushError> {
        let evaluations = self.evaluate_all(targets);
        for (_, evaluation) in &evaluations {
            if let Ok(composed) = &evaluation.composition {
                self.awaited.extend(awaited_by(&composed.outline.waits));
            }
        }
        let mut composed: Vec<(NodeName, Bundle)> = Vec::new();
        for (node, evaluation) in evaluations {
            let is_behind = evaluation.is_behind();
            match evaluation.composition {
                Err(error) => self.fail(&node, Problem::Uncomposable(Box::new(error))),
                Ok(composition) if !is_behind => {
                    if !composition.outline.waits.is_empty() {
                        let summons = self.send_reason(&node);
                        (self.emit)(Event::Waits {
                            node,
                            round: self.round,
                            summons,
                            waits: composition.outline.waits,
                        });
                    }
                }
                Ok(_) if !self.gate.admits(self.is_awaited(&node)) => {
                    self.skipped.insert(node);
                }
                Ok(composition) => {
                    let summons = self.send_reason(&node);
                    (self.emit)(Event::Sending {
                        node: node.clone(),
                        round: self.round,
                        summons,
                        reasons: evaluation.reasons,
                        waits: composition.outline.waits,
                        revoked: composition.outline.revoked,
                    });
                    composed.push((node, composition.bundle));
                }
            }
        }
        if composed.is_empty() {
            return Ok(Vec::new());
        }
        self.load_kept_contents(&mut composed)?;
        let mut requests = Vec::new();
        let mut changes = Vec::new();
        for (node, bundle) in composed {
            let token = self.draw_token();
            let request = self.request(&node, bundle, token)?;
            let machine = self.state.edit().fleet.entry(node.clone()).or_default();
            let redelivered = machine.begin(Attempt {
                token,
                manifest: Arc::clone(&request.bundle.manifest),
                at: Some(Location::of(&request.target.node)),
                is_refused: false,
            });
            self.redelivered.insert(node.clone(), redelivered);
            changes.push(Change::Machine(node, machine.clone()));
            requests.push(request);
        }
        // Contents come first, so that no stored attempt lacks its files.
        self.commit_in_batches(stored_contents(&requests).chain(changes))?;
        Ok(requests)
    }

    /// Evaluates `nodes`, including their bundles.
    pub(super) fn evaluate_all(
        &self,
        nodes: &BTreeSet<NodeName>,
    ) -> Vec<(NodeName, NodeEvaluation)> {
        if nodes.is_empty() {
            return Vec::new();
        }
        let world = self.world();
        let evaluate_all = |node: &NodeName| {
            let mut evaluation = evaluate(&self.composer, &world, node);
            if let Ok(composition) = &mut evaluation.composition
                && self.may_take_over(node)
            {
                composition.bundle.goes_on = continuing_providers(&world, node, true);
            }
            evaluation
        };
        nodes
            .iter()
            .map(|node| (node.clone(), evaluate_all(node)))
            .collect()
    }

    fn send_reason(&self, node: &NodeName) -> SendReason {
        match self.options.named {
            Named::Nodes(_) if self.is_named(node) => SendReason::Named,
            _ => SendReason::Flushed,
        }
    }

    pub(super) fn request(
        &self,
        node: &NodeName,
        bundle: Bundle,
        token: Token,
    ) -> Result<SendRequest, PushError> {
        let Some(target) = self.target(node) else {
            return Err(PushError::UnknownNode(node.clone()));
        };
        let awaited = self.is_awaited(node);
        let secrets = self.secrets([&**bundle.manifest]);
        let machine = self.state.fleet.get(node);
        let declared = Arc::clone(&target.node);
        Ok(SendRequest {
            target,
            bundle: Arc::new(bundle),
            token,
            replaces: machine
                .and_then(|machine| machine.token)
                .into_iter()
                .collect(),
            take_over: self.may_take_over(node),
            base: machine
                .and_then(|machine| machine.sent.as_ref())
                // A dry run does not settle, so the recorded release may be at a previous location.
                .filter(|sent| sent.at.is_at(&declared))
                .map(|sent| Arc::clone(&sent.manifest)),
            sender: self.options.sender.clone(),
            awaited,
            secrets,
        })
    }

    /// Loads the file contents of kept services from the store, in case a machine has lost them.
    pub(super) fn load_kept_contents(
        &mut self,
        composed: &mut [(NodeName, Bundle)],
    ) -> Result<(), PushError> {
        let is_kept = |content: &Content| matches!(content, Content::Kept);
        let kept: BTreeSet<Digest> = composed
            .iter()
            .flat_map(|(_, bundle)| &bundle.contents)
            .filter(|(_, content)| is_kept(content))
            .map(|(digest, _)| *digest)
            .collect();
        if kept.is_empty() {
            return Ok(());
        }
        let mut stored = self.store.contents(&kept)?;
        stored.extend(load_large_files(
            self.store,
            &self.state.deployments,
            &kept,
        )?);
        for (_, bundle) in composed {
            for (digest, content) in &mut bundle.contents {
                if let (true, Some(bytes)) = (is_kept(content), stored.get(digest)) {
                    *content = Content::Bytes(Arc::clone(bytes));
                }
            }
        }
        Ok(())
    }

    /// Sends in parallel. Acknowledgements that arrive together share one commit.
    pub(super) fn send(
        &mut self,
        requests: Vec<SendRequest>,
        couriers: &mut dyn Dispatch,
    ) -> Result<(), PushError> {
        self.dispatch(requests, couriers, Self::record)
    }

    /// Sends `requests` and passes each outcome to `observe`, then to `record`.
    pub(super) fn send_batch(
        &mut self,
        requests: Vec<SendRequest>,
        couriers: &mut dyn Dispatch,
        record: Recorder<Self>,
        observe: &dyn Fn(&NodeName, &mut Outcome),
    ) -> Result<(), PushError> {
        if requests.is_empty() {
            return Ok(());
        }
        self.store_push_number()?;
        let by_node: BTreeMap<NodeName, SendRequest> = requests
            .iter()
            .map(|request| (request.target.node.name.clone(), request.clone()))
            .collect();
        let mut store_error: Option<StoreError> = None;
        self.store.idle();
        couriers.send(requests, &mut |node, event| match event {
            DeliveryEvent::Progress(progress) => {
                let reports = self.load_reports.entry(node.clone()).or_default();
                reports.observe(&progress);
                (self.emit)(Event::Progress {
                    node: node.clone(),
                    progress,
                });
            }
            DeliveryEvent::Settled(mut outcome) => {
                observe(node, &mut outcome);
                let Some(request) = by_node.get(node) else {
                    return;
                };
                if store_error.is_none() {
                    self.record_with_loads(node, request, outcome, record);
                }
            }
            DeliveryEvent::Lull => {
                if store_error.is_none() {
                    store_error = self.record_all().err();
                    self.store.idle();
                }
                // Start no new sends after a store write fails.
                if store_error.is_some() {
                    self.gate.shut();
                }
            }
            DeliveryEvent::Answered(_) => {}
        });
        store_error.map_or_else(|| Ok(self.record_all()?), |error| Err(error.into()))
    }

    /// Records that the gate closed before the send to `node` started.
    pub(super) fn record_skipped(&mut self, node: &NodeName) {
        self.skipped.insert(node.clone());
        (self.emit)(Event::KeptBack { node: node.clone() });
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
