//! Keeps the inputs of rule 6 up to date during a push: the stored deployments and the open waves.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::report::Problem;
use super::run::Run;
use super::versions::{Catalog, store_files};
use crate::compose::World;
use crate::compose::rules::rollouts::{Goal, Waves, identify, select, updated};
use crate::compose::rules::waves::{open_wave, reachable};
use crate::delivery::Failure;
use crate::mesh::Service;
use crate::state::deployment::{Deployment, Halt};
use crate::state::version::Version;
use crate::store::{Change, StoreError};
use crate::types::{Digest, NodeName, ServiceName};

impl Run<'_> {
    /// Starts a rollout for each changed version, ends superseded rollbacks and, on request, lifts halts.
    pub(super) fn start_rollouts(&mut self) -> Result<(), StoreError> {
        if self.sources.policies().is_empty() && self.state.deployments.services.is_empty() {
            return Ok(());
        }
        // The previous push may have been killed after its last wave.
        self.record_progress()?;
        let mesh = self.mesh;
        let goals = self.composer.goals(&self.world()).clone();
        let mut catalog = Catalog::load(self.store, &self.state)?;
        let mut changes = Vec::new();
        let names: BTreeSet<ServiceName> = goals
            .keys()
            .chain(self.state.deployments.services.keys())
            .cloned()
            .collect();
        for name in &names {
            let Some(service) = mesh.services.get(name) else {
                self.set_deployment(name, None);
                continue;
            };
            let Some(goal) = goals.get(name) else {
                continue;
            };
            let stored = self.state.deployments.services.get(name);
            let mut next = match stored.filter(|stored| stored.declared() == goal.declared.id) {
                Some(stored) if goal.policy.is_some() || stored.rollback.is_some() => {
                    Some(stored.clone())
                }
                None if goal.policy.is_some() => {
                    Some(self.new_deployment(service, goal, &mut catalog, &mut changes)?)
                }
                _ => None,
            };
            if let Some(next) = next.as_mut().filter(|_| self.deploy.resume) {
                next.halt = None;
            }
            self.set_deployment(name, next);
        }
        self.commit_catalog(catalog, changes)?;
        self.open_waves()
    }

    fn new_deployment(
        &mut self,
        service: &Service,
        goal: &Goal,
        catalog: &mut Catalog,
        changes: &mut Vec<Change>,
    ) -> Result<Deployment, StoreError> {
        let (name, push) = (&service.name, self.state.push);
        let previous = match self.state.deployments.services.get(name) {
            Some(stored) => Some(stored.clone()),
            // The service just got its policy, so its machines run the catalog's current version.
            None => {
                let entry = catalog.current(name).filter(|entry| entry.is_everywhere);
                Catalog::versions(self.store, entry)?
                    .pop_first()
                    .map(|(id, version)| Deployment {
                        stable: Some(id),
                        unmarked: Some(id),
                        ..Deployment::start(Arc::new(version), push, None)
                    })
            }
        };
        let declared = self
            .composer
            .versions
            .get(self.mesh, service, previous.as_ref());
        let declared = declared.as_ref().unwrap_or(&goal.declared);
        let known: Vec<&Version> = previous
            .iter()
            .flat_map(|previous| previous.versions.values())
            .map(Arc::as_ref)
            .collect();
        let target = store_files(
            self.store,
            self.sources.as_ref(),
            declared,
            &known,
            true,
            changes,
        )?;
        catalog.supersede(name, target.id, push);
        Ok(Deployment::start(Arc::new(target), push, previous.as_ref()))
    }

    /// Recomputes the open waves from the acknowledged releases.
    pub(super) fn open_waves(&mut self) -> Result<(), StoreError> {
        if self.state.deployments.services.is_empty() {
            return Ok(());
        }
        self.record_progress()?;
        let closed = Waves::new();
        let world = self.state.world(self.mesh).with_waves(&closed);
        let goals = self.composer.goals(&world);
        let wave = |name: &ServiceName| {
            let service = self.mesh.services.get(name)?;
            let wave = open_wave(
                &world,
                goals,
                service,
                |node| self.is_named(node),
                self.options.today,
            )?;
            Some((name.clone(), wave))
        };
        let waves: Waves = goals.keys().filter_map(wave).collect();
        if waves != self.waves {
            self.waves = waves;
            self.state.edit(); // invalidates the survey
        }
        Ok(())
    }

    /// Stores the progress of each deployment, and adds completed versions to the catalog.
    fn record_progress(&mut self) -> Result<(), StoreError> {
        let world = self.world();
        let (mut changed, mut completed) = (Vec::new(), Vec::new());
        for (name, stored) in &self.state.deployments.services {
            let Some(service) = self.mesh.services.get(name) else {
                continue;
            };
            let next = advanced(&world, service, stored, self.options.today);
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
            self.set_deployment(name, Some(next));
        }
        if completed.is_empty() {
            return self.commit(Vec::new());
        }
        let mut catalog = Catalog::load(self.store, &self.state)?;
        for (name, version, since) in completed {
            catalog.add(name, &version, since, true);
        }
        self.commit_catalog(catalog, Vec::new())
    }

    /// Halts the rollouts whose wave `node` failed. The failure of another service only ends them for this push.
    pub(super) fn halt_rollouts(&mut self, node: &NodeName, problem: &Problem) {
        let (Problem::NotReached(failure)
        | Problem::Refused(failure)
        | Problem::Uncertain(failure)
        | Problem::RolledBack { failure, .. }) = problem
        else {
            return;
        };
        let policies = self.sources.policies();
        let mut changed = Vec::new();
        for (name, wave) in self
            .waves
            .iter()
            .filter(|(_, wave)| wave.nodes.contains(node))
        {
            let Some(mut next) = self.state.deployments.services.get(name).cloned() else {
                continue;
            };
            // A machine activates a release, and so can roll it back, only after its migrations.
            next.is_migrated |= matches!(problem, Problem::RolledBack { .. });
            let has_waves = policies
                .get(name)
                .is_some_and(|policy| !policy.waves.is_empty());
            if (has_waves || wave.migrates)
                && failure.service.as_ref().is_none_or(|failed| failed == name)
            {
                next.halt.get_or_insert_with(|| Halt {
                    push: self.state.push,
                    node: node.clone(),
                    cause: describe(failure),
                });
                // The halt makes the machine current again, and verifying it would replace the failure in the journal.
                self.contacted.insert(node.clone());
            }
            changed.push((name.clone(), next));
        }
        for (name, next) in changed {
            self.set_deployment(&name, Some(next));
        }
    }

    /// Drops the targets whose release would lack a service only because their wave has not opened, while an earlier
    /// wave is being sent. A machine that may already run the service is never sent such a release, which would remove it.
    pub(super) fn postpone(&self, targets: &mut BTreeSet<NodeName>) {
        if self.state.deployments.services.is_empty() {
            return;
        }
        let world = self.world();
        let mut postponed = BTreeSet::new();
        for (name, goal) in self.composer.goals(&world) {
            let wave = self.waves.get(name);
            let Some(service) = self
                .mesh
                .services
                .get(name)
                .filter(|_| wave.is_some() || goal.is_halted)
            else {
                continue;
            };
            let is_moving = wave.is_some_and(|wave| !wave.nodes.is_disjoint(targets));
            for node in service.nodes.intersection(targets) {
                let machine = world.machine(node);
                let may_run_service = match machine.sent {
                    Some(_) => machine.holds(name).is_some(),
                    None => self.may_take_over(node),
                };
                let lacks_service = machine.holds_composed(name).is_none()
                    && select(&world, goal, service, node).is_none();
                // Two rollouts must not postpone each other's waves.
                if lacks_service && (is_moving || may_run_service) && !self.is_in_wave(node) {
                    postponed.insert(node.clone());
                }
            }
        }
        targets.retain(|node| !postponed.contains(node));
    }

    pub(super) fn is_in_wave(&self, node: &NodeName) -> bool {
        self.waves.values().any(|wave| wave.nodes.contains(node))
    }

    /// Replaces or removes a service's deployment. The next commit includes the change.
    fn set_deployment(&mut self, name: &ServiceName, deployment: Option<Deployment>) {
        if self.state.deployments.services.get(name) == deployment.as_ref() {
            return;
        }
        self.state.edit().deployments.set(name, deployment.clone());
        self.deployment_update
            .services
            .insert(name.clone(), deployment);
    }

    pub(super) fn commit_catalog(
        &mut self,
        catalog: Catalog,
        mut changes: Vec<Change>,
    ) -> Result<(), StoreError> {
        if let Some(chunks) = catalog.save(&mut changes) {
            self.state.edit().deployments.catalog.clone_from(&chunks);
            self.deployment_update.catalog = Some(chunks);
        }
        self.commit(changes)
    }
}

/// The failed step and its cause, like `check: command exited with 1`.
fn describe(failure: &Failure) -> String {
    let step = serde_json::to_value(failure.step).unwrap_or_default();
    let step = failure.exact_step().or(step.as_str()).unwrap_or_default();
    format!("{step}: {}", failure.message())
}

/// `stored`, updated with the machines' acknowledgements and without unused versions.
fn advanced(
    world: &World<'_>,
    service: &Service,
    stored: &Deployment,
    today: jiff::civil::Date,
) -> Deployment {
    let name = &service.name;
    let mut next = stored.clone();
    let updated = updated(world, service, stored.target);
    if !updated.is_empty() {
        next.is_migrated = true;
        // Putting the remaining machines on hold does not lift a halt.
        if updated.len() == service.nodes.len() {
            next.halt = None;
        }
        if next.halt.is_none()
            && reachable(world, service, today).all(|node| updated.contains(node))
        {
            next.is_complete = true;
            next.stable = Some(stored.target);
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
            .chain(next.stable),
    );
    next.versions.retain(|id, _| used.contains(id));
    next.unmarked = next.unmarked.filter(|id| used.contains(id));
    next
}
