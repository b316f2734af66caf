//! `grid signals get --json` and `grid signals diff --json`.

use std::collections::BTreeMap;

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

/// The effect that a push would have on one site.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct SiteDiffView {
    /// The machine.
    pub node: NodeName,
    /// The effect on the site daemon.
    pub effect: SiteEffect,
    /// Human-readable reasons for a restart or an unknown effect.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub why: Vec<String>,
    /// Human-readable changes that the daemon reloads without a restart.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub live: Vec<String>,
    /// Sites that must acknowledge the renewed identity before this site restarts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub first: Vec<NodeName>,
    /// The reason for the hold, if the machine is on hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<String>,
    /// Whether the outcome of the last send is unknown.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub uncertain: bool,
}

/// The effect of a push on a site daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SiteEffect {
    /// The daemon exits and its supervisor restarts it.
    Restarts,
    /// The daemon reloads the changes without a restart.
    Live,
    /// The site is deployed for the first time.
    Comes,
    /// The site is removed from the machine.
    Leaves,
    /// The last configuration sent is not in the store.
    Unknown,
}
