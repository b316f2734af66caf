//! Rollouts, migrations and rollbacks, checked independently of the production rules. A service's version is read from
//! its `version` file, never from the marker that the rules use.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::Arc;

use camino::Utf8Path;
use grid::testing::compose::sources::{SourceError, SourceFile, Sources};
use grid::testing::delivery::{
    DeliveryEvent, Dispatch, Outcome, Progress, QueryRequest, SendRequest, StepKind,
};
use grid::testing::mesh::{DeployPolicy, FileContent, Mesh, WaveSize};
use grid::testing::operations;
use grid::testing::push::{
    DeployOptions, Report, RollbackError, Verdict, retained_contents, roll_back,
};
use grid::testing::state::manifest::ServiceManifest;
use grid::testing::store::{Change, Store};
use grid::testing::types::{Command, Digest, NodeName, Secret, SecretName, ServiceName};

use super::courier::Courier;
use super::declared::NoFiles;
use super::history::History;
use super::leaders::Leaders;
use super::restarts;

/// The situations that the histories with rollouts must reach.
pub const TO_SEE: &[&str] = &[
    "second wave",
    "wave of several machines",
    "halted",
    "halt outlasts a push",
    "rebound during a halt",
    "resumed",
    "migrated",
    "migration failed",
    "rollback refused",
    "rollback delivered",
    "rebound during a rollback",
    "controller died during a rollout",
    "rebound in a wave",
    "restart that cannot wait",
    "restart halted",
    "verification in a wave",
    "follower changed after a migration",
    "follower held",
    "held by a shared source",
];

/// The wave sizes to choose from. The first means no `rollout`.
const WAVES: [&[usize]; 4] = [&[], &[1], &[1, 2], &[2]];

/// The inputs of a declared version: its file, its providers, and whether it migrates.
type Declaration = (Digest, Vec<ServiceName>, bool);

#[derive(Default)]
pub struct Model {
    pub options: DeployOptions,
    pub leaders: Leaders,
    /// The content of the shared source.
    pub shared_source: u32,
    /// The value of the secret.
    pub secret: u32,
    /// The versions that have been sent to a machine.
    delivered: BTreeSet<Digest>,
    /// The wave sizes of each service, and whether it migrates.
    policies: BTreeMap<ServiceName, (&'static [usize], bool)>,
    /// The versions declared at each push number. Pushes that store nothing share a number.
    pushed: BTreeSet<(u64, Digest)>,
    /// The versions that need no further migration.
    migrated: BTreeSet<Digest>,
    /// The halts and rollbacks that must still be in force.
    halts: BTreeMap<ServiceName, Declaration>,
    rollbacks: BTreeMap<ServiceName, Declaration>,
    /// The services whose rollout had a wave, or a failure, in this push.
    started: BTreeSet<ServiceName>,
    failed: BTreeSet<ServiceName>,
}

struct SharedSource {
    shared_source: u32,
    secret: u32,
}

impl Sources for SharedSource {
    fn template(&self, path: &Utf8Path) -> Result<String, SourceError> {
        NoFiles.template(path)
    }
    fn file(&self, _: &Utf8Path) -> Result<SourceFile, SourceError> {
        let bytes = self.shared_source.to_le_bytes();
        Ok(SourceFile {
            digest: Digest::of(&bytes),
            size: 4,
            bytes: Some(Arc::new(bytes.to_vec().into())),
        })
    }
    fn secret(&self, _: &SecretName) -> Result<Secret, SourceError> {
        Ok(Secret::new(secret_value(self.secret)))
    }
}

pub fn secret_value(nth: u32) -> String {
    format!("secret-number-{nth}")
}

pub fn version_of(name: &ServiceName, service: &ServiceManifest) -> Digest {
    let path = format!("services/{name}/version");
    service
        .files
        .iter()
        .find(|file| file.path.as_str() == path)
        .unwrap()
        .sha256
}

impl Model {
    pub fn set_policy(&mut self, name: ServiceName, waves: usize, migrates: bool) {
        self.options.keeps_all_versions = true;
        self.halts.remove(&name);
        match WAVES[waves % WAVES.len()] {
            [] if !migrates => self.policies.remove(&name),
            waves => self.policies.insert(name, (waves, migrates)),
        };
    }

    /// Adds `rollout`, `migrate` and `follows` to a mesh.
    pub fn declare_in(&self, mesh: &mut Mesh) {
        let policies = self.policies.iter().map(|(name, (waves, migrates))| {
            let mut policy = DeployPolicy::default();
            policy.waves = waves
                .iter()
                .map(|size| WaveSize::Machines(NonZeroUsize::new(*size).unwrap()))
                .collect();
            policy.migrate = migrates.then(|| Command::new(vec!["true".to_owned()]).unwrap());
            (name.clone(), policy)
        });
        mesh.policies = policies.collect();
        self.leaders.declare(mesh);
    }

    pub fn sources(&self) -> Arc<dyn Sources> {
        Arc::new(SharedSource {
            shared_source: self.shared_source,
            secret: self.secret,
        })
    }

    fn declaration(&self, mesh: &Mesh, name: &ServiceName) -> Option<Declaration> {
        let service = mesh.services.get(name)?;
        let FileContent::Inline(text) = &service.files[0].content else {
            unreachable!()
        };
        let migrates = self.policies.get(name).is_some_and(|policy| policy.1);
        Some((
            Digest::of(text.as_bytes()),
            service.consumes.keys().cloned().collect(),
            migrates,
        ))
    }
}

pub fn request_rollback(history: &mut History, name: &ServiceName, pushes_ago: Option<u64>) {
    let mesh = history.mesh();
    let Some(service) = mesh.services.get(name) else {
        return;
    };
    let mut store = history.store.borrow_mut();
    let before = store.state.clone();
    let to = pushes_ago.map(|ago| before.push.saturating_sub(ago));
    let model = &mut history.rollouts;
    let outcome = roll_back(&mesh, &[service], to, &mut *store, &model.sources(), None);
    match outcome.map_err(|(_, error)| error) {
        Ok(_) => {
            for other in mesh.services.keys() {
                if other == name || model.leaders.of(other).any(|leader| leader == name) {
                    model.halts.remove(other);
                    model.rollbacks.remove(other);
                }
            }
        }
        Err(RollbackError::NotKept { .. } | RollbackError::MissingProvider(_))
            if store.state == before =>
        {
            history.floor.coverage.saw("rollback refused")
        }
        Err(error) => history
            .floor
            .violate(format!("the rollback of {name} failed: {error}")),
    }
}

/// `grid rollback NAME --end`.
pub fn end_rollback(history: &mut History, name: &ServiceName) {
    let mesh = history.mesh();
    let mut store = history.store.borrow_mut();
    let Some(change) = operations::end_rollback(&mesh, &store.state, name) else {
        return;
    };
    store.commit(&[change]).unwrap();
    let model = &mut history.rollouts;
    for other in mesh.services.keys() {
        if other == name || model.leaders.of(other).any(|leader| leader == name) {
            model.halts.remove(other);
            model.rollbacks.remove(other);
        }
    }
}

pub fn before_push(history: &mut History, mesh: &Mesh) {
    let model = &mut history.rollouts;
    let declared: BTreeMap<_, _> = mesh
        .services
        .keys()
        .map(|name| (name, model.declaration(mesh, name).unwrap()))
        .collect();
    let number = history.store.borrow().state.push + 1;
    model
        .pushed
        .extend(declared.values().map(|declared| (number, declared.0)));
    model
        .halts
        .retain(|name, then| declared.get(name) == Some(then));
    model
        .rollbacks
        .retain(|name, then| declared.get(name) == Some(then));
    // A follower's rollback may end with its leader's.
    for name in mesh.services.keys() {
        if model
            .leaders
            .of(name)
            .any(|leader| !model.rollbacks.contains_key(leader))
            && model.rollbacks.remove(name).is_some()
        {
            model.halts.remove(name);
        }
    }
    if model.options.resume && !std::mem::take(&mut model.halts).is_empty() {
        history.floor.coverage.saw("resumed");
    }
    // A halt also ends once every machine of the service has the version, as after a lost receipt.
    model.halts.retain(|name, _| {
        let versions = |node: &NodeName| -> BTreeSet<Digest> {
            let store = history.store.borrow();
            let releases = store
                .state
                .fleet
                .get(node)
                .into_iter()
                .flat_map(|known| known.releases());
            releases
                .filter_map(|release| Some(version_of(name, release.services.get(name)?)))
                .collect()
        };
        let common = mesh.services[name]
            .nodes
            .iter()
            .map(versions)
            .reduce(|a, b| &a & &b)
            .unwrap_or_default();
        common.is_empty()
            || !(common.contains(&declared[name].0) || model.rollbacks.contains_key(name))
    });
    model.started.clear();
    model.failed.clear();
}

pub fn after_push(history: &mut History, mesh: &Mesh, report: Option<&Report>) {
    let (model, floor) = (&mut history.rollouts, &mut history.floor);
    model.options.resume = false;
    if !model.options.keeps_all_versions {
        return;
    }
    let Some(report) = report else {
        if !model.started.is_empty() {
            floor.coverage.saw("controller died during a rollout");
        }
        return;
    };
    for (name, service) in &mesh.services {
        if service.nodes.is_empty()
            || report
                .revoked
                .values()
                .any(|revoked| revoked.contains(name))
        {
            continue;
        }
        let declared = model.declaration(mesh, name).unwrap();
        let status = report.rollouts.get(name);
        let rolled_back_to = status.and_then(|status| status.rolled_back_to);
        let is_target = |version| {
            rolled_back_to.map_or(version == declared.0, |to| {
                model.pushed.contains(&(to, version))
            })
        };
        // A new machine gets the last completed version, which may be the target. That can leave nothing to halt.
        let has_target = |node: &NodeName| {
            let store = history.store.borrow();
            let held = store
                .state
                .fleet
                .get(node)
                .and_then(|known| known.holds(name));
            held.is_some_and(|held| is_target(version_of(name, held)))
        };
        if service.nodes.iter().all(has_target) {
            model.halts.remove(name);
        }
        if model.halts.contains_key(name) {
            floor.coverage.saw("halt outlasts a push");
        }
        let held = status.and_then(|status| status.held.as_ref());
        if let Some(held) = held {
            floor.coverage.saw(match held.shared_source {
                Some(_) => "held by a shared source",
                None => "follower held",
            });
        }
        if status.is_some_and(|status| status.restart_halt.is_some()) {
            floor.coverage.saw("restart halted");
        }
        if status.is_some_and(|status| status.version_halt().is_some()) {
            floor.coverage.saw("halted");
            model.halts.insert(name.clone(), declared.clone());
            if report.verdict() == Verdict::Done {
                floor.violate(format!("done, but the rollout of {name} is halted"));
            }
        } else if model.halts.contains_key(name) || model.failed.contains(name) {
            floor.violate(format!("the rollout of {name} should be halted"));
        }
        if rolled_back_to.is_some() {
            model.rollbacks.insert(name.clone(), declared.clone());
        } else if model.rollbacks.contains_key(name) {
            floor.violate(format!(
                "the rollback of {name} ended without a new version"
            ));
        }
        for node in service
            .nodes
            .iter()
            .filter(|node| report.verdict() == Verdict::Done && mesh.nodes[*node].hold.is_none())
        {
            let Some(running) = floor.machine(node).running.get(name) else {
                continue;
            };
            let running = version_of(name, running);
            if held.is_some_and(|held| held.nodes.contains(node)) {
                continue;
            }
            if !is_target(running) {
                floor.violate(format!("done, but {node} runs the wrong version of {name}"));
            } else if running != declared.0 {
                floor.coverage.saw("rollback delivered");
            }
        }
    }
    let mut store = history.store.borrow_mut();
    let state = store.state.clone();
    let retained = retained_contents(&mut *store, &state).unwrap();
    store.commit(&[Change::KeepContents(retained)]).unwrap();
}

/// Checks each round before passing it to the courier.
pub struct Observer<'a, 'c> {
    pub courier: &'a mut Courier<'c>,
    pub model: &'a mut Model,
}

impl Observer<'_, '_> {
    /// A follower's new version must come in a round after the migration of each leader's declared version.
    fn check_followers(&mut self, requests: &[SendRequest]) {
        let (model, floor) = (&mut *self.model, &mut *self.courier.floor);
        for request in requests {
            for (name, service) in &request.bundle.manifest.services {
                let is_new = model.delivered.insert(version_of(name, service));
                for leader in model.leaders.of(name).filter(|_| is_new) {
                    let (version, _, migrates) = model.declaration(&floor.mesh, leader).unwrap();
                    if migrates && !model.migrated.contains(&version) {
                        floor.violate(format!("{name} is ahead of the migration of {leader}"));
                    } else if model.halts.contains_key(leader) || model.failed.contains(leader) {
                        floor.violate(format!("{name} changes although {leader} is halted"));
                    } else if migrates {
                        floor.coverage.saw("follower changed after a migration");
                    }
                }
            }
        }
    }

    /// Returns the machines that the round moves to another version of `name` under a rollout.
    fn check_round(&mut self, name: &ServiceName, requests: &[SendRequest]) -> BTreeSet<NodeName> {
        let (model, floor) = (&mut *self.model, &mut *self.courier.floor);
        let (waves, migrates) = model.policies.get(name).copied().unwrap_or_default();
        if let Some(largest) = waves.iter().max() {
            restarts::check_round(floor, name, *largest, requests);
        }
        let (mut updated, mut migrations) = (BTreeSet::new(), 0);
        for request in requests {
            let (node, release) = (&request.target.node.name, &request.bundle.manifest);
            let Some(new) = release.services.get(name) else {
                continue;
            };
            let version = version_of(name, new);
            let old = floor.store.borrow().state.fleet[node].holds(name).cloned();
            // A forgotten service counts as new on its machine.
            let old = old.filter(|_| !request.bundle.said_gone.contains(name));
            if release.migrations().contains_key(name) {
                migrations += 1;
                if model.rollbacks.contains_key(name) || model.halts.contains_key(name) {
                    floor.violate(format!("{name} migrates during a rollback or a halt"));
                }
            } else if model.migrated.insert(version) && migrates {
                floor.violate(format!("{node} gets {name} before its migration"));
            }
            match old {
                Some(old) if version_of(name, &old) != version => {
                    updated.insert(node.clone());
                }
                Some(old) if old.bindings != new.bindings => {
                    if model.halts.contains_key(name) {
                        floor.coverage.saw("rebound during a halt");
                    }
                    if model.rollbacks.contains_key(name) {
                        floor.coverage.saw("rebound during a rollback");
                    }
                }
                _ => {}
            }
        }
        if migrations > 1 {
            floor.violate(format!("{name} migrates on {migrations} machines at once"));
        }
        if !updated.is_empty() && (model.halts.contains_key(name) || model.failed.contains(name)) {
            floor.violate(format!(
                "the rollout of {name} continues to {updated:?} after a failure"
            ));
        }
        let Some(largest) = waves.iter().max().filter(|_| !updated.is_empty()) else {
            return BTreeSet::new();
        };
        if updated.len() > *largest {
            floor.violate(format!("a wave of {name} is too large: {updated:?}"));
        }
        if updated.len() > 1 {
            floor.coverage.saw("wave of several machines");
        }
        if !model.started.insert(name.clone()) {
            floor.coverage.saw("second wave");
        }
        updated
    }
}

impl Dispatch for Observer<'_, '_> {
    fn send(&mut self, requests: Vec<SendRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        if !self.model.options.keeps_all_versions {
            return self.courier.send(requests, hear);
        }
        self.check_followers(&requests);
        let names: Vec<ServiceName> = self.courier.floor.mesh.services.keys().cloned().collect();
        let waves: Vec<_> = names
            .iter()
            .map(|name| (name, self.check_round(name, &requests)))
            .collect();
        // A migration counts as run from now on, in case the controller dies, unless its send is refused.
        let mut first_migrations = Vec::new();
        for release in requests.iter().map(|request| &request.bundle.manifest) {
            for name in release.migrations().keys() {
                let version = version_of(name, &release.services[name]);
                if self.model.migrated.insert(version) {
                    first_migrations.push((release.node.clone(), name.clone(), version));
                }
            }
        }
        let mut seen = Vec::new();
        self.courier.send(requests, &mut |node, event| {
            if let DeliveryEvent::Settled(outcome) = &event {
                for (_, name, version) in first_migrations.iter().filter(|(on, ..)| on == node) {
                    match outcome {
                        Outcome::Refused(_) | Outcome::NotReached(_) | Outcome::Fenced { .. } => {
                            self.model.migrated.remove(version);
                            seen.push("migration failed");
                        }
                        Outcome::RolledBack { failure, .. }
                            if failure.step.kind == StepKind::Migrate =>
                        {
                            self.model.migrated.remove(version);
                            seen.push("rolled back before the migration");
                        }
                        Outcome::RolledBack { .. } => {
                            let (step, service) = ("migrated".to_owned(), Some(name.clone()));
                            hear(
                                node,
                                DeliveryEvent::Progress(Progress::Step { step, service }),
                            );
                        }
                        _ => seen.push("migrated"),
                    }
                }
                if !matches!(outcome, Outcome::Applied(_) | Outcome::Fenced { .. }) {
                    let culprit = match outcome {
                        Outcome::RolledBack { failure, .. } => failure.service.as_ref(),
                        _ => None,
                    };
                    let failed = waves.iter().filter(|(name, wave)| {
                        wave.contains(node) && culprit.is_none_or(|culprit| culprit == *name)
                    });
                    self.model
                        .failed
                        .extend(failed.map(|(name, _)| (*name).clone()));
                }
            }
            hear(node, event);
        });
        seen.into_iter()
            .for_each(|what| self.courier.floor.coverage.saw(what));
    }

    fn ask(
        &mut self,
        questions: Vec<QueryRequest>,
        hear: &mut dyn FnMut(&NodeName, DeliveryEvent),
    ) {
        self.courier.ask(questions, hear);
    }
}
