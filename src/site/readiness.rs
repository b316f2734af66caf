//! Whether a site is set up to exchange signals. Peers play no part, or two new sites could never meet.

use super::config::LoadedConfig;
use super::swim::SwimHandle;
use super::tls::leaf::Spiffe;
use crate::types::SignalMode;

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
