//! The state that the daemon's tasks share.

use std::sync::{Arc, Mutex};

use tokio::sync::{Notify, watch};

use super::attempts::{Polls, Scrapes};
use super::cache::SignalCache;
use super::config::LoadedConfig;
use super::membership::PeerDirectory;
use super::metrics::Metrics;
use crate::types::MeshName;

pub struct Shared {
    pub loaded: watch::Receiver<Arc<LoadedConfig>>,
    pub cache: SignalCache,
    pub members: PeerDirectory,
    pub polls: Polls,
    pub scrapes: Scrapes,
    /// Notified when rows or gossiped load arrive.
    pub changed: Notify,
    pub metrics: Arc<Metrics>,
    /// Why the site is not ready.
    pub unready: Mutex<Option<String>>,
}

impl Shared {
    pub fn new(loaded: watch::Receiver<Arc<LoadedConfig>>) -> Self {
        let config = Arc::clone(&loaded.borrow());
        let site = &config.site;
        let members = PeerDirectory::default();
        members.replace(&site.site, &config.peers.peers);
        Self {
            loaded,
            cache: SignalCache::default(),
            members,
            polls: Polls::default(),
            scrapes: Scrapes::default(),
            changed: Notify::new(),
            metrics: Arc::new(Metrics::new(
                site.network.mesh().map_or("", MeshName::as_str),
                site.site.as_str(),
                site.mode.as_str(),
            )),
            unready: Some("the daemon is starting".to_owned()).into(),
        }
    }

    pub fn config(&self) -> Arc<LoadedConfig> {
        Arc::clone(&self.loaded.borrow())
    }
}
