//! The location of a store and its mesh lock, on either backend.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::backend::Backend;
use super::etcd::lock::{self, LeaseLock};
use super::etcd::{self, Client, EtcdBackend};
use super::sled::SledBackend;
use super::{BackendError, Compacted, Holder, LockError, MeshLock, StoreDir, StoreError, Unlocked};
use crate::types::EtcdUrl;

/// Where a store is. Clones share their connections.
#[derive(Debug, Clone)]
pub(crate) enum StoreLocation {
    Directory(StoreDir),
    Etcd(Arc<Client>),
}

/// The mesh lock, held until it is dropped.
#[derive(Debug)]
pub(crate) enum StoreLock {
    File(Box<MeshLock>),
    Lease(Arc<LeaseLock>),
}

impl StoreLocation {
    /// A store on etcd, with the credentials in the environment.
    pub fn etcd(url: &EtcdUrl) -> Result<Self, StoreError> {
        Client::new(url).map(Self::Etcd)
    }

    pub fn is_etcd(&self) -> bool {
        matches!(self, Self::Etcd(_))
    }

    /// The directory or URL.
    pub fn path(&self) -> &Path {
        match self {
            Self::Directory(dir) => dir.path(),
            Self::Etcd(client) => &client.path,
        }
    }

    /// Whether a store may exist here. Needs no identity.
    pub fn exists(&self) -> Result<bool, StoreError> {
        match self {
            Self::Directory(dir) => Ok(dir.path().exists()),
            Self::Etcd(client) => match EtcdBackend::reading(Arc::clone(client)).begin() {
                Err(StoreError::Missing { .. }) => Ok(false),
                other => other.map(|_| true),
            },
        }
    }

    pub fn require_store(&self) -> Result<(), StoreError> {
        match self.exists()? {
            true => Ok(()),
            false => Err(StoreError::Missing {
                path: self.path().to_owned(),
            }),
        }
    }

    /// The destination, if the store was migrated.
    pub fn moved_to(&self) -> Result<Option<String>, StoreError> {
        match self {
            Self::Directory(dir) => Ok(super::sled::moved_to(dir)),
            Self::Etcd(client) => etcd::moved_to(client),
        }
    }

    pub fn check_not_moved(&self) -> Result<(), StoreError> {
        self.moved_to()?.map_or(Ok(()), |destination| {
            Err(BackendError::Moved(destination).at(self.path()))
        })
    }

    /// Acquires the mesh lock, waiting up to `wait`.
    pub fn lock(&self, holder: Holder, wait: Duration) -> Result<StoreLock, LockError> {
        Ok(match self {
            Self::Directory(dir) => MeshLock::take(dir, holder, wait)?.into(),
            Self::Etcd(client) => {
                StoreLock::Lease(Arc::new(LeaseLock::take(client, &holder, wait)?))
            }
        })
    }

    /// See [`super::unlock`].
    pub fn unlock(&self, by: &Holder) -> Result<(Unlocked, Option<StoreLock>), LockError> {
        match self {
            Self::Directory(dir) => {
                super::unlock(dir, by).map(|(how, lock)| (how, lock.map(Into::into)))
            }
            Self::Etcd(client) => LeaseLock::seize(client, by)
                .map(|(how, lock)| (how, lock.map(Arc::new).map(StoreLock::Lease))),
        }
    }

    /// The current holder of the mesh lock.
    pub fn running(&self) -> Option<Holder> {
        match self {
            Self::Directory(dir) => super::running(dir),
            Self::Etcd(client) => lock::holder(client),
        }
    }

    /// Reclaims space if the backend can do so without the lock.
    pub fn compact_unlocked(&self) -> Result<Option<Compacted>, StoreError> {
        match self {
            Self::Directory(_) => Ok(None),
            Self::Etcd(client) => etcd::maintenance::compact(client).map(Some),
        }
    }

    pub(super) fn into_backend(self, reader: Holder) -> Box<dyn Backend> {
        match self {
            Self::Directory(dir) => Box::new(SledBackend::reading(dir, reader)),
            Self::Etcd(client) => Box::new(EtcdBackend::reading(client)),
        }
    }
}

impl fmt::Display for StoreLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.path().display())
    }
}

impl From<MeshLock> for StoreLock {
    fn from(lock: MeshLock) -> Self {
        Self::File(Box::new(lock))
    }
}

impl StoreLock {
    pub(super) fn holder(&self) -> &Holder {
        match self {
            Self::File(lock) => &lock.holder,
            Self::Lease(lock) => &lock.holder,
        }
    }

    /// Fails unless the lock is still held.
    pub(super) fn check(&self) -> Result<(), StoreError> {
        match self {
            Self::File(lock) if lock.is_held() => Ok(()),
            Self::File(_) => Err(StoreError::NotLocked),
            Self::Lease(lock) => lock.check(),
        }
    }

    /// A test for whether the lock is held. It neither borrows the lock nor delays its release.
    pub(super) fn watch(&self) -> Result<Box<dyn Fn() -> bool + Send + Sync>, LockError> {
        Ok(match self {
            Self::File(lock) => Box::new(lock.watch()?),
            Self::Lease(lock) => {
                let lock = Arc::downgrade(lock);
                Box::new(move || lock.upgrade().is_some_and(|lock| lock.check().is_ok()))
            }
        })
    }

    pub(super) fn into_backend(self) -> Box<dyn Backend> {
        match self {
            Self::File(lock) => Box::new(SledBackend::locked(*lock)),
            Self::Lease(lock) => Box::new(EtcdBackend::locked(lock)),
        }
    }
}
