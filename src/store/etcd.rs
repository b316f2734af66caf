//! The shared backend: rows in an etcd cluster.

mod client;
mod commit;
mod layout;
mod location;
mod lock;
mod maintenance;
mod metrics;
mod proto;
mod quota;
mod settings;
mod snapshot;

use std::collections::BTreeSet;
use std::ops::Bound;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock};

pub(super) use self::client::Client;
use self::commit::Commit;
use self::lock::LeaseLock;
use self::snapshot::Snapshot;
use super::backend::{Backend, Counters, Lock, Rewrite, RowVisitor, Rows, Session, WriteBatch};
use super::{Compacted, StoreError};
use crate::types::sync::MutexExt as _;

#[derive(Debug)]
pub(super) struct EtcdBackend {
    client: Arc<Client>,
    lock: Option<Arc<LeaseLock>>,
    /// The names of all rows, which save a writer one request per row. Listed on first use.
    names: Mutex<Option<BTreeSet<String>>>,
    quota_checked: OnceLock<()>,
    warnings: Mutex<Vec<String>>,
}

impl EtcdBackend {
    pub fn reading(client: Arc<Client>) -> Self {
        Self {
            client,
            lock: None,
            names: Mutex::default(),
            quota_checked: OnceLock::new(),
            warnings: Mutex::default(),
        }
    }

    pub fn locked(lock: Arc<LeaseLock>) -> Self {
        let client = Arc::clone(&lock.client);
        Self {
            lock: Some(lock),
            ..Self::reading(client)
        }
    }

    fn lease(&self) -> Result<&LeaseLock, StoreError> {
        self.lock.as_deref().ok_or(StoreError::NotLocked)
    }

    /// Runs once per writer, before its first commit.
    fn check_quota(&self) {
        self.quota_checked
            .get_or_init(|| self.warn(quota::maintain(&self.client)));
    }

    fn warn(&self, warning: Option<String>) {
        let mut warnings = self.warnings.locked();
        warnings.extend(warning);
    }

    /// Lends the row names to a writer. The first call deletes the keys left by an interrupted commit, which must
    /// happen before their version number is used again.
    fn with_names<T>(
        &self,
        snapshot: &Snapshot,
        operation: impl FnOnce(&mut BTreeSet<String>) -> T,
    ) -> Result<T, StoreError> {
        let mut names = self.names.locked();
        if names.is_none() {
            let inventory = snapshot.inventory()?;
            Commit::after(snapshot, self.lease()?).delete(inventory.garbage)?;
            self.check_quota();
            *names = Some(inventory.names);
        }
        Ok(operation(names.get_or_insert_default()))
    }

    fn commit(
        &self,
        snapshot: &Snapshot,
        write: impl FnOnce(&mut Commit<'_>, &mut BTreeSet<String>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let lock = self.lease()?;
        lock.check()?;
        let written = self.with_names(snapshot, |names| {
            write(&mut Commit::after(snapshot, lock), names)
        })?;
        written.map_err(|error| lock.poison(error))
    }

    fn replace_rows(
        &self,
        snapshot: &Snapshot,
        source: &dyn Rows,
        change: Rewrite<'_>,
    ) -> Result<(), StoreError> {
        self.commit(snapshot, |commit, names| {
            let version = commit.root.version;
            (commit.root.floor, commit.root.moved_to) = (version, None);
            commit.initialize()?;
            let old = std::mem::take(names);
            source.scan("", &mut |name, row| {
                names.insert(name.to_owned());
                commit.put(name, Some(&change(name, row)?))
            })?;
            commit.publish(
                old.iter()
                    .map(|name| self.client.layout.delete_before(name, version))
                    .collect(),
            )
        })
    }
}

impl Backend for EtcdBackend {
    fn path(&self) -> &Path {
        &self.client.path
    }

    fn lock(&self) -> Option<&dyn Lock> {
        Some(self.lock.as_ref()?)
    }

    fn begin(&self) -> Result<Box<dyn Session + '_>, StoreError> {
        let snapshot = Snapshot::take(&self.client)?;
        snapshot.require_store()?;
        Ok(Box::new(EtcdSession {
            backend: self,
            snapshot,
        }))
    }

    fn create(&self, rows: &dyn Rows, counters: &Counters) -> Result<(), StoreError> {
        match self.begin() {
            Err(StoreError::Missing { .. }) => self.replace(rows, counters),
            Err(error) => Err(error),
            Ok(_) => Err(StoreError::Exists {
                path: self.path().to_owned(),
            }),
        }
    }

    fn replace(&self, rows: &dyn Rows, _: &Counters) -> Result<(), StoreError> {
        self.replace_rows(&Snapshot::take(&self.client)?, rows, &mut |_, row| {
            Ok(row.to_vec())
        })
    }

    fn compact(&self) -> Result<Compacted, StoreError> {
        maintenance::compact(&self.client)
    }

    fn take_warnings(&self) -> Vec<String> {
        if self.lock.is_some() {
            self.check_quota();
        }
        std::mem::take(&mut *self.warnings.locked())
    }
}

struct EtcdSession<'a> {
    backend: &'a EtcdBackend,
    snapshot: Snapshot,
}

impl Session for EtcdSession<'_> {
    fn rows(&self) -> &dyn Rows {
        match self.backend.lock {
            Some(_) => self,
            None => &self.snapshot,
        }
    }

    fn moved_to(&self) -> Option<String> {
        self.snapshot.root.moved_to.clone()
    }

    fn apply(self: Box<Self>, batch: WriteBatch, _: Option<&Counters>) -> Result<(), StoreError> {
        let layout = &self.backend.client.layout;
        self.backend.commit(&self.snapshot, |commit, names| {
            let version = commit.root.version;
            let (mut superseded, mut tombstones) = (Vec::new(), Vec::new());
            for (name, row) in batch {
                if names.remove(&name) {
                    superseded.push(layout.delete_before(&name, version));
                } else if row.is_none() {
                    continue;
                }
                commit.put(&name, row.as_deref())?;
                if row.is_some() {
                    names.insert(name);
                } else {
                    tombstones.push(layout.delete_before(&name, version.saturating_add(1)));
                }
            }
            commit.publish(superseded)?;
            // etcd forbids writing and deleting a key in one transaction.
            commit.delete(tombstones)
        })
    }

    fn rewrite(self: Box<Self>, change: Rewrite<'_>) -> Result<(), StoreError> {
        self.backend
            .replace_rows(&self.snapshot, &self.snapshot, change)?;
        self.backend
            .warn(quota::discard_old_key(&self.backend.client));
        Ok(())
    }

    fn retire(self: Box<Self>, _: &Counters, moved_to: &str) -> Result<(), StoreError> {
        self.backend.commit(&self.snapshot, |commit, _| {
            commit.root.moved_to = Some(moved_to.to_owned());
            commit.publish(Vec::new())
        })
    }
}

/// A writer's view of the rows.
impl Rows for EtcdSession<'_> {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        self.snapshot.get(name)
    }

    fn scan(&self, prefix: &str, visit: RowVisitor<'_>) -> Result<(), StoreError> {
        self.snapshot.scan(prefix, visit)
    }

    fn get_many(&self, names: &[String]) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        self.snapshot.get_many(names)
    }

    fn contains(&self, name: &str) -> Result<bool, StoreError> {
        self.backend
            .with_names(&self.snapshot, |names| names.contains(name))
    }

    fn names(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        self.backend.with_names(&self.snapshot, |names| {
            let from_prefix = names.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
            from_prefix
                .take_while(|name| name.starts_with(prefix))
                .cloned()
                .collect()
        })
    }
}
