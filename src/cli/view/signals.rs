//! `grid signals get --json` and `grid signals diff --json`.

use std::collections::BTreeMap;

use crate::ops::sites::SiteDiffView;
use crate::types::NodeName;

/// The signals served by a site.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct SignalsView {
    /// The site that was queried.
    pub site: NodeName,
    /// Local signals and those polled from peers, sorted by site, provider and metric.
    pub signals: Vec<SignalView>,
    /// Number of skipped lines by reason, such as invalid syntax or a missing site, provider, timestamp or value.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub left_out: BTreeMap<String, u64>,
}

/// One signal.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct SignalView {
    /// The site that observed it.
    pub site: NodeName,
    /// The provider that was measured.
    pub provider: String,
    /// The metric.
    pub metric: String,
    /// Additional labels.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The value.
    pub value: f64,
    /// Age in milliseconds by the queried site's clock, which is read with one-second resolution.
    pub age_ms: u64,
}

/// The effect that a push would have on sites. Unchanged sites are omitted.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct SitesDiffView {
    /// The affected sites, sorted by name.
    pub sites: Vec<SiteDiffView>,
}
