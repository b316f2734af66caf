//! An etcd prefix as a store's location, and a lease as the mesh lock.

use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::lock::{self, LeaseLock};
use super::snapshot::Snapshot;
use super::{Client, EtcdBackend, maintenance};
use crate::store::backend::{Backend, Location, Lock, LockWatch};
use crate::store::{Compacted, ExitRelease, Holder, LockError, StoreError, Unlocked};

impl Location for Arc<Client> {
    fn path(&self) -> &Path {
        &self.path
    }

    fn exists(&self) -> Result<bool, StoreError> {
        match Snapshot::take(self)?.require_store() {
            Err(StoreError::Missing { .. }) => Ok(false),
            other => other.map(|()| true),
        }
    }

    fn moved_to(&self) -> Result<Option<String>, StoreError> {
        Ok(Snapshot::take(self)?.root.moved_to)
    }

    fn lock(&self, holder: Holder, wait: Duration) -> Result<Box<dyn Lock>, LockError> {
        Ok(Box::new(Arc::new(LeaseLock::take(self, &holder, wait)?)))
    }

    fn unlock(&self, by: &Holder) -> Result<(Unlocked, Option<Box<dyn Lock>>), LockError> {
        let (unlocked, lock) = LeaseLock::seize(self, by)?;
        let lock = lock.map(|lock| Box::new(Arc::new(lock)) as Box<dyn Lock>);
        Ok((unlocked, lock))
    }

    fn running(&self) -> Option<Holder> {
        lock::holder(self)
    }

    fn compact_unlocked(&self) -> Result<Option<Compacted>, StoreError> {
        maintenance::compact(self).map(Some)
    }

    fn reader(&self, _: Holder) -> Box<dyn Backend> {
        Box::new(EtcdBackend::reading(Arc::clone(self)))
    }
}

impl Lock for Arc<LeaseLock> {
    fn holder(&self) -> &Holder {
        &self.holder
    }

    fn check(&self) -> Result<(), StoreError> {
        LeaseLock::check(self)
    }

    fn watch(&self) -> Result<LockWatch, LockError> {
        let lock = Arc::downgrade(self);
        Ok(Box::new(move || {
            lock.upgrade().is_some_and(|lock| lock.check().is_ok())
        }))
    }

    fn exit_release(&self) -> Option<Box<dyn ExitRelease>> {
        Some(Box::new(Arc::downgrade(self)))
    }

    fn into_backend(self: Box<Self>) -> Box<dyn Backend> {
        Box::new(EtcdBackend::locked(*self))
    }
}

impl ExitRelease for Weak<LeaseLock> {
    fn release(&mut self, limit: Duration) {
        if let Some(lock) = self.upgrade() {
            lock.release_within(limit);
        }
    }
}
