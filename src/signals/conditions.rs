//! The facts about providers, other than their load, that affect the ranking or explain missing readings.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::catalog::{DRAINING, REFUSED, UNAVAILABLE_LABEL, UP};
use super::row::Row;
use crate::types::{NodeName, ProviderName};

/// The state of a provider, as its own site reports it.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema,
)]
pub(crate) struct ProviderFlags {
    /// The scrapes fail.
    pub scrape_failed: bool,
    /// The metrics endpoint refuses connections.
    pub refused: bool,
    /// The provider must get no new sessions.
    pub draining: bool,
    /// The scrapes time out, or get a server error.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unavailable: bool,
}

/// The providers of one site that have a flag set.
pub(crate) type SiteFlags = BTreeMap<ProviderName, ProviderFlags>;

/// Reads the flags from the rows of one site.
pub(crate) fn flags_in(rows: &[Row]) -> SiteFlags {
    let mut flags = SiteFlags::new();
    for row in rows {
        let set: fn(&mut ProviderFlags) = match (row.name.as_str(), row.value > 0.0) {
            (UP, false) if row.labels.iter().any(|label| label == UNAVAILABLE_LABEL) => {
                |flags| (flags.scrape_failed, flags.unavailable) = (true, true)
            }
            (UP, false) => |flags| flags.scrape_failed = true,
            (REFUSED, true) => |flags| flags.refused = true,
            (DRAINING, true) => |flags| flags.draining = true,
            _ => continue,
        };
        set(flags.entry(row.provider.clone()).or_default());
    }
    flags
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub(crate) struct Conditions {
    /// The providers that have a flag set, by site.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub flags: BTreeMap<NodeName, SiteFlags>,
    /// The sites that have announced their departure.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub departed: BTreeSet<NodeName>,
    /// The former members that SWIM has declared down.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub failed: BTreeSet<NodeName>,
    /// For this site's own providers, the error or warning of the last scrape.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub scrape_errors: BTreeMap<ProviderName, String>,
}

impl Conditions {
    pub fn add_flags(&mut self, site: &NodeName, flags: SiteFlags) {
        if !flags.is_empty() {
            self.flags.entry(site.clone()).or_default().extend(flags);
        }
    }

    pub fn flags_of(&self, site: &NodeName, provider: &ProviderName) -> ProviderFlags {
        let flags = self.flags.get(site).and_then(|flags| flags.get(provider));
        flags.copied().unwrap_or_default()
    }
}
