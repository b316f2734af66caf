//! The state that the daemon's tasks share.

use std::sync::{Arc, Mutex};

use tokio::sync::{Notify, watch};

use super::cache::SignalCache;
use super::config::LoadedConfig;
use super::membership::PeerDirectory;
use super::metrics::Metrics;

pub struct Shared {
    pub loaded: watch::Receiver<Arc<LoadedConfig>>,
    pub cache: SignalCache,
    pub members: PeerDirectory,
    /// Notified when rows or gossiped load arrive.
    pub changed: Notify,
    pub metrics: Arc<Metrics>,
    /// Why the site is not ready.
    pub unready: Mutex<Option<String>>,
}

impl Shared {
    pub fn config(&self) -> Arc<LoadedConfig> {
        Arc::clone(&self.loaded.borrow())
    }
}
