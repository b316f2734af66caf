//! The daemon's own settings, for which the resources have no fields.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::Deserialize;

use super::{KubernetesError, KubernetesOptions};
use crate::gossip::SwimFile;
use crate::signals::site::{Site, WatchConfig};
use crate::site::config::read_limited;
use crate::types::{AbsolutePath, PeerHost, ProviderName, Routing, Seed, Settings, SwimSettings};

const STATE_DIRECTORY: &str = "/var/lib/grid-site";

/// The file given with `--config`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct LocalFile {
    port: Option<u16>,
    state: Option<AbsolutePath>,
    metrics: Option<SocketAddr>,
    agent_listen: Option<SocketAddr>,
    settings: Settings,
    swim: SwimSettings,
    routing: Routing,
    scrape: BTreeMap<ProviderName, LocalScrape>,
    watch: Vec<WatchConfig>,
}

/// Scrape options that an `InferenceProvider` cannot express.
#[derive(Default, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LocalScrape {
    pub(super) server_name: Option<PeerHost>,
    pub(super) username: Option<String>,
    /// A file with the password if `username` is set, otherwise with a bearer token.
    pub(super) secret: Option<AbsolutePath>,
}

/// The configuration of a site without a network.
pub(super) struct LocalConfig {
    pub(super) site: Site,
    /// Unlike the address in `site.toml`, this one need not be loopback: probes and Prometheus are outside the pod.
    pub(super) metrics_address: Option<SocketAddr>,
    /// Replaces the agent address that the mesh declares, which a pod may lack or its Service may not reach.
    pub(super) agent_listen: Option<SocketAddr>,
    pub(super) swim: SwimFile,
    pub(super) routing: Routing,
    pub(super) scrapes: BTreeMap<ProviderName, LocalScrape>,
}

impl LocalConfig {
    pub(super) fn read(options: &KubernetesOptions) -> Result<Self, KubernetesError> {
        let path = options.config.as_deref();
        let bytes = path.map(read_limited).transpose()?.unwrap_or_default();
        Self::parse(&bytes, options).map_err(|cause| KubernetesError::Invalid {
            subject: path.map_or("the configuration".to_owned(), |path| {
                path.display().to_string()
            }),
            cause: cause.to_string().trim_end().to_owned(),
        })
    }

    fn parse(
        bytes: &[u8],
        options: &KubernetesOptions,
    ) -> Result<Self, Box<dyn std::error::Error>> {
        let file: LocalFile = toml::from_slice(bytes)?;
        let defaults: Site = serde_json::from_value(serde_json::json!({
            "format": crate::signals::site::FORMAT,
            "site": options.site,
            "state": STATE_DIRECTORY,
        }))?;
        let site = Site {
            port: file.port.unwrap_or(defaults.port),
            state: file.state.unwrap_or(defaults.state),
            settings: file.settings,
            watches: file.watch,
            ..defaults
        };
        // Validate now, so that an error names this file.
        site.write()?;
        file.swim.check()?;
        let advertise = options
            .advertise
            .as_ref()
            .map(|text| Seed::parse(text, file.swim.port));
        Ok(Self {
            site,
            metrics_address: file.metrics,
            agent_listen: file.agent_listen,
            swim: SwimFile {
                advertise: advertise.transpose()?,
                settings: file.swim,
                ..SwimFile::default()
            },
            routing: file.routing,
            scrapes: file.scrape,
        })
    }
}
