//! Reads and writes the deployed record, and the versions that it names.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::CatalogEntry;
use super::chunks::{decode, encode, read_documents, write_document};
use crate::mesh::Mesh;
use crate::state::deployed::{Deployed, ServiceEntry};
use crate::state::deployment::DeploymentUpdate;
use crate::state::version::Version;
use crate::store::{Change, State, Store, StoreError};
use crate::types::{Digest, ServiceName};

pub(crate) type Versions = BTreeMap<Digest, Arc<Version>>;

#[derive(Debug, Default)]
pub(crate) struct Record {
    pub deployed: Deployed,
    /// The entries that were adopted from the checkout, and that do not match their releases. They are never stored.
    pub guessed: BTreeMap<ServiceName, ServiceEntry>,
    /// Whether an outdated checkout has adopted the whole record, which must then not be stored.
    pub is_provisional: bool,
    /// The versions that were read or added.
    versions: Versions,
    /// The contents of the added versions.
    unsaved: Vec<Change>,
}

impl Record {
    /// Includes the releases that were acknowledged since the record was stored, as after a killed push.
    pub fn load(state: &State) -> Result<Self, StoreError> {
        let mut record = Self::default();
        if !state.deployments.deployed.is_empty() {
            record.deployed = decode("deployed", &state.deployments.deployed)?;
        }
        record.deployed.acknowledge(&state.fleet);
        Ok(record)
    }

    pub fn entry(&self, name: &ServiceName) -> Option<&ServiceEntry> {
        let slot = self.deployed.services.get(name);
        let deployed = slot.and_then(|slot| slot.deployed.as_ref());
        deployed
            .or(self.guessed.get(name))
            .or(slot.and_then(|slot| slot.possible()))
    }

    pub fn entries(&self) -> impl Iterator<Item = &ServiceEntry> {
        let names = self.deployed.services.keys().chain(self.guessed.keys());
        let names: BTreeSet<_> = names.collect();
        names.into_iter().filter_map(|name| self.entry(name))
    }

    /// `declared` with the counts of the workers that only earlier versions have, if there are any.
    pub fn with_earlier_counts(&self, declared: &Mesh) -> Option<Mesh> {
        let mut mesh = None;
        for (name, service) in &declared.services {
            let Some(entry) = self.entry(name) else {
                continue;
            };
            let counts = entry.service.counts_after(service);
            if counts != service.counts
                && let Some(service) =
                    (mesh.get_or_insert_with(|| declared.clone()).services).get_mut(name)
            {
                service.counts = counts;
            }
        }
        mesh
    }

    /// Those of the versions `ids` that are stored.
    pub fn versions(
        &mut self,
        store: &mut dyn Store,
        ids: impl IntoIterator<Item = Digest>,
    ) -> Result<Versions, StoreError> {
        let ids: BTreeSet<_> = ids.into_iter().collect();
        let unread = ids.iter().filter(|id| !self.versions.contains_key(*id));
        let documents = unread.filter_map(|id| self.deployed.versions.get(id));
        read_documents(store, &documents.collect::<Vec<_>>(), |version: Version| {
            self.versions.insert(version.id, Arc::new(version));
        })?;
        let found = ids.iter().filter_map(|id| self.versions.get(id));
        Ok(found.map(|one| (one.id, Arc::clone(one))).collect())
    }

    /// The versions that this command has used so far.
    pub fn used_versions(&self) -> impl Iterator<Item = &Arc<Version>> {
        self.versions.values()
    }

    pub fn add_version(&mut self, version: &Arc<Version>) {
        if !self.deployed.versions.contains_key(&version.id) {
            let document = write_document(&**version, &mut self.unsaved);
            self.deployed.versions.insert(version.id, document);
            self.versions.insert(version.id, Arc::clone(version));
        }
    }

    /// Shares the catalog's form of a version, which also has its large files.
    pub fn add_kept_version(&mut self, entry: &CatalogEntry) {
        let versions = &mut self.deployed.versions;
        versions.insert(entry.id, entry.document.clone());
    }

    /// The contents of the added versions, and the new document. `None` if `state` has the record as it is.
    pub fn unsaved(&mut self, state: &State) -> Option<(Vec<Change>, Vec<u8>)> {
        let stored = &state.deployments.deployed;
        if self.is_provisional || (stored.is_empty() && self.deployed == Deployed::default()) {
            return None;
        }
        let document = encode(&self.deployed);
        (document != *stored).then(|| (std::mem::take(&mut self.unsaved), document))
    }

    /// The changes that store the record, for a command other than a push.
    pub fn into_changes(mut self, state: &State) -> Vec<Change> {
        let Some((mut changes, document)) = self.unsaved(state) else {
            return Vec::new();
        };
        changes.push(Change::Deployments(DeploymentUpdate {
            deployed: Some(document),
            ..DeploymentUpdate::default()
        }));
        changes
    }
}
