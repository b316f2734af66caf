//! Rule 6, versions: chooses the version of a service for each machine.
//!
//! The *target* is the declared version, unless a rollback overrides it. Under a deploy policy, a machine gets the
//! target only if it already has it or is in the open wave. Other machines keep their version, with current credentials.
//! A halted rollout has no open wave, and until the migration has run a wave has one machine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use camino::Utf8PathBuf;

use super::migrations::starts_without_data;
use crate::compose::World;
use crate::compose::schedule::Outlook;
use crate::compose::sources::normalize;
use crate::mesh::{DeployPolicy, Service};
use crate::state::deployment::Deployment;
use crate::state::manifest::ServiceManifest;
use crate::state::version::{Origin, Version};
use crate::types::{Digest, NodeName, ServiceName};

/// The goals of the services that have or need a stored deployment.
pub(crate) type Goals = BTreeMap<ServiceName, Goal>;

/// The version that a service should reach.
#[derive(Debug, Clone)]
pub struct Goal {
    pub(crate) declared: Arc<Version>,
    pub(crate) target: Arc<Version>,
    pub policy: Option<DeployPolicy>,
    /// Whether the stored deployment still applies. Otherwise the next push starts another.
    pub is_started: bool,
    pub is_halted: bool,
    /// Whether the target shares a changed source with an unfinished or rolled-back version of another service.
    pub shares_change: bool,
    /// Set by rule 7, if the service must keep its version.
    pub(crate) held: Option<Held>,
}

impl Goal {
    /// `stored` must be a deployment of the `declared` version.
    pub(crate) fn new(
        declared: Arc<Version>,
        policy: Option<DeployPolicy>,
        stored: Option<&Deployment>,
    ) -> Self {
        let target = stored.and_then(|stored| stored.versions.get(&stored.target));
        Self {
            target: Arc::clone(target.unwrap_or(&declared)),
            is_started: stored.is_some(),
            is_halted: policy.is_some() && stored.is_some_and(|stored| stored.halt.is_some()),
            shares_change: false,
            held: None,
            declared,
            policy,
        }
    }

    /// Whether the service needs a stored deployment even without a rollback.
    pub fn needs_deployment(&self) -> bool {
        self.policy.is_some() || self.shares_change
    }

    /// The policy, if it has waves.
    pub fn rollout(&self) -> Option<&DeployPolicy> {
        self.policy
            .as_ref()
            .filter(|policy| !policy.waves.is_empty())
    }
}

/// The reason that a service keeps its version because of another service, its *leader*.
#[derive(Debug, Clone)]
pub(crate) struct Held {
    pub leader: ServiceName,
    pub state: LeaderState,
    /// The changed sources and templates that both deliver. Empty if the service `follows` the leader.
    pub shared: BTreeSet<Utf8PathBuf>,
}

/// The state of a version that holds other services.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LeaderState {
    /// The version has yet to reach every machine that is not on hold.
    Unfinished,
    /// The version's migration or rollout failed.
    Halted,
    /// A rollback overrides the version.
    RolledBack,
}

/// A version on a machine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Selected<'a> {
    pub version: &'a Arc<Version>,
    /// Whether the release names the version in a marker file.
    pub is_marked: bool,
}

/// The version of `service` for `node`, or `None` if the machine must keep the service as it is, or stay without it.
pub(crate) fn select<'a>(
    world: &World<'a>,
    goal: &'a Goal,
    service: &Service,
    node: &NodeName,
) -> Option<Selected<'a>> {
    let name = &service.name;
    let target = Selected {
        version: &goal.target,
        is_marked: goal.policy.is_some(),
    };
    // Outside a push there are no waves, and composition gives the state after the last one.
    let is_in_wave = world.schedule.is_none_or(|schedule| {
        schedule
            .waves
            .get(name)
            .is_some_and(|wave| wave.nodes.contains(node))
    });
    if !is_in_wave
        && world
            .deployments
            .services
            .get(name)
            .is_some_and(|stored| stored.migrates_on.is_some())
    {
        return None;
    }
    let gets_target = match &goal.held {
        None => goal.policy.is_none() || (is_in_wave && !goal.is_halted),
        Some(held) => is_exempt(world, goal, held, service, node),
    };
    if gets_target {
        return Some(target);
    }
    let stored = world.deployments.services.get(name)?;
    let current = match world.machine(node).holds(name) {
        // A take-over closes the accounts that another store minted, so new ones cannot wait for the machine's wave.
        // The reported marker only chooses among the stored versions.
        Some(manifest) => acknowledged(world, name, node).or_else(|| {
            let cannot_wait = !service.consumes.is_empty() || goal.held.is_some();
            identify(stored, name, manifest).filter(|found| found.is_marked && cannot_wait)
        })?,
        None if goal.held.is_none() && starts_without_data(world, goal, service, node) => {
            return None;
        }
        None => Selected {
            version: version_for_new_machine(world, goal, name)?,
            is_marked: true,
        },
    };
    let stable = stored
        .stable
        .filter(|_| stored.is_reverted && goal.is_halted)
        .and_then(|id| stored.versions.get(&id));
    if current.version.id == goal.target.id {
        Some(
            match stable.filter(|stable| missing_provider(stable, service).is_none()) {
                Some(version) => Selected {
                    version,
                    is_marked: true,
                },
                None => target,
            },
        )
    } else {
        missing_provider(current.version, service)
            .is_none()
            .then_some(current)
    }
}

/// The stable version, unless it could meet data that a later one has migrated. That is so after a restore of such
/// data, and may be so after the loss of every machine, since the store may be older than the data.
fn version_for_new_machine<'a>(
    world: &World<'a>,
    goal: &Goal,
    name: &ServiceName,
) -> Option<&'a Arc<Version>> {
    let stored = world.deployments.services.get(name)?;
    let stable = stored.versions.get(&stored.stable?)?;
    if stable.id == goal.target.id {
        return Some(stable);
    }
    let leader = goal.held.as_ref().map_or(name, |held| &held.leader);
    let is_running = runs_stable_version(world, name) || runs_stable_version(world, leader);
    // Without a further wave, the machine would stay without the service.
    let is_stuck = goal.is_halted
        || goal
            .held
            .as_ref()
            .is_some_and(|held| held.state != LeaderState::Unfinished);
    (is_running || (is_stuck && !has_data_of_other_version(world, leader))).then_some(stable)
}

fn runs_stable_version(world: &World<'_>, name: &ServiceName) -> bool {
    let stable = world
        .deployments
        .services
        .get(name)
        .and_then(|stored| stored.stable);
    let holders = world
        .uses
        .holders(name)
        .filter(|node| !world.is_elsewhere(node));
    holders
        .filter_map(|node| acknowledged(world, name, node))
        .any(|held| Some(held.version.id) == stable)
}

/// Whether a restore gave `name` data that its stable version did not migrate.
fn has_data_of_other_version(world: &World<'_>, name: &ServiceName) -> bool {
    let stable = world
        .deployments
        .services
        .get(name)
        .and_then(|stored| stored.stable);
    let records = world.deployments.data.services.values();
    let mut restored = records.filter_map(|data| data.restored_schemas.get(name));
    restored.any(|schema| schema.version.map(|version| version.id) != stable)
}

/// Whether a held service gets its target on `node` anyway: the machine has the shared change already, or another
/// store delivered the service, which a release cannot keep and would otherwise remove.
fn is_exempt(
    world: &World<'_>,
    goal: &Goal,
    held: &Held,
    service: &Service,
    node: &NodeName,
) -> bool {
    // Without an instance to keep, the service starts with its target after the move, so a standby send builds that.
    if world.outlook() == Some(Outlook::AfterMoves)
        && held.state == LeaderState::Unfinished
        && world.uses.holders(&service.name).next().is_none()
    {
        return true;
    }
    let machine = world.machine(node);
    if machine.holds_reported(&service.name).is_some() {
        let wave = world
            .schedule
            .and_then(|schedule| schedule.waves.get(&held.leader));
        let is_sent_with_leader = wave.is_some_and(|wave| wave.nodes.contains(node));
        return goal.policy.is_none() || (is_sent_with_leader && service.consumes.is_empty());
    }
    let Some(manifest) = machine
        .holds(&service.name)
        .filter(|_| goal.policy.is_none())
    else {
        return false;
    };
    let present: BTreeSet<Digest> = manifest.files.digests().into_iter().collect();
    let sources = goal.target.sources();
    let mut shared = sources
        .filter(|(path, ..)| held.shared.contains(normalize(path)))
        .peekable();
    shared.peek().is_some() && shared.all(|(_, digest, _)| present.contains(&digest))
}

/// A provider that `version` needs and `service` no longer consumes. No binding can be composed for it.
pub(crate) fn missing_provider<'a>(
    version: &'a Version,
    service: &Service,
) -> Option<&'a ServiceName> {
    let mut needed = version.definition.consumes.iter();
    needed.find(|provider| !service.consumes.contains_key(*provider))
}

/// The version that `node` last acknowledged, if it is known.
pub(super) fn acknowledged<'a>(
    world: &World<'a>,
    name: &ServiceName,
    node: &NodeName,
) -> Option<Selected<'a>> {
    let stored = world.deployments.services.get(name)?;
    identify(stored, name, world.machine(node).holds_composed(name)?)
}

/// The machines of `service` that have acknowledged `version`.
pub(crate) fn updated(world: &World<'_>, service: &Service, version: Digest) -> BTreeSet<NodeName> {
    let is_updated = |node: &&NodeName| {
        acknowledged(world, &service.name, node).is_some_and(|held| held.version.id == version)
    };
    service.nodes.iter().filter(is_updated).cloned().collect()
}

/// The stored version that `manifest` was rendered from.
pub(crate) fn identify<'a>(
    stored: &'a Deployment,
    name: &ServiceName,
    manifest: &ServiceManifest,
) -> Option<Selected<'a>> {
    let path = format!("commands/{name}/{}", Version::MARKER);
    let marker = manifest
        .files
        .iter()
        .find(|file| file.path.as_str() == path);
    let version = match marker {
        Some(marker) => stored
            .versions
            .values()
            .find(|version| Digest::of(version.id.to_string().as_bytes()) == marker.sha256),
        None => stored
            .versions
            .get(&stored.unmarked?)
            .filter(|version| has_files_of(manifest, version)),
    }?;
    Some(Selected {
        version,
        is_marked: marker.is_some(),
    })
}

/// Whether `manifest` has every file of `version` that is not a template.
pub(crate) fn has_files_of(manifest: &ServiceManifest, version: &Version) -> bool {
    let present: BTreeSet<Digest> = manifest.files.iter().map(|file| file.sha256).collect();
    version
        .definition
        .files
        .iter()
        .all(|file| match &file.content {
            Origin::Inline(text) => present.contains(&Digest::of(text.as_bytes())),
            Origin::Source { sha256, .. } => present.contains(sha256),
            Origin::Template(_) => true,
        })
}
