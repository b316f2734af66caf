//! The state of a running push.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::behind::{Survey, survey};
use super::cached_state::CachedState;
use super::event::Event;
use super::fence::fence_owner;
use super::load_reports::LoadReports;
use super::report::{Problem, Report, report};
use super::restarts::RestartProgress;
use super::traffic::Traffic;
use super::{DeployOptions, Named, Ports, PushError, PushOptions};
use crate::compose::rules::services::Wait;
use crate::compose::schedule::Schedule;
use crate::compose::sources::Sources;
use crate::compose::{Composer, World};
use crate::delivery::{Dispatch, Gate, Secrets, Target};
use crate::mesh::Mesh;
use crate::state::deployment::DeploymentUpdate;
use crate::state::manifest::Manifest;
use crate::state::sent::Machine;
use crate::store::{Change, Store, StoreError};
use crate::types::{NodeName, RandomSource, ServiceName, Token};

/// Rounds allowed beyond two per link of the longest consumer chain. Moving a whole chain takes one round per link to
/// start on the new machines and one to leave the old. Minting and an unrelated first round need the rest.
const SPARE_ROUNDS: usize = 4;
const MAX_BATCH_CHANGES: usize = 4096;

pub(super) struct Run<'a> {
    pub(super) mesh: &'a Mesh,
    pub(super) options: &'a PushOptions,
    pub(super) composer: Composer,
    pub(super) sources: Arc<dyn Sources>,
    pub(super) store: &'a mut dyn Store,
    pub(super) random: &'a mut dyn RandomSource,
    pub(super) gate: Gate,
    pub(super) emit: &'a mut dyn FnMut(Event),
    pub(super) state: CachedState,
    /// Machines with uncommitted state changes.
    pub(super) unrecorded: BTreeSet<NodeName>,
    /// Whether the push number is stored. It is written with the first commit.
    is_numbered: bool,
    pub(super) round: usize,
    pub(super) failed: BTreeMap<NodeName, Problem>,
    pub(super) contacted: BTreeSet<NodeName>,
    pub(super) repaired: BTreeSet<NodeName>,
    /// For each machine sent to, the services that no send of this push has verified.
    pub(super) unverified: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    pub(super) sent: BTreeSet<NodeName>,
    pub(super) emptied: BTreeSet<NodeName>,
    /// Forgotten services that a send in progress delivers again.
    pub(super) redelivered: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    /// Machines skipped because the gate was closed, or because an earlier wave of repairs failed.
    pub(super) skipped: BTreeSet<NodeName>,
    /// The providers that a consumer waits for.
    pub(super) awaited: BTreeSet<ServiceName>,
    pub(super) minted: usize,
    pub(super) load_reports: BTreeMap<NodeName, LoadReports>,
    pub(super) deploy: DeployOptions,
    pub(super) schedule: Schedule,
    pub(super) restarts: BTreeMap<ServiceName, RestartProgress>,
    /// For each service with `rollout`, the number of machines verified.
    pub(super) verified: BTreeMap<ServiceName, usize>,
    /// The services whose repair failed. With `rollout`, their other machines are not verified.
    pub(super) failed_repairs: BTreeSet<ServiceName>,
    /// The services that rule 7 holds.
    pub(super) held: BTreeSet<ServiceName>,
    /// Whether a service has stopped being held since the last round.
    pub(super) has_released: bool,
    /// The rollbacks that this push ended, each with the push that it had returned to.
    pub(super) ended_rollbacks: BTreeMap<ServiceName, u64>,
    /// Uncommitted changes to rollouts.
    pub(super) deployment_update: DeploymentUpdate,
    pub(super) traffic: Traffic,
}

impl<'a> Run<'a> {
    /// Loads the state. The couriers are returned separately because their callbacks borrow the run mutably.
    pub(super) fn begin<'p: 'a>(
        mesh: &'a Mesh,
        options: &'a PushOptions,
        deploy: DeployOptions,
        ports: Ports<'p>,
    ) -> Result<(Self, &'a mut dyn Dispatch), PushError> {
        let Ports {
            couriers,
            sources,
            store,
            chance,
            gate,
            hear,
        } = ports;
        if let Named::Nodes(named) = &options.named
            && let Some(unknown) = named.iter().find(|node| !mesh.nodes.contains_key(*node))
        {
            return Err(PushError::UnknownNode(unknown.clone()));
        }
        let mut state = store.load()?;
        state.push = state.push.saturating_add(1);
        hear(Event::Began {
            mesh: mesh.name.clone(),
            push: state.push,
        });
        let run = Self {
            mesh,
            options,
            composer: Composer::new(mesh, Arc::clone(&sources)),
            sources,
            store,
            random: chance,
            gate,
            emit: hear,
            state: CachedState::of(state),
            unrecorded: BTreeSet::new(),
            is_numbered: false,
            round: 0,
            failed: BTreeMap::new(),
            contacted: BTreeSet::new(),
            repaired: BTreeSet::new(),
            unverified: BTreeMap::new(),
            sent: BTreeSet::new(),
            emptied: BTreeSet::new(),
            redelivered: BTreeMap::new(),
            skipped: BTreeSet::new(),
            awaited: BTreeSet::new(),
            minted: 0,
            load_reports: BTreeMap::new(),
            deploy,
            schedule: Schedule::default(),
            restarts: BTreeMap::new(),
            verified: BTreeMap::new(),
            failed_repairs: BTreeSet::new(),
            held: BTreeSet::new(),
            has_released: false,
            ended_rollbacks: BTreeMap::new(),
            deployment_update: DeploymentUpdate::default(),
            traffic: Traffic::default(),
        };
        Ok((run, couriers))
    }

    pub(super) fn max_flush_rounds(&self) -> usize {
        self.options.max_rounds.unwrap_or_else(|| {
            let start_and_leave = self.mesh.longest_chain().saturating_mul(2);
            start_and_leave.saturating_add(SPARE_ROUNDS)
        })
    }

    pub(super) fn next_round(&mut self) {
        self.round = self.round.saturating_add(1);
    }

    pub(super) fn world(&self) -> World<'_> {
        self.state.world(self.mesh).with_schedule(&self.schedule)
    }

    /// Whether the push was interrupted.
    pub(super) fn is_stopped(&self) -> bool {
        self.gate.is_shut()
    }

    /// Whether a consumer waits for a provider on `node`.
    pub(super) fn is_awaited(&self, node: &NodeName) -> bool {
        self.awaited.iter().any(|provider| {
            let service = self.mesh.services.get(provider);
            service.is_some_and(|service| service.nodes.contains(node))
        })
    }

    pub(super) fn is_on_hold(&self, node: &NodeName) -> bool {
        self.mesh
            .nodes
            .get(node)
            .is_some_and(|node| node.hold_in_force(self.options.today).is_some())
    }

    pub(super) fn is_named(&self, node: &NodeName) -> bool {
        matches!(&self.options.named, Named::Nodes(named) if named.contains(node))
    }

    /// Whether `--take-over` applies to `node`: it is named, or the push targets all machines that are behind.
    pub(super) fn may_take_over(&self, node: &NodeName) -> bool {
        self.options.take_over && (self.is_named(node) || self.options.named == Named::Behind)
    }

    /// The secrets to redact from these releases' command output: bound and granted accounts, site keys, and the
    /// declared secrets fetched so far.
    pub(super) fn secrets<'m>(&self, manifests: impl IntoIterator<Item = &'m Manifest>) -> Secrets {
        let provisions = &self.state.provisions;
        let mut all = self.sources.told_secrets();
        all.extend(provisions.secrets.values().cloned());
        let manifests: Vec<&Manifest> = manifests.into_iter().collect();
        let sites = manifests.iter().filter(|manifest| manifest.site.is_some());
        let identities = sites.filter_map(|manifest| self.state.identities.of(&manifest.node));
        let keys = identities.flat_map(|identity| identity.generations());
        all.extend(keys.filter_map(|identity| identity.key.pem().ok()));
        all.extend(self.state.identities.authorities().swim.secrets());
        for (name, service) in manifests.iter().flat_map(|m| &m.services) {
            let given = service
                .bindings
                .keys()
                .filter_map(|provider| provisions.get(provider, name));
            let listed = service.grants.iter().flat_map(|_| provisions.of(name));
            let listed = listed.map(|(_, provision)| provision);
            for provision in given.chain(listed) {
                all.extend(provision.generations().map(|g| g.secret.clone()));
            }
        }
        Secrets::new(all)
    }

    pub(super) fn target(&self, node: &NodeName) -> Option<Target> {
        Some(Target {
            mesh: self.mesh.name.clone(),
            node: Arc::new(self.mesh.nodes.get(node)?.clone()),
        })
    }

    pub(super) fn fenced(&self, node: &NodeName, held: Option<Token>, log: Vec<String>) -> Problem {
        let whose = fence_owner(&self.state, self.state.push, node, held.as_ref());
        Problem::Fenced { held, whose, log }
    }

    pub(super) fn draw_token(&mut self) -> Token {
        Token::draw(self.state.id, self.state.era, self.state.push, self.random)
    }

    /// The targets of the first round.
    pub(super) fn first_targets(&mut self) -> BTreeSet<NodeName> {
        match &self.options.named {
            Named::Nodes(named) => named
                .iter()
                .filter(|node| !self.is_on_hold(node) && !self.failed.contains_key(*node))
                .cloned()
                .collect(),
            Named::Behind => self.behind_now(),
        }
    }

    /// Opens the next waves and returns the machines to send to.
    pub(super) fn next_targets(&mut self) -> Result<BTreeSet<NodeName>, StoreError> {
        self.update_schedule()?;
        let mut targets = self.behind_now();
        self.postpone(&mut targets);
        Ok(targets)
    }

    /// The targets of the next round: machines that are behind, not on hold and not failed in this push. A rolled-back
    /// bundle is retried only for a named machine or under `Named::Behind`. After too many failures, only awaited
    /// providers remain.
    pub(super) fn behind_now(&mut self) -> BTreeSet<NodeName> {
        let survey = self.survey();
        let is_narrow = self.gate.is_narrow();
        let candidates = survey.iter().filter(|(node, _)| {
            !self.is_on_hold(node) && (is_narrow || !self.failed.contains_key(*node))
        });
        let mut awaited = BTreeSet::new();
        let mut behind = BTreeSet::new();
        for (node, evaluation) in candidates {
            awaited.extend(awaited_by(&evaluation.waits));
            let is_requested = self.is_named(node) || self.options.named == Named::Behind;
            let is_requested =
                is_requested || (self.deploy.resume && self.schedule.is_in_wave(node));
            if !self.failed.contains_key(node)
                && evaluation.is_behind()
                && !self.is_stalled(node)
                && (is_requested || !evaluation.is_rolled_back)
            {
                behind.insert(node.clone());
            }
        }
        self.awaited = awaited;
        if is_narrow {
            behind.retain(|node| self.is_awaited(node));
        }
        behind
    }

    fn survey(&mut self) -> Arc<Survey> {
        let (mesh, composer) = (self.mesh, &self.composer);
        self.state.survey(|state| {
            let world = state.world(mesh).with_schedule(&self.schedule);
            survey(composer, &world)
        })
    }

    /// Commits `changes`, adding the push number to the first commit. A push without changes stores its number with its
    /// journal entry instead.
    pub(super) fn commit(&mut self, mut changes: Vec<Change>) -> Result<(), StoreError> {
        if self.deployment_update != DeploymentUpdate::default() {
            changes.push(Change::Deployments(std::mem::take(
                &mut self.deployment_update,
            )));
        }
        if changes.is_empty() {
            return Ok(());
        }
        if !self.is_numbered {
            changes.insert(0, Change::Push(self.state.push));
        }
        self.store.commit(&changes)?;
        self.is_numbered = true;
        Ok(())
    }

    /// Commits independent changes in order. The database's memory use grows with the size of a commit.
    pub(super) fn commit_in_batches(
        &mut self,
        changes: impl IntoIterator<Item = Change>,
    ) -> Result<(), StoreError> {
        let mut changes = changes.into_iter().peekable();
        while changes.peek().is_some() {
            self.commit(changes.by_ref().take(MAX_BATCH_CHANGES).collect())?;
        }
        Ok(())
    }

    pub(super) fn has_committed(&self) -> bool {
        self.is_numbered
    }

    /// Stores the push number, and with it the store's record that the push began. Call before contacting a machine.
    pub(super) fn store_push_number(&mut self) -> Result<(), StoreError> {
        if self.is_numbered {
            return Ok(());
        }
        self.store.commit(&[Change::Push(self.state.push)])?;
        self.is_numbered = true;
        Ok(())
    }

    /// Borrows a machine's state mutably. The next [`Run::record_all`] commits it.
    pub(super) fn machine(&mut self, node: &NodeName) -> &mut Machine {
        self.unrecorded.insert(node.clone());
        self.state.edit().fleet.entry(node.clone()).or_default()
    }

    /// Commits all changed machine states at once.
    pub(super) fn record_all(&mut self) -> Result<(), StoreError> {
        if self.unrecorded.is_empty() {
            return Ok(());
        }
        let fleet = &self.state.fleet;
        let changes = self.unrecorded.iter().map(|node| {
            let machine = fleet.get(node).cloned().unwrap_or_default();
            Change::Machine(node.clone(), machine)
        });
        let changes = changes.collect();
        self.commit(changes)?;
        self.unrecorded.clear();
        Ok(())
    }

    /// Prunes unused generations and builds the report.
    pub(super) fn finish(mut self, left: &BTreeSet<NodeName>) -> Result<Report, PushError> {
        self.prune()?;
        self.prune_identities()?;
        let survey = self.survey();
        self.record_versions(&survey)?;
        let mut report = report(&self.world(), &survey, self.options);
        report.rollouts = self.rollout_statuses();
        report.push = self.state.push;
        report.rounds = self.round;
        report.minted = self.minted;
        report.out_of_rounds = left.clone();
        for (node, problem) in self.failed {
            let is_current = report.behind.remove(&node).is_none()
                && !report.rolled_back.contains(&node)
                && !report.on_hold.contains_key(&node);
            if is_current && !report.waiting.contains_key(&node) {
                report.current = report.current.saturating_sub(1);
            }
            if is_current {
                report.failed_current.insert(node.clone());
            }
            report.failed.insert(node, problem);
        }
        let failed = report.failed.keys().cloned().collect();
        report.contacted = &self.contacted - &failed;
        // A skipped machine may have been sent to later, once a consumer waited for it.
        report.kept_back = &(&self.skipped - &self.sent) - &failed;
        report.mended = &self.repaired - &self.sent;
        report.sent = self.sent;
        report.interrupted = self.gate.is_shut();
        if self.gate.is_shut() || self.gate.is_narrow() {
            let behind = report.behind.keys().filter(|node| !left.contains(*node));
            report.kept_back.extend(behind.cloned());
        }
        if report.interrupted {
            report.out_of_rounds.clear();
        }
        (self.emit)(Event::Ended(Box::new(report.clone())));
        Ok(report)
    }

    fn prune(&mut self) -> Result<(), PushError> {
        let world = std::cell::OnceCell::new();
        let mut changes = Vec::new();
        for (id, provision) in self.state.provisions.iter() {
            if provision.generations().nth(1).is_none() {
                continue; // the newest generation is never pruned
            }
            let in_use: BTreeSet<_> = world
                .get_or_init(|| self.world())
                .uses
                .accounts(&id.provider, &id.consumer)
                .map(|(generation, _)| *generation)
                .collect();
            let mut pruned = provision.clone();
            pruned.prune(|generation| in_use.contains(&generation));
            if &pruned != provision {
                changes.push((id, pruned));
            }
        }
        let records: Vec<Change> = changes
            .iter()
            .map(|(id, provision)| Change::Provision(id.clone(), provision.clone()))
            .collect();
        self.commit(records)?;
        for (id, provision) in changes {
            self.state.edit().provisions.insert(id, provision);
        }
        Ok(())
    }
}

/// The providers that a machine's services wait for.
pub(super) fn awaited_by(waits: &BTreeMap<ServiceName, Wait>) -> BTreeSet<ServiceName> {
    waits
        .values()
        .filter_map(|wait| match wait {
            Wait::Grant(providers) => Some(providers),
            Wait::Removal(_) => None,
        })
        .flatten()
        .cloned()
        .collect()
}
