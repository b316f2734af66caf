//! One round: mint, compose, send, and record what was acknowledged.
//!
//! Minted secrets and attempts are committed before anything is sent. A controller killed at any point therefore loses
//! no secret and knows which machines are uncertain.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use zeroize::Zeroizing;

use super::behind::{Standing, standing};
use super::event::{Event, Summons};
use super::report::Problem;
use super::run::{Run, awaited_by};
use super::{Named, PushError};
use crate::compose::bundle::{Bundle, Content};
use crate::compose::goes_on::goes_on;
use crate::compose::location::Location;
use crate::compose::render::STORED_AT_MOST;
use crate::compose::sent::Attempt;
use crate::delivery::{Dispatch, Heard, Outcome, Parcel};
use crate::provision;
use crate::store::{Change, StoreError};
use crate::words::{Digest, NodeName, Token};

impl Run<'_> {
    /// Mints and stores the accounts needed by the targets and by the consumers of their services.
    pub(super) fn mint_for(&mut self, targets: &BTreeSet<NodeName>) -> Result<(), PushError> {
        let wanted = provision::wanted_by(self.mesh, &self.state.provisions, targets);
        if wanted.is_empty() {
            return Ok(());
        }
        let state = self.state.edit();
        provision::mint(&mut state.provisions, &wanted, state.era, self.chance);
        let changes: Vec<Change> = wanted
            .iter()
            .filter_map(|id| {
                let minted = self.state.provisions.get(&id.provider, &id.consumer)?;
                Some(Change::Provision(id.clone(), minted.clone()))
            })
            .collect();
        self.commit(changes)?;
        self.minted = self.minted.saturating_add(wanted.len());
        for id in wanted {
            let minted = self.state.provisions.get(&id.provider, &id.consumer);
            let Some(generation) = minted.map(|minted| minted.newest().generation.number) else {
                continue;
            };
            (self.hear)(Event::Minted {
                provider: id.provider,
                consumer: id.consumer,
                generation,
            });
        }
        Ok(())
    }

    /// Composes all targets, and records an attempt for each that is behind.
    pub(super) fn compose(
        &mut self,
        targets: &BTreeSet<NodeName>,
    ) -> Result<Vec<Parcel>, PushError> {
        let standings = self.stand(targets);
        for (_, standing) in &standings {
            if let Ok(composed) = &standing.composition {
                self.awaited.extend(awaited_by(&composed.outline.waits));
            }
        }
        let mut composed: Vec<(NodeName, Bundle)> = Vec::new();
        for (node, standing) in standings {
            let is_behind = standing.is_behind();
            match standing.composition {
                Err(error) => self.fail(&node, Problem::Uncomposable(Box::new(error))),
                Ok(composition) if !is_behind => {
                    if !composition.outline.waits.is_empty() {
                        let summons = self.summons(&node);
                        (self.hear)(Event::Waits {
                            node,
                            round: self.round,
                            summons,
                            waits: composition.outline.waits,
                        });
                    }
                }
                Ok(_) if !self.gate.admits(self.is_awaited(&node)) => {
                    self.kept_back.insert(node);
                }
                Ok(composition) => {
                    let summons = self.summons(&node);
                    (self.hear)(Event::Sending {
                        node: node.clone(),
                        round: self.round,
                        summons,
                        reasons: standing.reasons,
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
        self.fill_in(&mut composed)?;
        let mut parcels = Vec::new();
        let mut changes = Vec::new();
        for (node, bundle) in composed {
            let token = self.draw_token();
            let parcel = self.parcel(&node, bundle, token)?;
            let machine = self.state.edit().fleet.entry(node.clone()).or_default();
            let again = machine.begin(Attempt {
                token,
                manifest: Arc::clone(&parcel.bundle.manifest),
                at: Some(Location::of(&parcel.target.node)),
                is_refused: false,
            });
            self.said_gone.insert(node.clone(), again);
            changes.push(Change::Machine(node, machine.clone()));
            changes.extend(stored_contents(&parcel.bundle));
            parcels.push(parcel);
        }
        self.commit(changes)?;
        Ok(parcels)
    }

    /// Evaluates `nodes`, including their bundles.
    pub(super) fn stand(&self, nodes: &BTreeSet<NodeName>) -> Vec<(NodeName, Standing)> {
        let world = self.world();
        let stand = |node: &NodeName| {
            let mut standing = standing(&self.composer, &world, node);
            if let Ok(composition) = &mut standing.composition
                && self.may_take_over(node)
            {
                composition.bundle.goes_on = goes_on(&world, node, true);
            }
            standing
        };
        nodes
            .iter()
            .map(|node| (node.clone(), stand(node)))
            .collect()
    }

    fn summons(&self, node: &NodeName) -> Summons {
        match self.orders.named {
            Named::Nodes(_) if self.is_named(node) => Summons::Named,
            _ => Summons::Flushed,
        }
    }

    pub(super) fn parcel(
        &self,
        node: &NodeName,
        bundle: Bundle,
        token: Token,
    ) -> Result<Parcel, PushError> {
        let Some(target) = self.target(node) else {
            return Err(PushError::UnknownNode(node.clone()));
        };
        let awaited = self.is_awaited(node);
        let secrets = self.secrets([&**bundle.manifest]);
        let machine = self.state.fleet.get(node);
        let declared = Arc::clone(&target.node);
        Ok(Parcel {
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
            sender: self.orders.sender.clone(),
            awaited,
            secrets,
        })
    }

    /// Loads the file contents of kept services from the store, in case a machine has lost them.
    pub(super) fn fill_in(&mut self, composed: &mut [(NodeName, Bundle)]) -> Result<(), PushError> {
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
        let stored = self.store.contents(&kept)?;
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
        parcels: Vec<Parcel>,
        couriers: &mut dyn Dispatch,
    ) -> Result<(), PushError> {
        self.dispatch(parcels, couriers, Self::record)
    }

    /// Sends `requests` and passes each outcome to `record`.
    pub(super) fn dispatch(
        &mut self,
        parcels: Vec<Parcel>,
        couriers: &mut dyn Dispatch,
        record: fn(&mut Self, &NodeName, &Parcel, Outcome),
    ) -> Result<(), PushError> {
        if parcels.is_empty() {
            return Ok(());
        }
        self.number()?;
        let by_node: BTreeMap<NodeName, Parcel> = parcels
            .iter()
            .map(|parcel| (parcel.target.node.name.clone(), parcel.clone()))
            .collect();
        let mut broken: Option<StoreError> = None;
        couriers.send(parcels, &mut |node, heard| match heard {
            Heard::Progress(progress) => (self.hear)(Event::Progress {
                node: node.clone(),
                progress,
            }),
            Heard::Settled(outcome) => {
                let Some(parcel) = by_node.get(node) else {
                    return;
                };
                if broken.is_none() {
                    record(self, node, parcel, outcome);
                }
            }
            Heard::Lull => {
                if broken.is_none() {
                    broken = self.record_all().err();
                }
                // Start no new sends after a store write fails.
                if broken.is_some() {
                    self.gate.shut();
                }
            }
            Heard::Answered(_) => {}
        });
        broken.map_or_else(|| Ok(self.record_all()?), |error| Err(error.into()))
    }

    /// Records that the gate closed before the send to `node` started.
    pub(super) fn keep_back(&mut self, node: &NodeName) {
        self.kept_back.insert(node.clone());
        (self.hear)(Event::KeptBack { node: node.clone() });
    }
}

/// The contents of a bundle that the store keeps.
fn stored_contents(bundle: &Bundle) -> impl Iterator<Item = Change> + '_ {
    bundle
        .contents
        .iter()
        .filter_map(|(digest, content)| match content {
            Content::Bytes(bytes) if fits(bytes) => {
                Some(Change::Content(*digest, Arc::clone(bytes)))
            }
            _ => None,
        })
}

fn fits(bytes: &Zeroizing<Vec<u8>>) -> bool {
    u64::try_from(bytes.len()).is_ok_and(|size| size <= STORED_AT_MOST)
}
