//! The location of a store and its mesh lock, on any backend.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::backend::{Backend, Location, Lock};
use super::{
    BackendError, Compacted, Holder, LockError, MeshLock, StoreDir, StoreError, Unlocked, etcd, s3,
    variables,
};
use crate::types::{EtcdUrl, S3Url, StoreUrl};

/// A command opens its store several times. Within this time, it reads the same snapshot of a store on S3.
const MAX_STALENESS: Duration = Duration::from_secs(10);

/// Where a store is. Clones share their connections.
#[derive(Debug, Clone)]
pub struct StoreLocation(Arc<dyn Location>);

/// The mesh lock, held until it is dropped.
#[derive(Debug)]
pub struct StoreLock(Box<dyn Lock>);

/// Releases a lock before an exit that runs no destructors.
pub(crate) trait ExitRelease: fmt::Debug + Send {
    /// Takes at most `limit`. After a failure, the lock ends as it does after a crash.
    fn release(&mut self, limit: Duration);
}

/// `path` is the directory or URL of a store.
pub(super) fn is_on_etcd(path: &Path) -> bool {
    path.to_string_lossy().parse::<EtcdUrl>().is_ok()
}

impl StoreLocation {
    /// A store on this host.
    pub fn directory(dir: StoreDir) -> Self {
        Self(Arc::new(dir))
    }

    /// A shared store for one command, with the credentials in the environment.
    pub fn shared(url: &StoreUrl) -> Result<Self, StoreError> {
        match url {
            StoreUrl::Etcd(url) => Self::etcd(url),
            StoreUrl::S3(url) => Self::s3(url, &variables::lookup, MAX_STALENESS),
        }
    }

    pub(super) fn etcd(url: &EtcdUrl) -> Result<Self, StoreError> {
        Ok(Self(Arc::new(etcd::Client::new(url)?)))
    }

    /// A store on S3, with the settings that `variables` gives.
    pub fn s3(
        url: &S3Url,
        variables: &dyn Fn(&str) -> Option<String>,
        max_staleness: Duration,
    ) -> Result<Self, StoreError> {
        let client = s3::Client::new(url, variables, max_staleness)?;
        Ok(Self(Arc::new(client)))
    }

    /// Whether the store is on a server that other hosts use too.
    pub fn is_shared(&self) -> bool {
        self.0.is_shared()
    }

    /// Whether a few large files could fill the store.
    pub fn has_small_quota(&self) -> bool {
        is_on_etcd(self.path())
    }

    /// The directory or URL.
    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// Whether a store may exist here. Needs no identity.
    pub fn exists(&self) -> Result<bool, StoreError> {
        self.0.exists()
    }

    pub(crate) fn require_store(&self) -> Result<(), StoreError> {
        if self.exists()? {
            Ok(())
        } else {
            Err(StoreError::Missing {
                path: self.path().to_owned(),
            })
        }
    }

    /// The destination, if the store was migrated.
    pub fn moved_to(&self) -> Result<Option<String>, StoreError> {
        self.0.moved_to()
    }

    pub(crate) fn check_not_moved(&self) -> Result<(), StoreError> {
        self.moved_to()?.map_or(Ok(()), |destination| {
            Err(BackendError::Moved(destination).at(self.path()))
        })
    }

    /// Acquires the mesh lock, waiting up to `wait`.
    pub fn lock(&self, holder: Holder, wait: Duration) -> Result<StoreLock, LockError> {
        self.0.lock(holder, wait).map(StoreLock)
    }

    /// See [`super::unlock`].
    pub fn unlock(&self, by: &Holder) -> Result<(Unlocked, Option<StoreLock>), LockError> {
        let (unlocked, lock) = self.0.unlock(by)?;
        Ok((unlocked, lock.map(StoreLock)))
    }

    /// The current holder of the mesh lock.
    pub fn running(&self) -> Option<Holder> {
        self.0.running()
    }

    /// Reclaims space if the backend can do so without the lock.
    pub fn compact_unlocked(&self) -> Result<Option<Compacted>, StoreError> {
        self.0.compact_unlocked()
    }

    pub(super) fn into_backend(self, reader: Holder) -> Box<dyn Backend> {
        self.0.reader(reader)
    }
}

impl fmt::Display for StoreLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.path().display())
    }
}

impl From<MeshLock> for StoreLock {
    fn from(lock: MeshLock) -> Self {
        Self(Box::new(lock))
    }
}

impl StoreLock {
    /// The previous holder, if it ended without releasing the lock.
    pub fn recovered_from(&self) -> Option<&Holder> {
        self.0.recovered_from()
    }

    pub(crate) fn exit_release(&self) -> Option<Box<dyn ExitRelease>> {
        self.0.exit_release()
    }

    pub(super) fn into_backend(self) -> Box<dyn Backend> {
        self.0.into_backend()
    }
}
