//! Ranks a site's overlay on the controller, as the site does once the declaration is pushed.

use std::collections::BTreeMap;

use crate::compose;
use crate::mesh::Mesh;
use crate::signals::observation::Watch;
use crate::signals::overlay::OverlayFile;
use crate::signals::providers::ProvidersFile;
use crate::signals::ranking::{Placement, RankedProvider, rank};
use crate::types::{NodeName, ProviderName, SignalMode};

/// The providers of all sites, as one site ranks them.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct TopView {
    /// The site that was queried.
    pub site: NodeName,
    /// The mode in which the site runs.
    pub mode: SignalMode,
    /// The providers, best first.
    pub providers: Vec<RankedProvider>,
}

#[derive(Default)]
pub(crate) struct Ranker {
    config: ProvidersFile,
    watches: BTreeMap<ProviderName, Watch>,
    declared: Vec<Placement>,
}

impl Ranker {
    pub fn new(mesh: &Mesh) -> Self {
        let mut ranker = Self {
            config: compose::providers::config(mesh).unwrap_or_default(),
            ..Self::default()
        };
        for service in mesh
            .services
            .values()
            .filter(|service| service.metrics.is_some())
        {
            let provider = ProviderName::from(&service.name);
            let placements = service
                .nodes
                .iter()
                .map(|node| (node.clone(), provider.clone()));
            ranker.declared.extend(placements);
            if let Some(signals) = &service.signals {
                ranker.watches.entry(provider).or_default().strategy = signals.score;
            }
        }
        ranker
    }

    /// Includes declared providers that have no readings.
    pub fn rank(&self, file: OverlayFile) -> TopView {
        let declared = self.declared.iter().cloned();
        TopView {
            providers: rank(&file, &self.watches, &self.config, declared),
            site: file.overlay.site,
            mode: file.overlay.mode,
        }
    }
}
