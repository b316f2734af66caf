//! Settling: queries each uncertain machine and records its answer as the acknowledged state.
//!
//! Takeover targets are queried too, because consumers must not rely on grant lists that another store loaded.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use super::aliases::find_aliases;
use crate::compose::is_uncertain;
use crate::data::stamps::Disks;
use crate::delivery::{
    Answer, DeliveryEvent, Dispatch, Progress, QueryMode, QueryRequest, RemoteState, Secrets,
};
use crate::mesh::Node;
use crate::push::accounts::recovery::{RecordedLists, RecoveryNote, recover};
use crate::push::data::snapshots::record_snapshot;
use crate::push::failures::Problem;
use crate::push::failures::fence_owner::{FenceOwner, fence_owner};
use crate::push::report::event::Event;
use crate::push::run::Run;
use crate::push::{Named, PushError};
use crate::state::health::FailedChecks;
use crate::state::location::Location;
use crate::state::sent::{Fleet, FormerLocation, Machine, Sent};
use crate::store::{Change, StoreError};
use crate::types::{Digest, FindingKind, NodeName};

impl Run<'_> {
    /// Queries uncertain machines and takeover targets, except those on hold. A failed query fails the machine.
    pub fn settle(&mut self, couriers: &mut dyn Dispatch) -> Result<(), PushError> {
        let taken_over = self.take_over_targets();
        let recorded = if self.inputs.options.take_over {
            RecordedLists::of(&self.state.fleet)
        } else {
            RecordedLists::default()
        };
        let mut notes = BTreeSet::new();
        let known = self.state.fleet.keys();
        let queried: BTreeSet<NodeName> = known
            .filter(|node| is_uncertain(self.inputs.mesh, &self.state.fleet, node))
            .chain(&taken_over)
            .filter(|node| !self.inputs.is_on_hold(node) && self.inputs.is_in_scope(node))
            .cloned()
            .collect();
        let mut withheld = self.former_secrets_in_attempts(&queried);
        let queries: Vec<QueryRequest> = queried
            .iter()
            .filter_map(|node| self.inputs.target(node))
            .map(|target| QueryRequest {
                secrets: self
                    .secrets_of(&target.node.name)
                    .with_unknown(withheld.remove(&target.node.name).unwrap_or_default()),
                target,
                manner: QueryMode::Settle,
            })
            .collect();
        if queries.is_empty() {
            return Ok(());
        }
        self.state.store_push_number()?;
        for query in &queries {
            (self.emit)(Event::Asking {
                node: query.target.node.name.clone(),
            });
        }
        let mut store_error: Option<StoreError> = None;
        couriers.ask(queries, &mut |node, event| match event {
            DeliveryEvent::Progress(progress) => {
                if matches!(&progress, Progress::Step { step, .. } if step == "lock") {
                    self.inputs
                        .remark(format!("{node}: waiting for an earlier send to end"));
                }
                self.progress.isolation.observe(node, &progress);
                (self.emit)(Event::Progress {
                    node: node.clone(),
                    progress,
                });
            }
            DeliveryEvent::Answered(answer) => {
                match self.recover_accounts(node, &answer, &recorded) {
                    Ok(found) => {
                        notes.extend(found);
                        self.take_answer(node, answer);
                    }
                    Err(error) => {
                        store_error.get_or_insert(error);
                    }
                }
            }
            DeliveryEvent::Lull => {
                if let Err(error) = self.state.record_all() {
                    store_error.get_or_insert(error);
                }
            }
            DeliveryEvent::Settled(_) => {}
        });
        for name in &self.progress.accounts.adopted_secrets {
            notes.remove(&RecoveryNote::GeneratedSecret(name.clone()));
        }
        notes
            .iter()
            .for_each(|found| self.inputs.note(FindingKind::Access.note(found)));
        store_error.map_or_else(|| Ok(self.state.record_all()?), |error| Err(error.into()))
    }

    /// Fences the second name of each machine. `before` precedes the queries of the take-over.
    pub fn refuse_aliases(&mut self, before: &Fleet) -> Result<(), StoreError> {
        for (node, first) in find_aliases(&self.planner(), before) {
            let machine = self.state.machine(&node);
            let held = machine.token;
            *machine = before.get(&node).cloned().unwrap_or_default();
            let whose = FenceOwner::OtherMachine(first);
            self.fail(
                &node,
                Problem::Fenced {
                    held,
                    whose,
                    log: Vec::new(),
                },
            );
        }
        self.state.record_all()
    }

    /// Records that the fenced machine `node` has the token of `other` on a disk of its own.
    pub fn record_clone(&mut self, node: NodeName, other: &NodeName) -> Result<(), StoreError> {
        self.inputs.note(
            FindingKind::Machine
                .note(format!(
                    "{node} is a clone of the disk of {other}, and a machine of its own"
                ))
                .on(&node),
        );
        self.state
            .edit_data(|records| _ = records.clones.insert(node.clone()));
        if let Some(Problem::Fenced { held, log, .. }) = self.progress.failed.get(&node).cloned() {
            let problem = self.fenced(&node, held, log);
            let failed = self.progress.failed.edit(&mut self.state);
            failed.insert(node, problem);
        }
        self.state.commit(Vec::new())
    }

    /// The secrets to redact for any release that `node` may have.
    fn secrets_of(&self, node: &NodeName) -> Secrets {
        let machine = self.state.fleet.get(node).into_iter();
        let releases = machine.flat_map(Machine::releases);
        self.inputs
            .secrets(&self.state, releases.map(|release| &***release))
    }

    /// The machines to query before a takeover. Without names, these include all providers, because an outdated store
    /// cannot tell that they are behind.
    fn take_over_targets(&self) -> BTreeSet<NodeName> {
        if !self.inputs.options.take_over {
            return BTreeSet::new();
        }
        let mut targets = self.planner().first_targets().0;
        if self.inputs.options.named == Named::Behind {
            let providers = self
                .inputs
                .mesh
                .services
                .values()
                .filter(|service| service.provides.is_some());
            targets.extend(providers.flat_map(|service| service.nodes.iter().cloned()));
        }
        targets
    }

    /// Commits the account changes that a takeover reveals. They precede the machine's new record, which would hide them.
    fn recover_accounts(
        &mut self,
        node: &NodeName,
        answer: &Answer,
        recorded: &RecordedLists,
    ) -> Result<Vec<RecoveryNote>, StoreError> {
        let (Answer::Holds(remote), true) = (answer, self.inputs.options.takes_over(node)) else {
            return Ok(Vec::new());
        };
        let recovered = recover(
            self.inputs.mesh,
            &self.state,
            recorded,
            node,
            remote,
            self.random,
        );
        let changes = recovered
            .provisions
            .iter()
            .map(|(id, provision)| Change::Provision(id.clone(), provision.clone()));
        self.state.commit(changes.collect())?;
        for (id, provision) in recovered.provisions {
            let newest = provision.newest().generation;
            let old = self.state.provisions.get(&id.provider, &id.consumer);
            if !provision.is_revoked()
                && !self.inputs.mesh.is_callee(&id.provider)
                && old.is_none_or(|old| old.newest().generation != newest)
            {
                self.progress.accounts.count_minted();
                (self.emit)(Event::Minted {
                    provider: id.provider.clone(),
                    consumer: id.consumer.clone(),
                    generation: newest.number,
                });
            }
            self.state.edit().provisions.insert(id, provision);
        }
        Ok(recovered.notes)
    }

    fn take_answer(&mut self, node: &NodeName, answer: Answer) {
        let is_uncertain = is_uncertain(self.inputs.mesh, &self.state.fleet, node);
        let mut remote = match answer {
            Answer::Holds(remote) => remote,
            // The query was skipped, or the answer belongs to a probe.
            Answer::KeptBack | Answer::Seen(_) => return,
            Answer::Unknown(failure) => {
                let problem = if is_uncertain {
                    Problem::Unsettled(failure)
                } else {
                    Problem::NotReached(failure)
                };
                return self.fail(node, problem);
            }
        };
        let known = self.state.fleet.get(node);
        // A machine without a token is new or wiped, so no other store owns it.
        let has_own_token = match &remote.token {
            None => true,
            Some(held) => known.is_some_and(|known| known.took(held)),
        };
        if !has_own_token && !self.inputs.options.takes_over(node) {
            let problem = self.fenced(node, remote.token, remote.log);
            return self.fail(node, problem);
        }
        let pushes = known
            .and_then(|known| known.token)
            .zip(remote.token)
            .filter(|(last, held)| last.store == held.store && held.store == self.state.id)
            .map(|(last, held)| (last.push, held.push));
        let is_earlier = fence_owner(&self.state, self.state.push, node, remote.token.as_ref())
            == FenceOwner::EarlierPush;
        if let Some((from, to)) =
            pushes.filter(|(from, to)| to < from && is_earlier && !has_own_token)
        {
            record_snapshot(self.inputs, &mut self.state, node, (from, to));
        }
        let known = self.state.fleet.get(node);
        // Only declared machines are queried.
        let Some(declared) = self.inputs.mesh.nodes.get(node) else {
            return;
        };
        // The store's copy of the manifest is undamaged, and has the inputs that the store has derived.
        let reported = remote.manifest.as_ref().map(|release| release.digest());
        let digest = remote.damaged.or(reported);
        let stored = known
            .into_iter()
            .flat_map(Machine::releases)
            .find(|release| Some(release.digest()) == digest);
        remote.manifest = stored.cloned().or(remote.manifest);
        let release = remote.manifest.as_ref().map(|release| release.digest());
        let is_foreign = release.is_some_and(|release| {
            let held = remote.token.as_ref();
            !has_own_token || !known.is_some_and(|known| known.was_sent(held, &release))
        });
        let is_composed = |release: &Digest| known.is_some_and(|known| known.is_composed(release));
        let origin = Origin {
            is_foreign,
            is_hearsay: release.is_some_and(|release| !is_composed(&release)),
        };
        let is_elsewhere = known.is_some_and(|known| known.elsewhere(Some(declared)).is_some());
        let elsewhere = is_elsewhere.then_some(remote.token.is_some());
        let attempt = known.and_then(|known| known.attempt.as_ref());
        if let Some(attempt) = attempt.map(|attempt| Arc::clone(&attempt.manifest)) {
            self.reload_elsewhere(node, &attempt, &BTreeSet::new());
        }
        if release.is_none() {
            self.progress.fence.has_found_empty_machine = true;
        }
        let matches_record = !is_uncertain && !is_foreign && remote.token.is_some();
        let disks = self.progress.data.disks_of(node);
        let former = former_with_same_token(self.state.machine(node), &remote, declared, disks);
        settle(self.state.machine(node), remote, declared, origin);
        self.record_down_services(node);
        if let Some(former) = former {
            self.state.machine(node).add_former(former);
            self.health().expect_test_at_new_address(node);
        }
        if !matches_record {
            (self.emit)(Event::SettledAs {
                node: node.clone(),
                elsewhere,
            });
        }
    }
}

/// The origin of a release. See the same fields of [`Sent`].
struct Origin {
    is_foreign: bool,
    is_hearsay: bool,
}

/// The record of the old address, if the machine has its last token at a new one. It is then the same host, or a clone.
fn former_with_same_token(
    machine: &Machine,
    remote: &RemoteState,
    declared: &Node,
    disks: Option<Disks>,
) -> Option<FormerLocation> {
    remote.token.filter(|held| machine.took_here(held))?;
    let former = FormerLocation::of(machine.location_before(declared.host())?.clone(), None);
    match disks {
        Some(Disks::Cloned) => Some(former.with(machine.sent.clone()?)),
        Some(Disks::Same) => Some(former),
        // A host name that no longer resolves would fail every push to a server that admits it.
        _ => former
            .at
            .address
            .parse::<IpAddr>()
            .is_ok()
            .then_some(former),
    }
}

/// Replaces the recorded state with the machine's answer.
fn settle(machine: &mut Machine, remote: RemoteState, declared: &Node, origin: Origin) {
    let was_elsewhere = machine.asked_at(declared, remote.token.as_ref());
    if let Some(manifest) = &remote.manifest
        && (was_elsewhere || remote.token.is_none() || remote.damaged.is_some())
    {
        machine.force_reapply(manifest.services.keys());
    }
    machine.attempt = None;
    machine.token = remote.token;
    machine.sent = remote.manifest.map(|manifest| Sent {
        manifest,
        lists: remote.lists,
        at: Location::of(declared),
        is_foreign: origin.is_foreign,
        is_hearsay: origin.is_hearsay,
    });
    match &machine.sent {
        Some(sent) => {
            let held = &sent.manifest.services;
            machine
                .unwell
                .leave(false, |service| held.contains_key(service));
        }
        None => machine.unwell = FailedChecks::no(),
    }
    machine.note_put_back(declared);
}
