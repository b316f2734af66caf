//! A shared backend on S3: immutable packs, and one root object that conditional writes replace.
//!
//! ```text
//! PREFIX/@root      the lock, the list of packs and the most recent changes
//! PREFIX/@packs/ID  a layer of the index, or rows that are fetched on demand
//! PREFIX/@probe     an empty object for testing the server
//! ```
//!
//! A prefix cannot contain `@`, so stores with nested prefixes share no object.

mod bucket;
mod client;
mod commit;
mod container;
mod download;
mod error;
mod garbage;
mod layer;
mod listing;
mod location;
mod lock;
mod metered;
mod objects;
mod probe;
mod root;
mod settings;
mod snapshot;
mod transport;
mod upload;

use std::path::Path;
use std::sync::{Arc, Mutex};

pub(super) use self::client::Client;
use self::commit::Commit;
pub(crate) use self::download::StoredObject;
pub(crate) use self::error::Failure as HttpFailure;
pub(crate) use self::error::S3Error;
use self::lock::{Lease, RootLock};
pub(crate) use self::objects::Objects;
use self::snapshot::Snapshot;
pub(crate) use self::transport::Transport as HttpTransport;
pub(crate) use self::upload::Patience;
use super::backend::{Backend, Counters, Lock, Rewrite, Rows, Session, WriteBatch};
use super::{Compacted, StoreError};
use crate::types::sync::MutexExt as _;

#[derive(Debug)]
struct S3Backend {
    client: Arc<Client>,
    lock: Option<RootLock>,
    warnings: Mutex<Vec<String>>,
}

impl S3Backend {
    fn new(client: Arc<Client>, lock: Option<RootLock>) -> Self {
        Self {
            client,
            lock,
            warnings: Mutex::default(),
        }
    }

    fn lease(&self) -> Result<&Lease, StoreError> {
        let lock = self.lock.as_ref().ok_or(StoreError::NotLocked)?;
        lock.check()?;
        Ok(&lock.0)
    }

    fn snapshot(&self) -> Result<Snapshot, StoreError> {
        let version = match &self.lock {
            Some(lock) => lock.0.version(),
            None => self.client.recent_root()?,
        };
        Snapshot::load(&self.client, version)
    }
}

impl Backend for S3Backend {
    fn path(&self) -> &Path {
        self.client.path()
    }

    fn lock(&self) -> Option<&dyn Lock> {
        Some(self.lock.as_ref()?)
    }

    fn begin(&self) -> Result<Box<dyn Session + '_>, StoreError> {
        Ok(Box::new(S3Session {
            backend: self,
            snapshot: self.snapshot()?,
        }))
    }

    fn create(&self, rows: &dyn Rows, counters: &Counters) -> Result<(), StoreError> {
        if self.lease()?.version().has_store(self.path())? {
            Err(StoreError::Exists {
                path: self.path().to_owned(),
            })
        } else {
            self.replace(rows, counters)
        }
    }

    fn replace(&self, rows: &dyn Rows, _: &Counters) -> Result<(), StoreError> {
        let lease = self.lease()?;
        Commit::replacing(&self.client, rows, &mut |_, row| Ok(row.to_vec()))?.publish(lease)
    }

    fn take_warnings(&self) -> Vec<String> {
        std::mem::take(&mut *self.warnings.locked())
    }

    fn compact(&self) -> Result<Compacted, StoreError> {
        let lease = self.lease()?;
        let before = garbage::total_bytes(&self.client)?;
        loop {
            let mut commit = Commit::after(self.snapshot()?);
            let has_more = commit.compact()?;
            commit.publish(lease)?;
            if !has_more {
                break;
            }
        }
        lease.collect_now()?;
        let after = garbage::total_bytes(&self.client)?;
        Ok(Compacted { before, after })
    }
}

struct S3Session<'a> {
    backend: &'a S3Backend,
    snapshot: Snapshot,
}

impl Session for S3Session<'_> {
    fn rows(&self) -> &dyn Rows {
        &self.snapshot
    }

    fn moved_to(&self) -> Option<String> {
        self.snapshot.root.moved_to.clone()
    }

    fn apply(self: Box<Self>, batch: WriteBatch, _: Option<&Counters>) -> Result<(), StoreError> {
        let lease = self.backend.lease()?;
        let mut commit = Commit::after(self.snapshot);
        commit.apply(batch)?;
        commit.publish(lease)
    }

    fn rewrite(self: Box<Self>, change: Rewrite<'_>) -> Result<(), StoreError> {
        let lease = self.backend.lease()?;
        Commit::replacing(&self.backend.client, &self.snapshot, change)?.publish(lease)?;
        if let Err(error) = lease.collect_now() {
            self.backend.warnings.locked().push(format!(
                "a removed key still decrypts the old packs, which were not deleted ({error}); run `grid store compact`"
            ));
        }
        Ok(())
    }

    fn retire(mut self: Box<Self>, _: &Counters, moved_to: &str) -> Result<(), StoreError> {
        let lease = self.backend.lease()?;
        self.snapshot.root.moved_to = Some(moved_to.to_owned());
        Commit::after(self.snapshot).publish(lease)
    }
}
