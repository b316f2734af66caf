//! The executor: runs the planner's steps, and records their results in the store and in the push's progress.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Hooks;
use super::cached_state::CachedState;
use super::event::Event;
use super::fence::fence_owner;
use super::open_accounts::open_accounts;
use super::planner::{Planner, Step};
use super::progress::{Observations, Progress};
use super::report::{Problem, Report, report};
use super::traffic::AssetExchanges;
use crate::delivery::traffic::{Machines, machines_of};
use crate::mesh::Extensions;

use super::{DeployOptions, Named, Ports, PushError, PushOptions};
use crate::compose::sources::Sources;
use crate::compose::{Composer, World};
use crate::delivery::{Dispatch, Gate, Secrets};
use crate::mesh::Mesh;
use crate::state::deployment::DeploymentUpdate;
use crate::state::manifest::Manifest;
use crate::state::sent::Machine;
use crate::store::{Change, Store, StoreError};
use crate::types::{NodeName, RandomSource, ServiceName, Token};

const MAX_BATCH_CHANGES: usize = 4096;

pub(super) struct Run<'a> {
    pub(super) mesh: &'a Mesh,
    pub(super) options: &'a PushOptions,
    pub(super) deploy: DeployOptions,
    pub(super) extensions: Arc<Extensions>,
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
    pub(super) progress: Progress,
    /// Forgotten services that a send in progress delivers again.
    pub(super) redelivered: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    /// Uncommitted changes to rollouts.
    pub(super) deployment_update: DeploymentUpdate,
    pub(super) machines: Arc<dyn Machines>,
    pub(super) assets: AssetExchanges,
    pub(super) images: super::images::Images,
    pub(super) hooks: Hooks<'a>,
}

impl<'a> Run<'a> {
    /// Loads the state. The couriers are returned separately because their callbacks borrow the run mutably.
    pub(super) fn begin<'p: 'a>(
        mesh: &'a Mesh,
        options: &'a PushOptions,
        deploy: DeployOptions,
        ports: Ports<'p>,
        mut hooks: Hooks<'a>,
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
        let extensions = sources.extensions();
        let machines = hooks.machines.take().unwrap_or_else(|| {
            let is_needed = !state.deployments.drains.is_empty()
                || extensions.has_traffic_tasks()
                || sources
                    .policies()
                    .values()
                    .any(|policy| policy.soak.is_some());
            machines_of(couriers, mesh, is_needed)
        });
        let run = Self {
            mesh,
            options,
            deploy,
            extensions,
            composer: Composer::new(mesh, Arc::clone(&sources)),
            sources,
            store,
            random: chance,
            gate,
            emit: hear,
            state: CachedState::of(state),
            unrecorded: BTreeSet::new(),
            is_numbered: false,
            progress: Progress::default(),
            redelivered: BTreeMap::new(),
            deployment_update: DeploymentUpdate::default(),
            machines,
            assets: AssetExchanges::default(),
            images: Default::default(),
            hooks,
        };
        Ok((run, couriers))
    }

    pub(super) fn planner(&self) -> Planner<'_> {
        Planner {
            mesh: self.mesh,
            options: self.options,
            resumes: self.deploy.resume,
            composer: &self.composer,
            extensions: &self.extensions,
            state: &self.state,
            progress: &self.progress,
            gate: &self.gate,
            tests_health: self.machines.tests_health(),
        }
    }

    pub(super) fn world(&self) -> World<'_> {
        self.state.scheduled_world(self.mesh)
    }

    pub(super) fn note(&self, text: String) {
        if let Some(note) = self.hooks.note {
            note(text);
        }
    }

    /// Runs steps until the planner finishes. Returns the machines for which the rounds ran out.
    pub(super) fn execute(
        &mut self,
        couriers: &mut dyn Dispatch,
    ) -> Result<BTreeSet<NodeName>, PushError> {
        loop {
            self.update_schedule()?;
            match self.planner().next_step() {
                Step::OpenRound(round, awaited) => {
                    let progress = &mut self.progress;
                    (progress.round, progress.awaited) = (Some(round), awaited);
                    (progress.has_released, progress.is_verifying) = (false, false);
                }
                Step::Mint(accounts) => self.mint_accounts(accounts)?,
                Step::ListServers(services) => {
                    let control = self.traffic_control();
                    for (name, (drain, balancers)) in services {
                        let answers = control.active_servers(&drain, &balancers).into_values();
                        self.progress
                            .observed
                            .servers
                            .insert(name, answers.flatten().collect());
                    }
                }
                Step::RetryReturns => {
                    self.end_open_drains(false)?;
                    self.progress.observed.has_retried_returns = true;
                }
                Step::InspectData(name, place) => {
                    self.inspect_data(&name, &place, couriers.couriers())?
                }
                Step::MoveData(name, route) => {
                    self.move_data(&name, &route, couriers.couriers())?
                }
                Step::Send(batch) if !self.review(&batch)? => {}
                Step::Send(batch) => {
                    self.progress.observed = Observations::default();
                    self.run_batch(batch, couriers)?;
                    // A new authority issues once all have acknowledged it.
                    self.mint_identities()?;
                }
                Step::Watch(watch) => self.watch(&watch)?,
                Step::FinalTest(subjects, test) => self.final_test(&subjects, &test)?,
                Step::Finish(left) => return Ok(left),
            }
        }
    }

    /// Stores the progress of rollouts and recomputes the schedule, if the state has changed.
    pub(super) fn update_schedule(&mut self) -> Result<(), StoreError> {
        if self.state.is_scheduled {
            return Ok(());
        }
        self.set_data(crate::data::tracking::track(
            self.mesh,
            &self.extensions,
            &self.state,
        ));
        if !self.state.deployments.services.is_empty() {
            self.record_progress()?;
            self.release_held_services();
        }
        let (schedule, lifted) = self.planner().schedule();
        for name in lifted {
            self.edit_deployment(&name, |deployment| deployment.restart_halt = None);
        }
        if schedule != self.state.schedule {
            self.state.edit(); // invalidates the survey
            self.state.schedule = schedule;
        }
        self.state.is_scheduled = true;
        self.commit(Vec::new())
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

    pub(super) fn fenced(&self, node: &NodeName, held: Option<Token>, log: Vec<String>) -> Problem {
        let whose = fence_owner(&self.state, self.state.push, node, held.as_ref());
        Problem::Fenced { held, whose, log }
    }

    pub(super) fn draw_token(&mut self) -> Token {
        Token::draw(self.state.id, self.state.era, self.state.push, self.random)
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
        let world = self.world();
        for node in self.state.fleet.keys() {
            for accounts in open_accounts(&world, node) {
                self.note(accounts.to_string());
            }
        }
        drop(world);
        self.prune()?;
        self.prune_identities()?;
        let survey = self.state.survey(self.mesh, &self.composer);
        self.record_versions(&survey)?;
        let mut report = report(&self.world(), &survey, self.options);
        self.report_data(&mut report);
        report.rollouts = self.rollout_statuses();
        report.push = self.state.push;
        report.rounds = self.progress.round_number();
        report.minted = self.progress.minted;
        report.out_of_rounds = left.clone();
        for (node, problem) in self.progress.failed {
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
        report.contacted = &self.progress.contacted - &failed;
        // A skipped machine may have been sent to later, once a consumer waited for it.
        report.kept_back = &(&self.progress.skipped - &self.progress.sent) - &failed;
        report.mended = &self.progress.repaired - &self.progress.sent;
        report.sent = self.progress.sent;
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
