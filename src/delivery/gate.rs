//! Stops new deliveries after an interrupt or the loss of the mesh lock, and restricts them after too many failures.
//!
//! A send in progress is never cancelled, because that would leave its machine uncertain.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Decides whether further sends may start. Clones share their state.
#[derive(Debug, Clone, Default)]
pub struct Gate {
    shut: Arc<AtomicBool>,
    deferred: Arc<AtomicBool>,
    narrowed: Arc<AtomicBool>,
    allowed: Option<Allowed>,
}

/// A condition that is checked before each connection.
#[derive(Clone)]
struct Allowed(Arc<dyn Fn() -> bool + Send + Sync>);

impl fmt::Debug for Allowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if (self.0)() { "allowed" } else { "not allowed" })
    }
}

impl Gate {
    /// A gate that shuts when `flag` is set, for example by a signal handler.
    pub fn shut_by(flag: Arc<AtomicBool>) -> Self {
        Self {
            shut: flag,
            ..Self::default()
        }
    }

    /// Also shuts the gate while `allowed` returns false. A push that lost its lock could send an outdated release.
    pub fn while_allowed(mut self, allowed: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        self.allowed = Some(Allowed(Arc::new(allowed)));
        self
    }

    /// Stops all new deliveries.
    pub fn shut(&self) {
        self.shut.store(true, Ordering::SeqCst);
    }

    /// Whether new deliveries are stopped.
    pub fn is_shut(&self) -> bool {
        if self.deferred.load(Ordering::SeqCst) {
            !self.is_allowed()
        } else {
            self.is_interrupted()
        }
    }

    /// Keeps the gate open despite an interrupt, so that stopped services can start again. A lost lock still shuts it.
    pub(crate) fn defer_interruption(&self) {
        self.deferred.store(true, Ordering::SeqCst);
    }

    /// Like [`Self::is_shut`], and also true for an interrupt that is deferred.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.shut.load(Ordering::SeqCst) || !self.is_allowed()
    }

    fn is_allowed(&self) -> bool {
        self.allowed.as_ref().is_none_or(|allowed| (allowed.0)())
    }

    /// Restricts new sends to machines with a provider that a consumer waits for.
    pub fn narrow(&self) {
        self.narrowed.store(true, Ordering::SeqCst);
    }

    /// Whether [`Self::narrow`] was called.
    pub fn is_narrow(&self) -> bool {
        self.narrowed.load(Ordering::SeqCst)
    }

    /// Whether a send may start. `awaited` means that a consumer waits for a provider on the machine.
    pub fn admits(&self, awaited: bool) -> bool {
        !self.is_shut() && (awaited || !self.is_narrow())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_narrow_gate_allows_only_awaited_machines_and_a_shut_gate_none() {
        let gate = Gate::default();
        let admits = || (gate.admits(false), gate.admits(true));
        assert_eq!(admits(), (true, true));
        gate.clone().narrow();
        assert_eq!(admits(), (false, true));
        gate.clone().shut();
        assert_eq!(admits(), (false, false));
    }

    #[test]
    fn gate_shuts_when_condition_becomes_false() {
        let holds = Arc::new(AtomicBool::new(true));
        let asked = Arc::clone(&holds);
        let gate = Gate::default().while_allowed(move || asked.load(Ordering::SeqCst));
        assert!(!gate.clone().is_shut());
        holds.store(false, Ordering::SeqCst);
        assert!(gate.clone().is_shut() && !gate.admits(true));
    }
}
