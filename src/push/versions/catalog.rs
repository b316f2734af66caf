//! The list of each service's kept versions. It is stored, so it may only gain optional fields.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Record;
use super::chunks::{read_documents, write_document};
use crate::state::deployment::Deployment;
use crate::state::version::{Chunks, Version};
use crate::store::{Change, State, Store, StoreError};
use crate::types::{Digest, ServiceName};

/// The number of versions kept per service, including the current one.
const MAX_VERSIONS: usize = 5;
/// Limits the entries of a service that keeps returning to the same versions.
const MAX_ENTRIES: usize = 50;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Catalog {
    /// Oldest first.
    services: BTreeMap<ServiceName, Vec<CatalogEntry>>,
    /// The last pushed version of each service, unless a push has ended with it on a machine.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    undelivered: BTreeMap<ServiceName, Digest>,
    #[serde(skip)]
    is_modified: bool,
    /// The contents of added versions.
    #[serde(skip)]
    unsaved: Vec<Change>,
}

/// A period in which a version was deployed.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct CatalogEntry {
    pub id: Digest,
    /// The push that started delivering the version.
    pub since: u64,
    /// The push that started replacing it.
    pub until: Option<u64>,
    /// Whether it reached all of the service's machines.
    pub is_everywhere: bool,
    /// Whether a rollback went back past this version. Only `--to` returns to it.
    #[serde(default)]
    pub is_undone: bool,
    /// Whether it refers to stored contents, so that garbage collection must read it.
    has_contents: bool,
    pub(super) document: Chunks,
}

impl Catalog {
    pub fn load(store: &mut dyn Store, state: &State) -> Result<Self, StoreError> {
        let mut catalog = Self::default();
        if !state.deployments.catalog.is_empty() {
            read_documents(store, &[&state.deployments.catalog], |found| {
                catalog = found
            })?;
        }
        Ok(catalog)
    }

    /// Reads the versions of `entries` that are still stored.
    pub fn versions<'a>(
        store: &mut dyn Store,
        entries: impl IntoIterator<Item = &'a CatalogEntry>,
    ) -> Result<BTreeMap<Digest, Version>, StoreError> {
        let documents: Vec<&Chunks> = entries.into_iter().map(|entry| &entry.document).collect();
        let mut versions = BTreeMap::new();
        read_documents(store, &documents, |version: Version| {
            versions.insert(version.id, version);
        })?;
        Ok(versions)
    }

    pub fn services(&self) -> impl Iterator<Item = &ServiceName> {
        self.services.keys()
    }

    pub fn entries(&self, service: &ServiceName) -> &[CatalogEntry] {
        self.services.get(service).map_or(&[], Vec::as_slice)
    }

    /// The push by which operators know the version `id`.
    pub fn number(
        &self,
        service: &ServiceName,
        id: Digest,
        stored: Option<&Deployment>,
    ) -> Option<u64> {
        let deployment = stored.filter(|deployment| deployment.target == id);
        // A version that is declared again keeps its number, since some machines may never have left it.
        let first = self.entries(service).iter().find(|entry| entry.id == id);
        first
            .map(|entry| entry.since)
            .or(deployment.map(|deployment| {
                deployment
                    .rollback
                    .map_or(deployment.since, |rollback| rollback.to)
            }))
    }

    /// The number of the version whose period starts with the push `since`.
    pub fn first_delivery(&self, service: &ServiceName, since: u64) -> u64 {
        let entry = self
            .entries(service)
            .iter()
            .find(|entry| entry.since == since);
        let first = entry.and_then(|entry| self.number(service, entry.id, None));
        first.unwrap_or(since)
    }

    /// The entry whose period includes `push`.
    pub fn deployed_at(&self, service: &ServiceName, push: u64) -> Option<&CatalogEntry> {
        let mut entries = self.entries(service).iter();
        entries.rfind(|entry| entry.since <= push && entry.until.is_none_or(|until| push < until))
    }

    /// The last entry, unless a push has started replacing its version.
    pub fn current(&self, service: &ServiceName) -> Option<&CatalogEntry> {
        self.entries(service)
            .last()
            .filter(|entry| entry.until.is_none())
    }

    /// The version that the last push took from its checkout, even if it has failed.
    pub fn last_pushed(
        &self,
        service: &ServiceName,
        stored: Option<&Deployment>,
    ) -> Option<Digest> {
        let undelivered = self.undelivered.get(service).copied();
        let delivered = self.current(service).map(|entry| entry.id);
        stored
            .map(Deployment::declared)
            .or(undelivered)
            .or(delivered)
    }

    pub fn undelivered(&self) -> &BTreeMap<ServiceName, Digest> {
        &self.undelivered
    }

    pub fn set_undelivered(&mut self, service: &ServiceName, version: Option<Digest>) {
        let earlier = match version {
            Some(version) => self.undelivered.insert(service.clone(), version),
            None => self.undelivered.remove(service),
        };
        self.is_modified |= earlier != version;
    }

    /// The last version that some machine may run instead of `declared`, or `declared` if it is everywhere.
    pub fn last_running(&self, service: &ServiceName, declared: Digest) -> Option<&CatalogEntry> {
        let mut entries = self.entries(service).iter();
        entries.rfind(|entry| !entry.is_undone && (entry.is_everywhere || entry.id != declared))
    }

    /// The versions that a machine may run: the last one that reached all machines, and all later ones.
    pub fn possibly_running(
        &self,
        service: &ServiceName,
    ) -> impl Iterator<Item = &CatalogEntry> + use<'_> {
        let entries = self.entries(service);
        let first = entries
            .iter()
            .rposition(|entry| entry.is_everywhere && !entry.is_undone);
        entries.iter().skip(first.unwrap_or(0))
    }

    /// Whether the service has as many versions as are kept, so that older ones may have been dropped.
    pub fn is_full(&self, service: &ServiceName) -> bool {
        let entries = self.entries(service);
        let ids: BTreeSet<Digest> = entries.iter().map(|entry| entry.id).collect();
        ids.len() >= MAX_VERSIONS || entries.len() >= MAX_ENTRIES
    }

    /// Records that `push` delivers `version`, which ends the period of any other.
    pub fn supersede(&mut self, service: &ServiceName, version: Digest, push: u64) {
        let last = self
            .services
            .get_mut(service)
            .and_then(|entries| entries.last_mut());
        if let Some(last) = last.filter(|last| last.until.is_none() && last.id != version) {
            last.until = Some(push);
            self.is_modified = true;
        }
    }

    /// Makes `version` the current entry and drops the oldest ones.
    pub fn add(
        &mut self,
        service: &ServiceName,
        version: &Version,
        since: u64,
        is_everywhere: bool,
    ) {
        self.supersede(service, version.id, since);
        let entries = self.services.entry(service.clone()).or_default();
        if let Some(current) = entries.last_mut().filter(|last| last.until.is_none()) {
            self.is_modified |= is_everywhere && !current.is_everywhere;
            current.is_everywhere |= is_everywhere;
            if !version.large_files.is_empty() {
                // The limit on kept files may have risen.
                let mut contents = Vec::new();
                let document = write_document(version, &mut contents);
                if document != current.document {
                    current.document = document;
                    self.unsaved.append(&mut contents);
                    self.is_modified = true;
                }
            }
            return;
        }
        entries.push(CatalogEntry {
            id: version.id,
            since,
            until: None,
            is_everywhere,
            is_undone: false,
            has_contents: version.contents().next().is_some(),
            document: write_document(version, &mut self.unsaved),
        });
        drop_oldest(entries);
        self.is_modified = true;
    }

    /// Records a rollback to `version` as deployed `since` that push.
    pub fn undo_after(&mut self, service: &ServiceName, version: Digest, since: u64) {
        let entries = self.services.get_mut(service).into_iter().flatten();
        for entry in entries.filter(|entry| entry.since >= since) {
            entry.is_undone = entry.id != version;
            self.is_modified = true;
        }
    }

    pub fn retain(&mut self, is_kept: impl Fn(&ServiceName) -> bool) {
        let before = self.services.len() + self.undelivered.len();
        self.services.retain(|name, _| is_kept(name));
        self.undelivered.retain(|name, _| is_kept(name));
        self.is_modified |= self.services.len() + self.undelivered.len() < before;
    }

    /// If the catalog was modified, adds the changes that store it and returns its new location.
    pub fn save(mut self, changes: &mut Vec<Change>) -> Option<Chunks> {
        changes.append(&mut self.unsaved);
        self.is_modified.then(|| write_document(&self, changes))
    }
}

/// Applies the limits, but keeps the entry that the next rollback would select.
fn drop_oldest(entries: &mut Vec<CatalogEntry>) {
    loop {
        let ids: BTreeSet<Digest> = entries.iter().map(|entry| entry.id).collect();
        if ids.len() <= MAX_VERSIONS && entries.len() <= MAX_ENTRIES {
            return;
        }
        let mut earlier = entries.iter().take(entries.len() - 1);
        let is_oldest_needed = earlier.rposition(|entry| !entry.is_undone) == Some(0);
        entries.remove(usize::from(is_oldest_needed));
    }
}

/// The contents that [`Change::KeepContents`] should keep: [`State::contents`], the deployed versions, and those
/// kept for rollbacks.
pub fn retained_contents(
    store: &mut dyn Store,
    state: &State,
) -> Result<BTreeSet<Digest>, StoreError> {
    let catalog = Catalog::load(store, state)?;
    let entries = || catalog.services.values().flatten();
    let mut kept = state.contents();
    kept.extend(entries().flat_map(|entry| &entry.document));
    let deployed = Record::load(state)?.deployed.versions;
    kept.extend(deployed.values().flatten());
    let mut documents: BTreeSet<&Chunks> = deployed.values().collect();
    for entry in entries() {
        if entry.has_contents {
            documents.insert(&entry.document);
        } else {
            documents.remove(&entry.document);
        }
    }
    read_documents(
        store,
        &documents.into_iter().collect::<Vec<_>>(),
        |version: Version| kept.extend(version.contents()),
    )?;
    Ok(kept)
}
