//! Opens SSH sessions in the background, and leaves them in the pool.
//!
//! No failure is reported: the machine's next script then logs in by itself.

use std::collections::BTreeSet;
use std::sync::{Condvar, Mutex};
use std::time::Duration;

use super::invocation::Invocation;
use super::worker::uses_ssh;
use super::{Couriers, Target};
use crate::types::NodeName;
use crate::types::sync::MutexExt as _;

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(10);
/// An unreachable machine must not cost its connection timeout twice.
const MAX_WAIT: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct EarlySessions {
    opening: Mutex<BTreeSet<NodeName>>,
    ended: Condvar,
}

impl EarlySessions {
    /// Returns at once. Opens at most as many sessions at a time as there are sends.
    pub fn open(&self, couriers: &Couriers, targets: Vec<Target>) {
        let (limit, mut opening) = (couriers.worker().parallel(), self.opening.locked());
        for target in targets.into_iter().filter(uses_ssh) {
            let node = target.node.name.clone();
            if opening.len() >= limit || opening.contains(&node) {
                continue;
            }
            let couriers = couriers.for_early_session();
            let spawned = std::thread::Builder::new().spawn(move || {
                let _ = Invocation::new(":", &[], SCRIPT_TIMEOUT).run(&couriers, &target, None);
                couriers.worker().early_sessions.end(&target.node.name);
            });
            if spawned.is_ok() {
                opening.insert(node);
            }
        }
    }

    fn end(&self, node: &NodeName) {
        self.opening.locked().remove(node);
        self.ended.notify_all();
    }

    /// Waits for a session to `node` that is being opened.
    pub fn wait(&self, node: &NodeName) {
        let is_opening = |opening: &mut BTreeSet<NodeName>| opening.contains(node);
        drop(
            self.ended
                .wait_timeout_while(self.opening.locked(), MAX_WAIT, is_opening),
        );
    }
}
