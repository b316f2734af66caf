//! Translates `InferenceProvider`s into scrape targets, signal mappings and routing candidates.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::gateways;
use super::local::LocalConfig;
use super::snapshot::{DataSource, Object, Snapshot};
use super::spec::{MetricsConfig, NetworkSpec, ProviderSpec, ScoringStrategy};
use crate::kube::catalog::{ANNOTATION, ProviderCatalog};
use crate::signals::access::Restriction;
use crate::signals::providers::{
    Backend, FILE, ProvidersFile, ScrapeOptions, SiteLocation, authorization,
};
use crate::signals::site::{MAX_SCRAPES, Map, Scrape, Site, SiteError, WatchConfig};
use crate::site::config::read_limited;
use crate::site::generated::{GeneratedConfig, GeneratedFile};
use crate::site::tls::identity::{Identity, IdentityError, authorities};
use crate::types::{
    Capacity, LabelName, LocationError, MachinePath, MetricName, NodeName, ProviderName, Region,
    ReleasePath, RouteName, RoutingPolicy, ScrapeUrl, Signal, SignalMode, Strategy, Zone,
};

type Provider = Object<ProviderName, ProviderSpec>;
/// Errors are only displayed, as the reason why a provider is skipped.
type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

pub(super) fn add(
    network: &NetworkSpec,
    local: &LocalConfig,
    snapshot: &Snapshot,
    site: &mut Site,
    config: &mut GeneratedConfig,
) {
    let mut file = ProvidersFile {
        routing: local.routing.clone(),
        ..ProvidersFile::default()
    };
    match network.routing_policy.as_deref() {
        Some("scoreFirst") => file.routing.policy = RoutingPolicy::ScoreFirst,
        Some("geographyFirst") => file.routing.policy = RoutingPolicy::GeographyFirst,
        Some(other) => config
            .warnings
            .push(format!("the unknown routingPolicy {other:?} is ignored")),
        None => {}
    }
    let sites = snapshot
        .sites
        .iter()
        .map(|site| (&site.name, &site.spec.region, &site.spec.zone));
    for (name, region, zone) in sites.chain([(&site.site, &network.region, &network.zone)]) {
        let mut warn = |field: &str, cause: LocationError| {
            let warning = format!("the {field} of site {name} has no effect: {cause}");
            config.warnings.push(warning);
        };
        let region = region.as_deref().map(Region::new);
        let region = region.and_then(|region| region.map_err(|cause| warn("region", cause)).ok());
        let zone = zone.as_deref().map(Zone::new);
        let zone = zone.and_then(|zone| zone.map_err(|cause| warn("zone", cause)).ok());
        if region.is_some() || zone.is_some() {
            file.locations
                .entry(name.clone())
                .or_insert(SiteLocation { region, zone });
        }
    }
    let unused = gateways::set_scope(network, &site.site, &mut file.routing);
    config.warnings.extend(unused);
    if let Err(cause) = add_catalog(snapshot, site, &mut file) {
        config
            .warnings
            .push(format!("the annotation {ANNOTATION} is invalid: {cause}"));
    }
    if let (None, Some(declared), Some(listen)) =
        (local.routing.agent, file.routing.agent, local.agent_listen)
    {
        file.routing.agent = Some(listen);
        if declared.port() != listen.port() {
            config.warnings.push(format!(
                "the mesh declares the agent port {}, but this daemon uses {} (the chart's ports.agent)",
                declared.port(),
                listen.port()
            ));
        }
    }
    let maps = site.watches.iter().flat_map(|watch| &watch.maps);
    let is_ratio = maps
        .map(|map| (map.metric.clone(), map.signal.is_part()))
        .collect();
    let mut translator = Translator {
        strategy: network.scoring_policy.strategy,
        local,
        snapshot,
        site,
        config,
        file,
        is_ratio,
    };
    for provider in &snapshot.providers {
        if let Err(cause) = translator.add(provider) {
            let warning = format!("InferenceProvider {} is invalid: {cause}", provider.name);
            translator.config.warnings.push(warning);
        }
    }
    let text = translator.file.write();
    config.add_text(FILE, "the InferenceProviders", text);
}

/// Adds the providers that the mesh declares. Local settings take precedence, and an invalid catalog changes nothing.
fn add_catalog(snapshot: &Snapshot, site: &mut Site, file: &mut ProvidersFile) -> Result<()> {
    let Some(text) = &snapshot.catalog else {
        return Ok(());
    };
    let mut catalog: ProviderCatalog = serde_json::from_str(text)?;
    catalog.watches.retain(|watch| {
        site.watches
            .iter()
            .all(|local| local.provider != watch.provider)
    });
    let mut extended = site.clone();
    extended.watches.extend(catalog.watches);
    extended.write()?;
    *site = extended;
    // A candidate needs a GridSite or, at this site, an InferenceProvider.
    let mut peers: BTreeSet<&NodeName> = snapshot.sites.iter().map(|peer| &peer.name).collect();
    peers.remove(&site.site);
    for mut backend in catalog.backends {
        backend.sites.retain(|name| peers.contains(name));
        file.backends.push(backend);
    }
    file.routing.gateway = file.routing.gateway.take().or(catalog.gateway);
    file.routing.namespace = file.routing.namespace.take().or(catalog.namespace);
    file.routing.agent = file.routing.agent.or(catalog.agent);
    Ok(())
}

struct Translator<'a> {
    strategy: ScoringStrategy,
    local: &'a LocalConfig,
    snapshot: &'a Snapshot,
    site: &'a mut Site,
    config: &'a mut GeneratedConfig,
    file: ProvidersFile,
    /// The scale of each mapped metric, on which all providers must agree.
    is_ratio: BTreeMap<MetricName, bool>,
}

impl Translator<'_> {
    /// Validates a provider before adding it, because the loader would reject the configuration as a whole.
    fn add(&mut self, provider: &Provider) -> Result<()> {
        let (name, spec) = (&provider.name, &provider.spec);
        let sites = self.hosting_sites(spec);
        // First, because peers may report a provider that is invalid here.
        self.restrict(provider, &sites);
        if spec.traffic_policy.drain {
            self.file.draining.insert(name.clone(), sites.clone());
        }
        if let Some(metrics) = &spec.metrics_config {
            let watch = self.watch(name, metrics)?;
            if sites.contains(&self.site.site) {
                if self.site.scrapes.len() == MAX_SCRAPES {
                    return Err(format!("a site scrapes at most {MAX_SCRAPES} providers").into());
                }
                let base = metrics
                    .endpoint
                    .as_ref()
                    .unwrap_or(&spec.endpoint)
                    .trim_end_matches('/');
                let path = metrics
                    .path
                    .as_deref()
                    .unwrap_or("metrics")
                    .trim_start_matches('/');
                let url = ScrapeUrl::new(&format!("{base}/{path}"))?;
                let options = self.scrape_options(provider, metrics)?;
                self.file.scrapes.insert(name.clone(), options);
                self.site.scrapes.push(Scrape {
                    provider: name.clone(),
                    url,
                });
            }
            // The file and the catalog can express a strategy per provider and fallback metrics, so they win.
            if !self
                .site
                .watches
                .iter()
                .any(|known| known.provider == *name)
            {
                if metrics.queue_capacity.is_some()
                    && !matches!(self.strategy, ScoringStrategy::QueueDepth)
                {
                    let cause = "the network's scoringPolicy is not queueDepth";
                    self.has_no_effect("metricsConfig.queueCapacity", name, cause);
                }
                self.site.watches.push(watch);
            }
        }
        let credential = spec.auth.as_ref().map_or(Ok(None), gateways::credential);
        let credential = credential.unwrap_or_else(|cause| {
            self.has_no_effect("auth", name, cause);
            None
        });
        self.file.backends.push(Backend {
            provider: name.clone(),
            sites,
            models: spec.models.iter().map(|model| model.name.clone()).collect(),
            cluster: spec
                .cluster_name
                .clone()
                .or_else(|| RouteName::new(name.as_str()).ok()),
            credential,
        });
        Ok(())
    }

    fn has_no_effect(&mut self, field: &str, provider: &ProviderName, cause: &str) {
        self.config.warnings.push(format!(
            "spec.{field} of InferenceProvider {provider} has no effect: {cause}"
        ));
    }

    fn restrict(&mut self, provider: &Provider, hosts: &BTreeSet<NodeName>) {
        let (name, own) = (&provider.name, &self.site.site);
        let mut ignored = provider.ignored.iter();
        let is_understood = !ignored.any(|field| field.starts_with("accessPolicy."));
        let selector = &provider.spec.access_policy.site_selector;
        if !is_understood {
            self.config.warnings.push(format!(
                "InferenceProvider {name} excludes every site, because its accessPolicy has an unknown field"
            ));
        } else if selector.match_labels.is_empty() {
            return;
        }
        let selector = is_understood.then_some(selector);
        let mut declared = self.file.backends.iter();
        let restriction = Restriction {
            hosts: hosts.clone(),
            excluded: gateways::excluded_sites(selector, self.snapshot, own),
            is_declared: declared.any(|backend| backend.provider == *name),
        };
        if self.site.mode == SignalMode::Gossip
            && hosts.contains(own)
            && restriction.withholds(own, None)
        {
            self.config.warnings.push(format!(
                "InferenceProvider {name} is withheld from all peers, because its accessPolicy excludes some and gossip \
                 reaches every site: use poll mode"
            ));
        }
        self.file.restrictions.0.insert(name.clone(), restriction);
    }

    /// A provider without a selector is in this cluster.
    fn hosting_sites(&self, spec: &ProviderSpec) -> BTreeSet<NodeName> {
        if spec.site_selector.match_labels.is_empty() {
            return [self.site.site.clone()].into();
        }
        let sites = self.snapshot.sites.iter();
        sites
            .filter(|site| spec.site_selector.selects_host(&site.name, &site.labels))
            .map(|site| site.name.clone())
            .collect()
    }

    fn watch(&mut self, provider: &ProviderName, metrics: &MetricsConfig) -> Result<WatchConfig> {
        let names = &metrics.signal_names;
        let mut maps = Vec::new();
        for (signal, metric) in [
            (Signal::QueueDepth, &names.queue_depth),
            (Signal::KvCachePressure, &names.kv_cache_utilization),
            (Signal::Ready, &names.healthy),
        ] {
            let Some(metric) = metric.clone() else {
                continue;
            };
            if *self
                .is_ratio
                .entry(metric.clone())
                .or_insert(signal.is_part())
                != signal.is_part()
            {
                return Err(SiteError::Scales(metric).into());
            }
            maps.push(Map { signal, metric });
        }
        let score = match (self.strategy, metrics.queue_capacity) {
            (ScoringStrategy::QueueDepth, Some(capacity)) => Strategy::QueueDepth { capacity },
            // Without a capacity, a named queue metric is defined to be a ratio already.
            (ScoringStrategy::QueueDepth, None) if names.queue_depth.is_some() => {
                Strategy::QueueDepth {
                    capacity: Capacity::new(1.0)?,
                }
            }
            (ScoringStrategy::KvCachePressure, _) => Strategy::KvCachePressure,
            _ => Strategy::None,
        };
        Ok(WatchConfig {
            provider: provider.clone(),
            score,
            maps,
        })
    }

    fn scrape_options(
        &mut self,
        provider: &Provider,
        metrics: &MetricsConfig,
    ) -> Result<ScrapeOptions> {
        let local = self
            .local
            .scrapes
            .get(&provider.name)
            .cloned()
            .unwrap_or_default();
        let mut options = ScrapeOptions {
            server_name: local.server_name,
            username: local.username,
            ..ScrapeOptions::default()
        };
        if let Some(pool) = &metrics.pool_name {
            options.labels.insert(LabelName::new("name")?, pool.clone());
        }
        if let Some((source, key)) = DataSource::provider_ca(&provider.spec) {
            let ca = self.snapshot.entry(&source, key);
            let invalid = |error: IdentityError| format!("{}: {error}", ca.origin);
            if authorities(ca.bytes()?).map_err(invalid)?.is_empty() {
                return Err(invalid(IdentityError::NoCertificate).into());
            }
            options.ca = Some(self.add_file(ca)?);
        }
        if let Some(client) = provider.spec.client_certificate() {
            let source = DataSource::secret(&client.secret);
            let certificate = self.snapshot.entry(
                &source,
                client.certificate_key.as_deref().unwrap_or("tls.crt"),
            );
            let key = self.snapshot.entry(
                &source,
                client.private_key_key.as_deref().unwrap_or("tls.key"),
            );
            Identity::read(certificate.bytes()?, key.bytes()?)
                .map_err(|error| format!("{source}: {error}"))?;
            options.certificate = Some(self.add_file(certificate)?);
            options.key = Some(self.add_file(key)?);
        }
        if let Some(path) = local.secret {
            let secret = read_limited(Path::new(path.as_str()))?;
            authorization(options.username.as_deref(), &secret)
                .map_err(|error| format!("{path}: {error}"))?;
            options.secret = Some(self.add_file(GeneratedFile {
                origin: path.to_string(),
                contents: Ok(secret),
            })?);
        } else if metrics.auth.is_some() {
            // The daemon's own token can read the site's key, so it is never sent to a provider.
            return Err(format!("metricsConfig.auth requires `secret` in [scrape.\"{}\"] of the daemon's configuration", provider.name).into());
        }
        Ok(options)
    }

    fn add_file(&mut self, file: GeneratedFile) -> Result<MachinePath> {
        let path = ReleasePath::new(&format!("scrape-{}", self.config.files.len()))?;
        self.config.files.insert(path.as_str().into(), file);
        Ok(MachinePath::Beside(path))
    }
}
