//! A directory as a store's location, and its file lock as the mesh lock.

use std::path::Path;
use std::time::Duration;

use super::SledBackend;
use super::directory::StoreDir;
use super::lock::{self, LockError, LockRecord, MeshLock, Unlocked};
use crate::store::backend::{Backend, Location, Lock, LockWatch};
use crate::store::{ExitRelease, Holder, StoreError};

impl Location for StoreDir {
    fn path(&self) -> &Path {
        Self::path(self)
    }

    fn is_shared(&self) -> bool {
        false
    }

    fn exists(&self) -> Result<bool, StoreError> {
        Ok(Self::path(self).exists())
    }

    fn moved_to(&self) -> Result<Option<String>, StoreError> {
        Ok(super::moved_to(self))
    }

    fn lock(&self, holder: Holder, wait: Duration) -> Result<Box<dyn Lock>, LockError> {
        Ok(Box::new(MeshLock::take(self, holder, wait)?))
    }

    fn unlock(&self, by: &Holder) -> Result<(Unlocked, Option<Box<dyn Lock>>), LockError> {
        let (unlocked, lock) = lock::unlock(self, by)?;
        Ok((unlocked, lock.map(|lock| Box::new(lock) as Box<dyn Lock>)))
    }

    fn running(&self) -> Option<Holder> {
        lock::running(self)
    }

    fn reader(&self, holder: Holder) -> Box<dyn Backend> {
        Box::new(SledBackend::reading(self.clone(), holder))
    }
}

impl Lock for MeshLock {
    fn holder(&self) -> &Holder {
        &self.holder
    }

    fn check(&self) -> Result<(), StoreError> {
        self.is_held().then_some(()).ok_or(StoreError::NotLocked)
    }

    fn watch(&self) -> Result<LockWatch, LockError> {
        Ok(Box::new(Self::watch(self)?))
    }

    // On failure, the only effect is that the next command reports a forced exit as a crash.
    fn exit_release(&self) -> Option<Box<dyn ExitRelease>> {
        Some(Box::new(LockRecord::of(self).ok()?))
    }

    fn recovered_from(&self) -> Option<&Holder> {
        self.took_over_from_dead.as_ref()
    }

    fn into_backend(self: Box<Self>) -> Box<dyn Backend> {
        Box::new(SledBackend::locked(*self))
    }
}

impl ExitRelease for LockRecord {
    fn release(&mut self, _: Duration) {
        self.clear();
    }
}
