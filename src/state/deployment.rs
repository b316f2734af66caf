//! The stored state of rollouts and rollbacks. Progress is not stored: it follows from the machines' releases.
//!
//! The serialized types may only gain optional fields.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::data::DataRecords;
use super::drains::OpenDrains;
use super::health::HealthRecords;
use super::maintenance::Windows;
use super::version::{Chunks, Version};
use crate::mesh::Mesh;
use crate::types::{Digest, NodeName, ServiceName};

/// The rollouts, rollbacks and kept versions of a mesh.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Deployments {
    /// The services that have a deploy policy, are rolled back, or share a source with an unfinished version.
    pub(crate) services: BTreeMap<ServiceName, Deployment>,
    /// The list of every service's kept versions. Composition does not need it, so it is loaded on demand.
    pub(crate) catalog: Chunks,
    pub(crate) drains: OpenDrains,
    pub(crate) data: DataRecords,
    pub(crate) health: HealthRecords,
    pub(crate) images: super::images::ImageRecords,
    pub(crate) maintenance: Windows,
    /// The [deployed record](super::deployed) as a compressed document, which many commands need not parse.
    pub(crate) deployed: Vec<u8>,
}

/// A change to [`Deployments`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeploymentUpdate {
    /// `None` removes the service's entry.
    pub(crate) services: BTreeMap<ServiceName, Option<Deployment>>,
    pub(crate) catalog: Option<Chunks>,
    pub(crate) drains: Option<OpenDrains>,
    pub(crate) data: Option<Box<DataRecords>>,
    pub(crate) health: Option<HealthRecords>,
    pub(crate) images: Option<super::images::ImageRecords>,
    pub(crate) maintenance: Option<Windows>,
    pub(crate) deployed: Option<Vec<u8>>,
}

impl Deployments {
    pub(crate) fn set(&mut self, name: &ServiceName, deployment: Option<Deployment>) {
        match deployment {
            Some(deployment) => self.services.insert(name.clone(), deployment),
            None => self.services.remove(name),
        };
    }

    pub(crate) fn apply(&mut self, update: &DeploymentUpdate) {
        for (name, deployment) in &update.services {
            self.set(name, deployment.clone());
        }
        if let Some(catalog) = &update.catalog {
            self.catalog.clone_from(catalog);
        }
        if let Some(images) = &update.images {
            self.images.clone_from(images);
        }
        if let Some(windows) = &update.maintenance {
            self.maintenance.clone_from(windows);
        }
        if let Some(deployed) = &update.deployed {
            self.deployed.clone_from(deployed);
        }
        if let Some(health) = &update.health {
            self.health.clone_from(health);
        }
        if let Some(data) = &update.data {
            self.data.clone_from(data);
        }
        if let Some(drains) = &update.drains {
            self.drains.clone_from(drains);
        }
    }

    /// The service whose rollback has taken `name` along, or else `name`.
    pub(crate) fn rollback_origin<'a>(
        &self,
        mesh: &'a Mesh,
        name: &'a ServiceName,
    ) -> &'a ServiceName {
        let mut chain = [name].into_iter().chain(mesh.leaders(name));
        let origin = chain.find(|other| {
            let rollback = self.services.get(*other).and_then(|stored| stored.rollback);
            rollback.is_some_and(|rollback| !rollback.follows_leader)
        });
        origin.unwrap_or(name)
    }

    /// The versions that composition may need.
    pub(crate) fn versions(&self) -> impl Iterator<Item = &Arc<Version>> {
        self.services
            .values()
            .flat_map(|deployment| deployment.versions.values())
    }

    /// The stored contents of those versions and of the catalog itself.
    pub(crate) fn contents(&self) -> impl Iterator<Item = Digest> {
        let files = self.versions().flat_map(|version| version.contents());
        files.chain(self.catalog.iter().copied())
    }
}

/// One service's progress towards a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Deployment {
    /// The version that every machine should have.
    pub target: Digest,
    /// The push that started delivering the target.
    pub since: u64,
    /// Whether the target has reached every machine that is not on hold.
    pub is_complete: bool,
    /// Whether the target's migration has run or is unnecessary.
    pub is_migrated: bool,
    /// The version for new machines: the last one that was complete, or the target of a rollback.
    pub stable: Option<Digest>,
    /// The version that the service had before it got a deploy policy. Its releases have no marker.
    pub unmarked: Option<Digest>,
    pub halt: Option<Halt>,
    /// The push of the last halt whose cause a rollback would keep, such as `setup` or a secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub halted_outside_version: Option<u64>,
    /// The failure that halted the restarts for an input outside the version, such as a secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_halt: Option<RestartHalt>,
    /// The machines on which the target has passed its soak.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub soaked: BTreeSet<NodeName>,
    /// Whether the halt comes from a health test, so that the machines with the target return to the stable version.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_reverted: bool,
    /// The machine that must run the migration again. The others keep the service as it is until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migrates_on: Option<NodeName>,
    pub rollback: Option<Rollback>,
    /// Further versions that a rollback overrides although it does not last, such as earlier failed ones.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overridden: BTreeSet<Digest>,
    /// The versions named above, and those that a machine may have.
    pub versions: BTreeMap<Digest, Arc<Version>>,
}

impl Deployment {
    /// Starts delivering `target` in `push`, keeping the versions of the `previous` deployment.
    pub fn start(target: Arc<Version>, push: u64, previous: Option<&Self>) -> Self {
        let id = target.id;
        let stable = previous.and_then(|previous| previous.stable);
        let mut versions = previous
            .map(|previous| previous.versions.clone())
            .unwrap_or_default();
        versions.insert(id, target);
        Self {
            target: id,
            since: push,
            is_complete: false,
            is_migrated: stable == Some(id),
            stable,
            unmarked: previous.and_then(|previous| previous.unmarked),
            halt: None,
            halted_outside_version: None,
            restart_halt: None,
            soaked: BTreeSet::new(),
            is_reverted: false,
            migrates_on: None,
            rollback: None,
            overridden: BTreeSet::new(),
            versions,
        }
    }

    /// Whether the target is a new version that has yet to complete its rollout.
    pub fn is_on_trial(&self) -> bool {
        !self.is_complete && self.rollback.is_none() && self.stable != Some(self.target)
    }

    /// Whether the deployment lasts while a checkout declares `version`.
    pub fn applies_to(&self, version: Digest) -> bool {
        self.declared() == version
            || self.overridden.contains(&version)
            || (self.has_lasting_rollback() && version != self.target)
    }

    pub fn has_lasting_rollback(&self) -> bool {
        self.rollback.is_some_and(|rollback| rollback.lasts)
    }

    /// A version under which the deployment lasts, for a push that takes none from the checkout. The store has only the
    /// ID of a version that has failed everywhere, but its rollback never renders it.
    pub fn stand_in(&self) -> Option<Arc<Version>> {
        let id = self.declared();
        self.versions.get(&id).cloned().or_else(|| {
            let target = Version::clone(self.versions.get(&self.target)?);
            Some(Arc::new(Version { id, ..target }))
        })
    }

    /// The version that was last pushed.
    pub fn declared(&self) -> Digest {
        self.rollback
            .map_or(self.target, |rollback| rollback.declared)
    }
}

/// The failure that halted a rollout.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Halt {
    /// The push in which the machine failed.
    pub push: u64,
    /// The machine.
    pub node: NodeName,
    /// The cause, one line.
    pub cause: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RestartHalt {
    pub halt: Halt,
    /// The digest of the service's files in the failed send. The halt ends when that machine's files change.
    pub inputs: Digest,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rollback {
    /// The push that first delivered the target.
    pub to: u64,
    /// The declared version that the rollback overrides.
    pub declared: Digest,
    /// Whether the service was rolled back with the one that it follows. Both rollbacks then end together.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_leader: bool,
    /// Whether it overrides every version but its target. Otherwise any new version ends it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lasts: bool,
}
