//! Debug builds only: pauses a push at a given event, so that `tests/beds/faults/killed-controller.sh` can kill it there.
//!
//! `GRID_STOP_AFTER=N` stops after the N-th event of a push; the event's name is written to `GRID_STOP_FILE`.

use std::cell::Cell;
use std::time::{Duration, Instant};

use crate::delivery::Progress;
use crate::push::Event;

/// Time to wait for the kill.
const KILL_TIMEOUT: Duration = Duration::from_secs(60);

/// Counts the events of a push.
#[derive(Debug, Default)]
pub(super) struct StopAfter {
    count: Cell<u64>,
}

impl StopAfter {
    /// Pauses if this is the event selected by `GRID_STOP_AFTER`.
    pub(super) fn on_event(&self, event: &Event) {
        let Some(name) = name(event) else { return };
        self.count.set(self.count.get().saturating_add(1));
        let wanted = std::env::var("GRID_STOP_AFTER").ok();
        if wanted.and_then(|n| n.parse().ok()) != Some(self.count.get()) {
            return;
        }
        pause(name);
    }
}

/// Pauses at a note that starts with `GRID_STOP_AT`, such as a phase of a transfer.
pub(super) fn on_note(note: &str) {
    if std::env::var("GRID_STOP_AT").is_ok_and(|start| note.starts_with(&start)) {
        pause(note);
    }
}

fn pause(name: &str) {
    if let Ok(file) = std::env::var("GRID_STOP_FILE")
        && std::fs::write(format!("{file}.new"), name).is_ok()
        && std::fs::rename(format!("{file}.new"), &file).is_ok()
    {
        // A test that only interrupts the command deletes the file.
        let start = Instant::now();
        while start.elapsed() < KILL_TIMEOUT && std::fs::exists(&file).unwrap_or(true) {
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

/// The event's name, or `None` for byte counts, retries and command output.
fn name(event: &Event) -> Option<&str> {
    Some(match event {
        Event::Began { .. } => "began",
        Event::Asking { .. } => "asking",
        Event::SettledAs { .. } => "settled",
        Event::Minted { .. } => "minted",
        Event::MintedAuthority { .. } => "minted-authority",
        Event::MintedIdentity { .. } => "minted-identity",
        Event::Sending { .. } => "sending",
        Event::Waits { .. } => "waits",
        Event::Progress {
            progress: Progress::Step { step, .. },
            ..
        } => step,
        Event::Progress { .. } => return None,
        Event::Sent { .. } => "sent",
        Event::Contacted { .. } => "contacted",
        Event::Emptied { .. } => "emptied",
        Event::KeptBack { .. } => "kept back",
        Event::Failed { .. } => "failed",
        Event::Ended(_) => "ended",
    })
}
