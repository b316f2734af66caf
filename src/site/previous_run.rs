//! Recovers routing state from the files of the daemon's previous run, so that a restart does not redirect traffic.
//! A file that is missing, damaged or from another mesh is ignored.

use std::collections::BTreeSet;

use serde_json::Value;

use super::config::LoadedConfig;
use super::routing;
use super::state::StateDir;
use crate::signals::EpochMs;
use crate::signals::measure::STALE_MS;
use crate::signals::overlay::{MAX_BYTES, OverlayFile, SignalState};
use crate::signals::ranking::Placement;
use crate::types::{MeshName, NodeName, ProviderName};

fn recent_overlay(state: &StateDir, loaded: &LoadedConfig, now: EpochMs) -> Option<OverlayFile> {
    let bytes = state.read("overlay.json", MAX_BYTES).unwrap_or_default();
    OverlayFile::read(&bytes)
        .ok()
        .filter(|OverlayFile { overlay, .. }| {
            overlay.mesh.as_ref() == loaded.site.network.mesh()
                && overlay.written.age_at(now) < STALE_MS
        })
}

/// The peers that had announced their departure.
pub fn departed(state: &StateDir, loaded: &LoadedConfig, now: EpochMs) -> BTreeSet<NodeName> {
    let file = recent_overlay(state, loaded, now);
    file.map(|file| file.conditions.departed)
        .unwrap_or_default()
}

/// The site's own providers that were not ready, unless those readings have expired.
pub fn not_ready(state: &StateDir, loaded: &LoadedConfig, now: EpochMs) -> BTreeSet<ProviderName> {
    let file = recent_overlay(state, loaded, now);
    let rows = file.into_iter().flat_map(|file| file.overlay.rows);
    rows.filter(|row| {
        row.site == loaded.site.site
            && matches!(row.signals.ready, SignalState::Fresh { value, .. } if value.get() == 0.0)
    })
    .map(|row| row.provider)
    .collect()
}

/// The routing candidates that have default names. Custom names do not identify the provider.
pub fn candidates(state: &StateDir, loaded: &LoadedConfig) -> Vec<Placement> {
    let bytes = state.read(routing::FILE, MAX_BYTES).unwrap_or_default();
    let document: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    let network = document.pointer("/overlay/network").and_then(Value::as_str);
    if network != loaded.site.network.mesh().map(MeshName::as_str) {
        return Vec::new();
    }
    let candidates = document
        .pointer("/overlay/candidates")
        .and_then(Value::as_array);
    candidates
        .into_iter()
        .flatten()
        .filter_map(placement)
        .collect()
}

fn placement(candidate: &Value) -> Option<Placement> {
    let field = |key: &str| candidate.get(key).and_then(Value::as_str);
    let (site, name) = (field("site")?, field("name")?);
    if field("cluster")? != format!("{name}-{site}") {
        return None;
    }
    Some((site.parse().ok()?, name.parse().ok()?))
}
