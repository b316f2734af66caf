//! The providers of all sites, as an annotation of the `GridNetwork`.
//!
//! Sites exchange only load, so the daemon needs another source for its peers' models and capacities. An annotation fits
//! any definition, and another operator does not mistake it for providers that it must scrape.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::signals::providers::Backend;
use crate::signals::site::WatchConfig;
use crate::types::ObjectName;

pub(crate) const ANNOTATION: &str = "grid.internal/providers";

/// An object's annotations are limited to 256 KiB, and `kubectl apply` adds an escaped copy.
pub(crate) const MAX_BYTES: usize = 96 * 1024;

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ProviderCatalog {
    pub(crate) backends: Vec<Backend>,
    pub(crate) watches: Vec<WatchConfig>,
    /// With `namespace`, the scope of the routing overlay.
    pub(crate) gateway: Option<ObjectName>,
    pub(crate) namespace: Option<ObjectName>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) agent: Option<SocketAddr>,
}
