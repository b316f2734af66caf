//! Limits concurrent handshakes per jump host.

use std::collections::BTreeMap;
use std::sync::{Condvar, Mutex, PoisonError};

use crate::types::sync::MutexExt as _;

/// By default sshd starts dropping connections at 10 unauthenticated ones (`MaxStartups`). Two are left for other
/// clients.
const MAX_HANDSHAKES: usize = 8;

/// The first hop of a proxied connection.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::delivery) enum FirstHop {
    JumpHost(String),
    /// Any `ProxyCommand`. Commands are opaque and may all use one jump host, so they share a limit.
    Command,
}

/// Counts the handshakes in progress.
#[derive(Debug, Default)]
pub(in crate::delivery) struct HandshakeLimiter {
    active: Mutex<BTreeMap<FirstHop, usize>>,
    released: Condvar,
}

impl HandshakeLimiter {
    /// Waits for a permit. The connection timeouts of the current holders bound the wait.
    pub(in crate::delivery) fn acquire(&self, hop: FirstHop) -> Permit<'_> {
        let active = self.active.locked();
        let mut active = self
            .released
            .wait_while(active, |active| {
                active
                    .get(&hop)
                    .is_some_and(|count| *count >= MAX_HANDSHAKES)
            })
            .unwrap_or_else(PoisonError::into_inner);
        *active.entry(hop.clone()).or_default() += 1;
        Permit { limiter: self, hop }
    }
}

/// Permission for one handshake; released when dropped.
pub(in crate::delivery) struct Permit<'a> {
    limiter: &'a HandshakeLimiter,
    hop: FirstHop,
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        let mut active = self.limiter.active.locked();
        if let Some(count) = active.get_mut(&self.hop) {
            *count = count.saturating_sub(1);
        }
        self.limiter.released.notify_all();
    }
}
