//! Tracks the sends in progress and the mesh lock, for a forced exit from the signal handler.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::cli::output::phrases;
use crate::store::{ExitRelease, StoreLock};
use crate::types::NodeName;

const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// The machines being sent to, and the record of the most recently acquired lock.
#[derive(Debug, Clone, Default)]
pub(in crate::cli) struct InProgress {
    machines: Arc<Mutex<BTreeSet<NodeName>>>,
    lock: Arc<Mutex<Option<Box<dyn ExitRelease>>>>,
}

impl InProgress {
    /// Records the start of a send.
    pub fn send_started(&self, node: &NodeName) {
        self.all().insert(node.clone());
    }

    /// Records the end of a send, successful or not.
    pub fn send_finished(&self, node: &NodeName) {
        self.all().remove(node);
    }

    pub(super) fn track_lock(&self, lock: &StoreLock) {
        *self.record() = lock.exit_release();
    }

    /// Keeps the next command from reporting this exit as a crash, or from waiting for its lease.
    pub(super) fn clear_lock_record(&self) {
        if let Some(lock) = &mut *self.record() {
            lock.release(RELEASE_TIMEOUT);
        }
    }

    fn record(&self) -> MutexGuard<'_, Option<Box<dyn ExitRelease>>> {
        self.lock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Describes the machines that exiting now leaves uncertain.
    pub(super) fn exit_message(&self) -> String {
        let nodes = self.all();
        let hint = "run `grid push --behind` to resume";
        match nodes.len() {
            0 => format!("no send was in progress; {hint}"),
            _ => format!(
                "sending was interrupted, so the state of {} is unknown until the next push; {hint}",
                phrases::list(&*nodes)
            ),
        }
    }

    fn all(&self) -> MutexGuard<'_, BTreeSet<NodeName>> {
        self.machines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
