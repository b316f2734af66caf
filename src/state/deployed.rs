//! The deployed record: the mesh as its machines have acknowledged it. Commands that do not deploy work from it.
//!
//! These types are stored, so they may only gain optional fields. Entries are stored parsed: the same TOML could later
//! give other settings, if grid's defaults or the files that it names change.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8PathBuf;
use serde::{Deserialize, Serialize};

use super::notes::Note;
use super::sent::Fleet;
use super::version::Chunks;
use crate::mesh::{DeployPolicy, Mesh, Node, SecretSource, Service};
use crate::types::{Digest, NodeName, SecretName, ServiceName};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Deployed {
    pub settings: Slot<SettingsEntry>,
    pub nodes: BTreeMap<NodeName, Slot<Node>>,
    pub services: BTreeMap<ServiceName, Slot<ServiceEntry>>,
    /// The machines on which each service belongs. A revocation, a loss or `grid forget` leaves them.
    pub instances: BTreeMap<ServiceName, BTreeMap<NodeName, Note>>,
    /// The removed services for whose data each new one has waited.
    pub predecessors: BTreeMap<ServiceName, BTreeSet<ServiceName>>,
    /// The secrets whose values the store can give. It never has a command or a variable.
    pub secrets: BTreeMap<SecretName, SecretSource>,
    /// The last values that pushes without code have replaced, the oldest first.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub replaced_secrets: BTreeMap<SecretName, Vec<ReplacedValue>>,
    /// The stored form of each version that a note names.
    pub versions: BTreeMap<Digest, Chunks>,
}

/// A former value of a secret.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct ReplacedValue {
    pub digest: Digest,
    /// The push that replaced it.
    pub push: u64,
}

/// An entry, and the one that may replace it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Slot<T> {
    pub deployed: Option<T>,
    pub proposed: Option<Proposal<T>>,
}

/// An entry that a push is sending, and that no machine has acknowledged yet.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Proposal<T> {
    pub push: u64,
    pub entry: T,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct SettingsEntry {
    /// Without machines, services and secrets.
    pub mesh: Mesh,
    /// The templates of the site daemon.
    pub templates: BTreeMap<Utf8PathBuf, String>,
    /// All declared services.
    pub services: BTreeSet<ServiceName>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct ServiceEntry {
    /// Of its files, only the templates and those with an absolute path. The version has them all.
    pub service: Service,
    pub policy: Option<DeployPolicy>,
    /// The template of a custom provider.
    pub templates: BTreeMap<Utf8PathBuf, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uncommitted: Option<Uncommitted>,
}

/// The changes that a service was deployed with, and that no commit had.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Uncommitted {
    /// Stands for the author's host and directory.
    pub checkout: Digest,
    pub author: String,
    pub committed: InputDigests,
}

/// The digests of a service's inputs.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct InputDigests {
    /// Git's blob IDs, by path from the declaration. `None` for an absent file.
    pub files: BTreeMap<String, Option<String>>,
    /// The service's part of the declaration, with the declaration's changed files.
    pub entry: Option<(Digest, Vec<Utf8PathBuf>)>,
}

impl<T> Default for Slot<T> {
    fn default() -> Self {
        Self {
            deployed: None,
            proposed: None,
        }
    }
}

impl<T: PartialEq> Slot<T> {
    pub fn propose(&mut self, entry: T, push: u64) {
        if self.deployed.as_ref() != Some(&entry) {
            self.proposed = Some(Proposal { push, entry });
        }
    }

    /// Makes the proposal of `push` the deployed entry. Returns whether there was one.
    pub fn accept(&mut self, push: u64) -> bool {
        let Some(proposal) = self.proposed.take_if(|proposal| proposal.push == push) else {
            return false;
        };
        self.deployed = Some(proposal.entry);
        true
    }

    /// The deployed entry, or else the first one, whose send has an unknown result.
    pub fn possible(&self) -> Option<&T> {
        let proposed = self.proposed.as_ref().map(|proposal| &proposal.entry);
        self.deployed.as_ref().or(proposed)
    }

    /// Drops the proposal, unless one of the `open` pushes made it. Returns whether an entry remains.
    fn prune(&mut self, open: &BTreeSet<u64>) -> bool {
        self.proposed
            .take_if(|proposal| !open.contains(&proposal.push));
        self.possible().is_some()
    }
}

impl Deployed {
    pub fn entry(&self, name: &ServiceName) -> Option<&ServiceEntry> {
        self.services.get(name)?.deployed.as_ref()
    }

    pub fn instances(
        &self,
        name: &ServiceName,
    ) -> impl Iterator<Item = (&NodeName, &Note)> + use<'_> {
        self.instances.get(name).into_iter().flatten()
    }

    /// The digest of the value of `secret` in each instance that reads it. `None` where that cannot be told.
    pub fn digests_of(&self, secret: &SecretName) -> impl Iterator<Item = Option<Digest>> {
        let notes = self.instances.values().flat_map(BTreeMap::values);
        notes.filter_map(move |note| note.secrets.get(secret).copied())
    }

    /// The push that replaced a checkout's `value` of `secret`, unless that value is deployed again.
    pub fn push_that_replaced(
        &self,
        secret: &SecretName,
        value: impl FnOnce() -> Option<Digest>,
    ) -> Option<u64> {
        let (replaced, value) = (self.replaced_secrets.get(secret)?, value()?);
        let held: BTreeSet<_> = self.digests_of(secret).flatten().collect();
        let found = replaced.iter().find(|one| one.digest == value)?;
        (held != BTreeSet::from([value])).then_some(found.push)
    }

    /// Notes the values of `secrets` that an instance had `before` `push`, and no longer has. Returns whether there are any.
    pub fn note_replaced(&mut self, before: &Self, secrets: &[&SecretName], push: u64) -> bool {
        const KEPT_VALUES: usize = 16;
        let mut has_replaced = false;
        for (service, notes) in &self.instances {
            for (node, note) in notes {
                let earlier = before.instances.get(service).and_then(|all| all.get(node));
                for &secret in secrets {
                    let digest = |note: &Note| note.secrets.get(secret).copied().flatten();
                    let values = earlier.and_then(digest).zip(digest(note));
                    let Some((old, new)) = values.filter(|(old, new)| old != new) else {
                        continue;
                    };
                    let replaced = self.replaced_secrets.entry(secret.clone()).or_default();
                    replaced.retain(|one| ![old, new].contains(&one.digest));
                    replaced.push(ReplacedValue { digest: old, push });
                    replaced.drain(..replaced.len().saturating_sub(KEPT_VALUES));
                    has_replaced = true;
                }
            }
        }
        has_replaced
    }

    /// Returns to the copies from `before` of those `secrets` whose instances have no new value. Returns whether one differed.
    pub fn restore_copies(&mut self, before: &Self, secrets: &[&SecretName]) -> bool {
        let mut has_restored = false;
        for &secret in secrets {
            let earlier: BTreeSet<_> = before.digests_of(secret).collect();
            let has_new_value = self.digests_of(secret).any(|one| !earlier.contains(&one));
            if let Some(copy) = before.secrets.get(secret).filter(|_| !has_new_value) {
                let attempted = self.secrets.insert(secret.clone(), copy.clone());
                has_restored |= attempted.as_ref() != Some(copy);
            }
        }
        has_restored
    }

    /// Takes in the releases that the machines have acknowledged. Returns the services whose entry has changed.
    /// A push may die before it calls this, so every reader of the record does.
    pub fn acknowledge(&mut self, fleet: &Fleet) -> BTreeSet<ServiceName> {
        let mut changed = BTreeSet::new();
        for (node, machine) in fleet {
            let Some((sent, notes)) = machine.sent.as_ref().zip(machine.release_notes()) else {
                continue;
            };
            self.settings.accept(notes.push);
            // A former address may have had the same release.
            if let Some(slot) = self.nodes.get_mut(node)
                && (slot.proposed.as_ref()).is_some_and(|new| sent.at.is_at(&new.entry))
            {
                slot.accept(notes.push);
            }
            for name in &notes.rendered {
                let slot = self.services.get_mut(name);
                if slot.is_some_and(|slot| slot.accept(notes.push)) {
                    changed.insert(name.clone());
                }
            }
            for name in &notes.removed {
                if let Some(instances) = self.instances.get_mut(name) {
                    instances.remove(node);
                }
            }
            for (name, note) in &notes.services {
                if machine.holds(name).is_some() {
                    let instances = self.instances.entry(name.clone()).or_default();
                    instances.insert(node.clone(), note.clone());
                }
            }
        }
        changed
    }

    /// Drops the proposals that no machine can acknowledge any longer, and the versions that no note names.
    pub fn prune(&mut self, fleet: &Fleet) {
        let attempts = fleet.values().filter_map(|machine| {
            let release = &machine.attempt.as_ref()?.manifest;
            machine.notes.get(&release.digest())
        });
        let open = attempts.map(|notes| notes.push).collect();
        self.settings.prune(&open);
        self.nodes.retain(|_, slot| slot.prune(&open));
        self.services.retain(|_, slot| slot.prune(&open));
        self.instances.retain(|_, instances| !instances.is_empty());

        let releases = fleet.values().flat_map(|machine| machine.notes.values());
        let notes = releases.flat_map(|notes| notes.services.values());
        let notes = notes.chain(self.instances.values().flat_map(BTreeMap::values));
        let used: BTreeSet<_> = notes.filter_map(|note| note.version).collect();
        self.versions.retain(|id, _| used.contains(id));
    }
}
