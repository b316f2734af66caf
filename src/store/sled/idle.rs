//! Keeps the database open between operations that follow each other closely, because opening costs more than most of
//! them. An open database blocks other processes, so a thread closes it as soon as it is idle.

use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::transaction::Transaction;
use crate::types::sync::MutexExt as _;

const IDLE_TIMEOUT: Duration = Duration::from_millis(100);

/// Holds the last transaction for reuse.
pub(super) struct IdleSlot(Arc<Shared>);

#[derive(Default)]
struct Shared {
    slot: Mutex<Slot>,
    changed: Condvar,
}

#[derive(Default)]
enum Slot {
    #[default]
    Empty,
    /// An open database and the time at which it is closed.
    Idle(Box<Transaction>, Instant),
    Closed,
}

impl IdleSlot {
    /// Returns `None` if the thread cannot start.
    pub fn start() -> Option<Self> {
        let shared = Arc::<Shared>::default();
        let slot = Self(Arc::clone(&shared));
        std::thread::Builder::new()
            .spawn(move || shared.close_when_idle())
            .ok()?;
        Some(slot)
    }

    pub fn take(&self) -> Option<Transaction> {
        match std::mem::take(&mut *self.0.slot.locked()) {
            Slot::Idle(transaction, _) => Some(*transaction),
            Slot::Empty | Slot::Closed => None,
        }
    }

    pub fn put(&self, transaction: Transaction) {
        *self.0.slot.locked() = Slot::Idle(Box::new(transaction), Instant::now() + IDLE_TIMEOUT);
        self.0.changed.notify_one();
    }

    /// Closes the database without delay, since the thread cannot do so once the process is suspended.
    pub fn expire(&self) {
        if let Slot::Idle(_, deadline) = &mut *self.0.slot.locked() {
            *deadline = Instant::now();
        }
        self.0.changed.notify_one();
    }
}

impl Drop for IdleSlot {
    fn drop(&mut self) {
        *self.0.slot.locked() = Slot::Closed;
        self.0.changed.notify_one();
    }
}

impl std::fmt::Debug for IdleSlot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("IdleSlot")
    }
}

impl Shared {
    fn close_when_idle(&self) {
        let mut slot = self.slot.locked();
        loop {
            let left = match &*slot {
                Slot::Closed => return,
                Slot::Empty => Duration::from_secs(60),
                Slot::Idle(_, deadline) => deadline.saturating_duration_since(Instant::now()),
            };
            if left.is_zero()
                && let Slot::Idle(transaction, _) = std::mem::take(&mut *slot)
            {
                transaction.close_with_snapshot();
            }
            (slot, _) = self
                .changed
                .wait_timeout(slot, left)
                .unwrap_or_else(PoisonError::into_inner);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{
        Change, Holder, Identity, MeshLock, MeshStore, Store as _, StoreDir, StoreLocation,
    };

    fn writer_and_reader(directory: &tempfile::TempDir) -> (MeshStore, MeshStore) {
        let dir = StoreDir::beside(directory.path());
        let (identity, now) = (Identity::generate(), jiff::Timestamp::now());
        let holder = Holder::here("test", "push", now);
        let lock = MeshLock::take(&dir, holder.clone(), Duration::ZERO).unwrap();
        let writer = MeshStore::under(lock.into(), identity.clone(), &[])
            .created(now)
            .unwrap();
        (
            writer.kept_open(),
            MeshStore::reading(StoreLocation::directory(dir), identity, holder),
        )
    }

    #[test]
    fn an_idle_writer_admits_a_reader() {
        let directory = tempfile::tempdir().unwrap();
        let (mut writer, mut reader) = writer_and_reader(&directory);
        for push in 1..=3 {
            writer.commit(&[Change::Push(push)]).unwrap();
            assert_eq!(reader.load().unwrap().push, push);
        }
    }

    #[test]
    fn a_busy_writer_admits_a_reader() {
        let directory = tempfile::tempdir().unwrap();
        let (mut writer, mut reader) = writer_and_reader(&directory);
        writer.commit(&[Change::Push(7)]).unwrap();
        let reading = std::thread::spawn(move || reader.load());
        while !reading.is_finished() {
            writer.journal(1).unwrap();
        }
        assert_eq!(reading.join().unwrap().unwrap().push, 7);
    }
}
