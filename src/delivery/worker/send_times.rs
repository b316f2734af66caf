//! The durations of sends.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::types::NodeName;

/// The duration of each machine's latest send, without its time in the queue. Clones share the data.
#[derive(Debug, Clone, Default)]
pub(in crate::delivery) struct SendTimes(Arc<Mutex<BTreeMap<NodeName, Duration>>>);

impl SendTimes {
    pub(in crate::delivery) fn get(&self, node: &NodeName) -> Option<Duration> {
        let times = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        times.get(node).copied()
    }

    pub(super) fn record(&self, node: &NodeName, time: Duration) {
        let mut times = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        times.insert(node.clone(), time);
    }
}
