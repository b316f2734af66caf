//! Tracks the sends in progress and the mesh lock, for a forced exit from the signal handler.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::cli::output::phrases;
use crate::data::event::{DataEvent, Phase};
use crate::store::{ExitRelease, StoreLock};
use crate::types::{NodeName, ServiceName};

const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// The machines being sent to, and the record of the most recently acquired lock.
#[derive(Debug, Clone, Default)]
pub(in crate::cli) struct InProgress {
    machines: Arc<Mutex<BTreeSet<NodeName>>>,
    /// The services whose writers a transfer has shut out, unless they are known to be back.
    paused: Arc<Mutex<BTreeSet<ServiceName>>>,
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

    pub fn track_transfer(&self, event: &DataEvent) {
        match event {
            DataEvent::Transfer {
                phase: Phase::Pause,
                service,
                ..
            } => _ = self.paused().insert(service.clone()),
            DataEvent::Resumed { services, .. } => {
                self.paused().retain(|name| !services.contains(name))
            }
            DataEvent::Transfer { .. } => {}
        }
        #[cfg(debug_assertions)]
        crate::cli::stop_after::on_note(&event.to_string());
    }

    fn paused(&self) -> MutexGuard<'_, BTreeSet<ServiceName>> {
        self.paused.lock().unwrap_or_else(PoisonError::into_inner)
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
        let hint = match &*self.paused() {
            paused if paused.is_empty() => "run `grid push --behind` to resume".to_owned(),
            paused => format!(
                "{} may be down until you run `grid push --behind`",
                phrases::list(paused)
            ),
        };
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
