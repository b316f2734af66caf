//! Rule 6, versions: chooses the version of a service for each machine.
//!
//! The *target* is the declared version, unless a rollback overrides it. Under a deploy policy, a machine gets the
//! target only if it already has it or is in the open wave. Other machines keep their version, with current credentials.
//! A halted rollout has no open wave, and until the migration has run a wave has one machine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::compose::World;
use crate::mesh::{DeployPolicy, Service};
use crate::state::deployment::Deployment;
use crate::state::manifest::ServiceManifest;
use crate::state::version::{Origin, Version};
use crate::types::{Digest, NodeName, ServiceName};

/// The goals of the services that have a deploy policy or a stored deployment.
pub(crate) type Goals = BTreeMap<ServiceName, Goal>;

/// The open wave of each rollout.
pub(crate) type Waves = BTreeMap<ServiceName, Wave>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Wave {
    pub nodes: BTreeSet<NodeName>,
    /// Whether the wave's only machine runs the migration.
    pub migrates: bool,
}

/// The version that a service should reach.
#[derive(Debug, Clone)]
pub(crate) struct Goal {
    pub declared: Arc<Version>,
    pub target: Arc<Version>,
    pub policy: Option<DeployPolicy>,
    pub is_halted: bool,
}

impl Goal {
    pub fn new(
        declared: Arc<Version>,
        policy: Option<DeployPolicy>,
        stored: Option<&Deployment>,
    ) -> Self {
        let in_force = stored.filter(|stored| stored.declared() == declared.id);
        let target = in_force.and_then(|stored| stored.versions.get(&stored.target));
        Self {
            target: Arc::clone(target.unwrap_or(&declared)),
            is_halted: policy.is_some() && in_force.is_some_and(|stored| stored.halt.is_some()),
            declared,
            policy,
        }
    }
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
    let is_in_wave = world.waves.is_none_or(|waves| {
        waves
            .get(name)
            .is_some_and(|wave| wave.nodes.contains(node))
    });
    if goal.policy.is_none() || (is_in_wave && !goal.is_halted) {
        return Some(target);
    }
    let stored = world.deployments.services.get(name)?;
    let current = match world.machine(node).holds(name) {
        // A take-over closes the accounts that another store minted, so new ones cannot wait for the machine's wave.
        // The reported marker only chooses among the stored versions.
        Some(manifest) => held(world, name, node).or_else(|| {
            identify(stored, name, manifest)
                .filter(|found| found.is_marked && !service.consumes.is_empty())
        })?,
        None => Selected {
            version: stored.versions.get(&stored.stable?)?,
            is_marked: true,
        },
    };
    match current.version.id == goal.target.id {
        true => Some(target),
        false => missing_provider(current.version, service)
            .is_none()
            .then_some(current),
    }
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
fn held<'a>(world: &World<'a>, name: &ServiceName, node: &NodeName) -> Option<Selected<'a>> {
    let stored = world.deployments.services.get(name)?;
    identify(stored, name, world.machine(node).holds_composed(name)?)
}

/// The machines of `service` that have acknowledged `version`.
pub(crate) fn updated(world: &World<'_>, service: &Service, version: Digest) -> BTreeSet<NodeName> {
    let is_updated = |node: &&NodeName| {
        held(world, &service.name, node).is_some_and(|held| held.version.id == version)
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
fn has_files_of(manifest: &ServiceManifest, version: &Version) -> bool {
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
