//! Keeps a provider from the sites that its access policy excludes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::catalog::READY;
use super::ranking::{Availability, RankedProvider};
use super::routing_overlay::PLACEHOLDER;
use super::row::{Labels, Row};
use crate::types::{MetricName, NodeName, ProviderName};

/// The access policy of one provider, resolved to site names.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Restriction {
    pub hosts: BTreeSet<NodeName>,
    pub excluded: BTreeSet<NodeName>,
    /// Whether the mesh declares the provider, so that every site lists it even without readings.
    pub is_declared: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Restrictions(pub BTreeMap<ProviderName, Restriction>);

impl Restrictions {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn excludes(&self, site: &NodeName) -> bool {
        self.0.values().any(|rule| rule.excluded.contains(site))
    }

    fn get(&self, host: &NodeName, provider: &ProviderName) -> Option<&Restriction> {
        self.0
            .get(provider)
            .filter(|rule| rule.hosts.contains(host))
    }

    /// Marks the providers that exclude `local` as not ready. A load balancer would give an unlisted one neutral weight.
    pub fn apply(&self, local: &NodeName, ranking: &mut [RankedProvider]) {
        for ranked in ranking {
            let rule = self.get(&ranked.site, &ranked.provider);
            if rule.is_some_and(|rule| rule.excluded.contains(local)) {
                ranked.state = Availability::NotReady;
                ranked.weight = 0;
            }
        }
    }

    /// The rows of each local provider that `peer` may see or, without a peer, that all peers may see.
    pub fn visible(&self, providers: &[Arc<[Row]>], peer: Option<&NodeName>) -> Vec<Arc<[Row]>> {
        let view = |rows: &Arc<[Row]>| {
            let first = rows.first()?;
            let rule = self.get(&first.site, &first.provider);
            match rule.filter(|rule| rule.withholds(&first.site, peer)) {
                None => Some(Arc::clone(rows)),
                // Without readings, the peer would keep a declared provider in use.
                Some(rule) if rule.is_declared => not_ready(first, first.provider.as_str()),
                Some(_) => None,
            }
        };
        let mut visible: Vec<_> = providers.iter().filter_map(view).collect();
        if visible.is_empty() {
            // A peer keeps the earlier providers of a site that reports nothing.
            let withheld = providers.iter().find_map(|rows| rows.first());
            visible.extend(withheld.and_then(|row| not_ready(row, PLACEHOLDER)));
        }
        visible
    }
}

/// Reports `provider` as not ready, with the site and time of `row`.
fn not_ready(row: &Row, provider: &str) -> Option<Arc<[Row]>> {
    Some(Arc::from([Row {
        provider: ProviderName::new(provider).ok()?,
        name: MetricName::new(READY).ok()?,
        labels: Labels::default(),
        value: 0.0,
        ..row.clone()
    }]))
}

impl Restriction {
    /// Whether `host` must keep the provider from `peer` or, without a peer, from any of its peers.
    pub fn withholds(&self, host: &NodeName, peer: Option<&NodeName>) -> bool {
        match peer {
            Some(peer) => self.excluded.contains(peer),
            None => self.excluded.iter().any(|site| site != host),
        }
    }
}
