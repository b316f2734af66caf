//! Whether a site is set up to exchange signals. Peers play no part, or two new sites could never meet.

use std::sync::{Arc, Mutex, PoisonError};

use super::config::LoadedConfig;
use super::swim::SwimHandle;
use super::tls::leaf::Spiffe;
use crate::types::SignalMode;

/// The reason why the site is not ready, which the reloader shares with the metrics server.
#[derive(Clone)]
pub(super) struct Readiness(Arc<Mutex<Option<String>>>);

impl Readiness {
    pub(super) fn starting() -> Self {
        Self(Arc::new(Mutex::new(Some(
            "the daemon is starting".to_owned(),
        ))))
    }

    pub(super) fn problem(&self) -> Option<String> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    pub(super) fn set(&self, problem: Option<String>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = problem;
    }
}

/// Gossip checks no certificate, so the name in it is the only sign that the daemon runs as another cluster's site.
pub(super) fn gossip_problem(loaded: &LoadedConfig, swim: &SwimHandle) -> Option<String> {
    let site = &loaded.site;
    match loaded
        .identity
        .as_ref()
        .map(|identity| &identity.leaf.spiffe)
    {
        _ if site.mode != SignalMode::Gossip => None,
        Some(Spiffe::Site(name)) if *name != site.site => Some(format!(
            "the certificate belongs to site {name}, but this site is {}",
            site.site
        )),
        _ => swim.bind_error(),
    }
}
