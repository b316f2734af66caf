//! An S3 prefix as a store's location, and the record in its root as the mesh lock.

use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::lock::{Lease, RootLock};
use super::{Client, S3Backend};
use crate::store::backend::{Backend, Location, Lock, LockWatch};
use crate::store::{ExitRelease, Holder, LockError, StoreError, Unlocked};

impl Location for Arc<Client> {
    fn path(&self) -> &Path {
        &self.bucket.path
    }

    fn exists(&self) -> Result<bool, StoreError> {
        self.recent_root()?.has_store(&self.bucket.path)
    }

    fn moved_to(&self) -> Result<Option<String>, StoreError> {
        Ok(self.recent_root()?.root.moved_to)
    }

    fn lock(&self, holder: Holder, wait: Duration) -> Result<Box<dyn Lock>, LockError> {
        Ok(Box::new(RootLock::take(self, &holder, wait)?))
    }

    fn unlock(&self, by: &Holder) -> Result<(Unlocked, Option<Box<dyn Lock>>), LockError> {
        let (unlocked, lock) = RootLock::seize(self, by)?;
        Ok((unlocked, lock.map(|lock| Box::new(lock) as Box<dyn Lock>)))
    }

    fn running(&self) -> Option<Holder> {
        self.recent_root().ok()?.holder().cloned()
    }

    fn reader(&self, _: Holder) -> Box<dyn Backend> {
        Box::new(S3Backend::new(Arc::clone(self), None))
    }
}

impl Lock for RootLock {
    fn holder(&self) -> &Holder {
        &self.0.record.holder
    }

    fn check(&self) -> Result<(), StoreError> {
        self.0.check()
    }

    fn watch(&self) -> Result<LockWatch, LockError> {
        let lease = Arc::downgrade(&self.0);
        Ok(Box::new(move || {
            lease.upgrade().is_some_and(|lease| lease.check().is_ok())
        }))
    }

    fn exit_release(&self) -> Option<Box<dyn ExitRelease>> {
        Some(Box::new(Arc::downgrade(&self.0)))
    }

    fn recovered_from(&self) -> Option<&Holder> {
        self.0.recovered_from.as_ref()
    }

    fn into_backend(self: Box<Self>) -> Box<dyn Backend> {
        let client = Arc::clone(&self.0.client);
        Box::new(S3Backend::new(client, Some(*self)))
    }
}

impl ExitRelease for Weak<Lease> {
    fn release(&mut self, limit: Duration) {
        if let Some(lease) = self.upgrade() {
            lease.release_within(limit);
        }
    }
}
