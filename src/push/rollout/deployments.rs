//! Keeps the stored deployments up to date during a push. A version is stored before any machine gets it.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::compose::World;
use crate::compose::rules::rollouts::{Goal, identify, updated};
use crate::compose::rules::services::has_revoked_account;
use crate::compose::rules::waves::reachable;
use crate::delivery::Failure;
use crate::mesh::Service;
use crate::push::failures::Problem;
use crate::push::inputs::Inputs;
use crate::push::progress::Progress;
use crate::push::report::rollouts::EndedRollback;
use crate::push::restarts::inputs;
use crate::push::run::Run;
use crate::push::stored_state::StoredState;
use crate::push::versions::{Catalog, SizeLimit, store_files};
use crate::state::deployment::{Deployment, Halt, RestartHalt};
use crate::state::manifest::Manifest;
use crate::state::version::Version;
use crate::store::{Change, StoreError};
use crate::types::{Digest, FindingKind, NodeName, ServiceName};

pub(in crate::push) struct Rollouts<'a, 's> {
    pub inputs: &'a Inputs<'a>,
    pub state: &'a mut StoredState<'s>,
    pub progress: &'a mut Progress,
}

impl<'a> Run<'a> {
    pub fn rollouts(&mut self) -> Rollouts<'_, 'a> {
        Rollouts {
            inputs: self.inputs,
            state: &mut self.state,
            progress: &mut self.progress,
        }
    }
}

impl Rollouts<'_, '_> {
    /// Starts a rollout for each changed version, ends superseded rollbacks and, on request, lifts halts.
    pub fn start(&mut self) -> Result<(), StoreError> {
        if self.inputs.composer.policies.is_empty() && self.state.deployments.services.is_empty() {
            return Ok(());
        }
        // The previous push may have been killed after its last wave.
        self.record_progress()?;
        let mesh = self.inputs.mesh;
        let mut catalog = self.state.catalog()?;
        let mut changes = Vec::new();
        let undeclared = self.state.deployments.services.keys();
        let undeclared: Vec<ServiceName> = undeclared
            .filter(|name| !mesh.services.contains_key(*name) && !self.inputs.keeping.keeps(name))
            .cloned()
            .collect();
        for name in &undeclared {
            self.state.set_deployment(name, None);
        }
        let goals = self
            .inputs
            .composer
            .goals(&self.state.scheduled_world(self.inputs.mesh))
            .clone();
        for (name, goal) in &goals {
            let Some(service) = mesh.services.get(name) else {
                continue;
            };
            let rejected = &self.inputs.hooks.rejected_hosts;
            if rejected.blocks(service, &self.state.fleet) || self.inputs.keeping.keeps(name) {
                continue;
            }
            let stored = self.state.deployments.services.get(name);
            if let Some(ended) = EndedRollback::of(goal, stored) {
                // A revocation may be pushed from an incomplete checkout, which only looks like a new version.
                if has_revoked_account(&self.state.world(mesh), service) {
                    continue;
                }
                self.progress
                    .rollout
                    .ended_rollbacks
                    .insert(name.clone(), ended);
            }
            let mut next = match stored.filter(|_| goal.is_started) {
                Some(stored) if goal.needs_deployment() || stored.rollback.is_some() => {
                    Some(stored.clone())
                }
                None if goal.needs_deployment() => {
                    Some(self.new_deployment(service, goal, &mut catalog, &mut changes)?)
                }
                _ => None,
            };
            if let Some(next) = next.as_mut().filter(|next| self.resumes(name, next)) {
                next.halt = None;
                next.restart_halt = None;
                if std::mem::take(&mut next.is_reverted) {
                    next.soaked.clear();
                }
            }
            self.state.set_deployment(name, next);
        }
        self.state.commit_catalog(catalog, changes)
    }

    /// `--accept-data` answers the refusal to delete a database, and so also ends the halt that this caused.
    fn resumes(&self, name: &ServiceName, deployment: &Deployment) -> bool {
        let restart_halt = deployment.restart_halt.iter().map(|restart| &restart.halt);
        let mut halts = deployment.halt.iter().chain(restart_halt);
        self.inputs.deploy.resume
            || (self.inputs.deploy.data.accepted.contains(name)
                && halts.all(|halt| halt.cause.starts_with("persist:")))
    }

    fn new_deployment(
        &mut self,
        service: &Service,
        goal: &Goal,
        catalog: &mut Catalog,
        changes: &mut Vec<Change>,
    ) -> Result<Deployment, StoreError> {
        let (name, push) = (&service.name, self.state.push);
        let has_policy = goal.policy.is_some();
        let previous = match self.state.deployments.services.get(name) {
            Some(stored) => Some(stored.clone()),
            None => {
                let entry = if has_policy {
                    // The service just got its policy, so its machines run the catalog's current version.
                    catalog.current(name).filter(|entry| entry.is_everywhere)
                } else {
                    catalog.last_running(name, goal.declared.id)
                };
                Catalog::versions(self.state.store, entry)?
                    .pop_first()
                    .map(|(id, version)| Deployment {
                        stable: Some(id),
                        unmarked: Some(id),
                        ..Deployment::start(Arc::new(version), push, None)
                    })
            }
        };
        let declared = self.inputs.composer.versions.get(
            (self.inputs.mesh, &self.state.deployments.images),
            service,
            previous.as_ref(),
        );
        let declared = declared.as_ref().unwrap_or(&goal.declared);
        let known: Vec<&Version> = previous
            .iter()
            .flat_map(|previous| previous.versions.values())
            .map(Arc::as_ref)
            .collect();
        let limit = SizeLimit::of(declared, has_policy, self.inputs.hooks.has_small_store);
        let target = store_files(
            self.state.store,
            self.inputs.sources.as_ref(),
            declared,
            &known,
            limit,
            changes,
        )?;
        if let Some(warning) = limit.warning(name, &target) {
            self.inputs
                .note_once(FindingKind::General.note(warning).of(name));
        }
        if has_policy {
            catalog.supersede(name, target.id, push);
        }
        Ok(Deployment::start(Arc::new(target), push, previous.as_ref()))
    }

    /// Drops the deployments that existed only to hold a service, and notes which services are no longer held.
    pub fn release_held_services(&mut self) {
        let world = self.state.scheduled_world(self.inputs.mesh);
        let goals = self.inputs.composer.goals(&world);
        let is_unused = |(name, stored): &(&ServiceName, &Deployment)| {
            stored.rollback.is_none()
                && !self.inputs.keeping.keeps(name)
                && goals
                    .get(*name)
                    .is_some_and(|goal| !goal.needs_deployment())
        };
        let unused = world.deployments.services.iter().filter(is_unused);
        let unused: Vec<ServiceName> = unused.map(|(name, _)| name.clone()).collect();
        let held = goals.iter().filter(|(_, goal)| goal.held.is_some());
        let held: BTreeSet<ServiceName> = held.map(|(name, _)| name.clone()).collect();
        if !self.progress.rollout.held.is_subset(&held) {
            self.progress.round.record_release();
        }
        self.progress.rollout.held = held;
        for name in &unused {
            self.state.set_deployment(name, None);
        }
    }

    /// Stores the progress of each deployment, and adds completed versions to the catalog.
    pub fn record_progress(&mut self) -> Result<(), StoreError> {
        let world = self.state.scheduled_world(self.inputs.mesh);
        let (mut changed, mut completed) = (Vec::new(), Vec::new());
        for (name, stored) in &self.state.deployments.services {
            let Some(service) = self.inputs.mesh.services.get(name) else {
                continue;
            };
            let soaks = self
                .inputs
                .composer
                .policies
                .get(name)
                .is_some_and(|policy| policy.soak.is_some());
            let next = advanced(&world, service, stored, self.inputs.options.today, soaks);
            if next.is_complete && !stored.is_complete && next.rollback.is_none() {
                completed.extend(
                    next.versions
                        .get(&next.target)
                        .map(|version| (&service.name, Arc::clone(version), next.since)),
                );
            }
            changed.push((&service.name, next));
        }
        for (name, next) in changed {
            self.state.set_deployment(name, Some(next));
        }
        if completed.is_empty() {
            return self.state.commit(Vec::new());
        }
        let mut catalog = self.state.catalog()?;
        for (name, version, since) in completed {
            catalog.add(name, &version, since, true);
        }
        self.state.commit_catalog(catalog, Vec::new())
    }

    /// Halts the rollouts whose wave included the failed release `sent`. The failure of another service only ends them for this push.
    pub fn halt(&mut self, sent: &Manifest, problem: &Problem) {
        let (Problem::NotReached(failure)
        | Problem::Refused(failure)
        | Problem::Uncertain(failure)
        | Problem::RolledBack { failure, .. }) = problem
        else {
            return;
        };
        // The remedy is outside the version, and the next push can try it without any risk.
        if failure.step.protects_files() {
            return;
        }
        let node = &sent.node;
        let halt = Halt {
            push: self.state.push,
            node: node.clone(),
            cause: describe(failure),
        };
        let is_at_fault =
            |name: &ServiceName| failure.service.as_ref().is_none_or(|failed| failed == name);
        let waves = self
            .state
            .schedule()
            .waves
            .iter()
            .filter(|(_, wave)| wave.nodes.contains(node));
        let waves: Vec<_> = waves
            .map(|(name, wave)| (name.clone(), wave.migrates))
            .collect();
        let mut is_halted = false;
        for (name, migrates) in waves {
            let halts = (self.inputs.composer.has_rollout(&name) || migrates) && is_at_fault(&name);
            is_halted |= halts;
            if halts {
                self.state.edit_deployment(&name, |deployment| {
                    deployment.halt.get_or_insert_with(|| halt.clone());
                });
            }
        }
        for (name, service) in sent.services.iter().filter(|(name, _)| is_at_fault(name)) {
            if self
                .state
                .schedule()
                .restarts
                .get(name)
                .is_some_and(|wave| wave.nodes.contains(node))
            {
                is_halted = true;
                self.state.edit_deployment(name, |deployment| {
                    deployment.restart_halt.get_or_insert_with(|| RestartHalt {
                        halt: halt.clone(),
                        inputs: inputs(name, service),
                    });
                });
            }
        }
        if is_halted {
            // The halt makes the machine current again, and verifying it would replace the failure in the journal.
            self.progress.contacted.insert(node.clone());
        }
    }
}

/// The failed step and its cause, like `check: command exited with 1`.
pub(in crate::push) fn describe(failure: &Failure) -> String {
    let step = serde_json::to_value(failure.step.kind).unwrap_or_default();
    let step = failure.exact_step().or(step.as_str()).unwrap_or_default();
    format!("{step}: {}", failure.cause)
}

/// `stored`, updated with the machines' acknowledgements and without unused versions.
fn advanced(
    world: &World<'_>,
    service: &Service,
    stored: &Deployment,
    today: jiff::civil::Date,
    soaks: bool,
) -> Deployment {
    let name = &service.name;
    let mut next = stored.clone();
    let updated = updated(world, service, stored.target);
    if !updated.is_empty() {
        next.is_migrated = true;
        // Putting the remaining machines on hold does not lift a halt.
        let has_passed = |node: &NodeName| {
            updated.contains(node)
                && (!soaks || !stored.is_on_trial() || stored.soaked.contains(node))
        };
        if service.nodes.iter().all(has_passed) && !stored.is_reverted {
            next.halt = None;
        }
        if next.halt.is_none() && reachable(world, service, today).all(has_passed) {
            next.is_complete = true;
            next.stable = Some(stored.target);
            next.soaked.clear();
        }
    }
    let releases = world
        .uses
        .holders(name)
        .flat_map(|node| world.machine(node).releases());
    let held = releases.filter_map(|release| identify(stored, name, release.services.get(name)?));
    let mut used: BTreeSet<Digest> = held.map(|held| held.version.id).collect();
    used.extend(
        [next.target, next.declared()]
            .into_iter()
            .chain(next.stable)
            .chain(next.overridden.iter().copied()),
    );
    next.versions.retain(|id, _| used.contains(id));
    next.unmarked = next.unmarked.filter(|id| used.contains(id));
    next
}
