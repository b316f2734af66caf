//! The fields of the resources that the daemon reads, in every known layout. `ignored` names all others.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::kube::SITE_LABEL_SUFFIX;
use crate::signals::site::Pins;
use crate::types::{Capacity, MetricName, NodeName, ObjectName, PeerTrust, RouteName, SignalMode};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct NetworkSpec {
    pub(super) signal_transport: SignalTransport,
    pub(super) peer_trust: NetworkTrust,
    pub(super) tls: NetworkTls,
    pub(super) seeds: Vec<String>,
    pub(super) membership: Membership,
    pub(super) scoring_policy: ScoringPolicy,
    pub(super) routing_policy: Option<String>,
    pub(super) consumer_gateways: Vec<GatewayReference>,
    /// The older name of `consumer_gateways`. With an alias, a network that has both would be invalid.
    pub(super) gateway_refs: Vec<GatewayReference>,
    pub(super) region: Option<String>,
    pub(super) zone: Option<String>,
}

/// Validated later, so that a mistake here does not make the network invalid.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct GatewayReference {
    pub(super) name: String,
    pub(super) namespace: String,
    pub(super) site_name: Option<String>,
    /// The older name of `site_name`.
    pub(super) local_site_name: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct SignalTransport {
    pub(super) mode: SignalMode,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct NetworkTrust {
    pub(super) mode: PeerTrust,
    pub(super) signed_state: Option<String>,
}

#[derive(Default, Deserialize)]
pub(super) struct NetworkTls {
    #[serde(rename = "caSecretRef")]
    pub(super) ca: Option<Reference>,
    #[serde(rename = "siteSecretRef")]
    pub(super) site: Option<Reference>,
    #[serde(rename = "swimKeySecretRef", alias = "swimKeyRef")]
    pub(super) swim_key: Option<Reference>,
}

/// A reference to a Secret or a ConfigMap.
#[derive(Deserialize)]
pub(super) struct Reference {
    pub(super) name: ObjectName,
    pub(super) namespace: ObjectName,
    key: Option<String>,
}

impl Reference {
    pub(super) fn key_or<'a>(&'a self, default: &'a str) -> &'a str {
        self.key.as_deref().unwrap_or(default)
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Membership {
    pub(super) mode: MembershipMode,
    pub(super) swim: SwimSeeds,
}

#[derive(Default, Deserialize)]
pub(super) enum MembershipMode {
    #[default]
    Swim,
    Local,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct SwimSeeds {
    pub(super) seeds: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ScoringPolicy {
    pub(super) strategy: ScoringStrategy,
}

#[derive(Default, Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum ScoringStrategy {
    #[default]
    NoMetrics,
    QueueDepth,
    KvCachePressure,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct SiteSpec {
    pub(super) signals_endpoint: Endpoint,
    #[serde(alias = "egress")]
    pub(super) gateway_endpoint: Endpoint,
    pub(super) trust: SiteTrust,
    pub(super) region: Option<String>,
    pub(super) zone: Option<String>,
}

impl SiteSpec {
    pub(super) fn address(&self) -> Option<&str> {
        let signals = self.signals_endpoint.address.as_deref();
        signals.or(self.gateway_endpoint.address.as_deref())
    }
}

#[derive(Default, Deserialize)]
pub(super) struct Endpoint {
    pub(super) address: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct SiteTrust {
    pub(super) canonical_fingerprints: Pins,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ProviderSpec {
    pub(super) endpoint: String,
    pub(super) models: Vec<Model>,
    #[serde(alias = "routingClusterRef")]
    pub(super) cluster_name: Option<RouteName>,
    pub(super) site_selector: Selector,
    pub(super) access_policy: AccessPolicy,
    pub(super) traffic_policy: TrafficPolicy,
    pub(super) auth: Option<ProviderAuth>,
    pub(super) metrics_config: Option<MetricsConfig>,
    tls: Option<ProviderTls>,
}

impl ProviderSpec {
    pub(super) fn client_certificate(&self) -> Option<&ClientCertificate> {
        self.scrape_tls()?.client_certificate_secret_ref.as_ref()
    }

    pub(super) fn scrape_tls(&self) -> Option<&ProviderTls> {
        let metrics = self.metrics_config.as_ref()?;
        metrics.tls.as_ref().or(self.tls.as_ref())
    }
}

#[derive(Deserialize)]
pub(super) struct Model {
    pub(super) name: RouteName,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Selector {
    pub(super) match_labels: BTreeMap<String, String>,
}

impl Selector {
    /// A `GridSite` of an earlier rendering lacks the label that a rendered provider selects, so its name counts.
    pub(super) fn selects_host(&self, site: &NodeName, labels: &BTreeMap<String, String>) -> bool {
        self.match_labels
            .iter()
            .all(|(label, value)| match labels.get(label) {
                Some(found) => found == value,
                None => label.ends_with(SITE_LABEL_SUFFIX) && value == site.as_str(),
            })
    }

    pub(super) fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        let mut wanted = self.match_labels.iter();
        wanted.all(|(label, value)| labels.get(label) == Some(value))
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct AccessPolicy {
    pub(super) site_selector: Selector,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct TrafficPolicy {
    pub(super) drain: bool,
}

/// How gateways authenticate to a provider.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ProviderAuth {
    pub(super) strategy: String,
    pub(super) secret_ref: Option<serde_json::Value>,
    pub(super) credentials_managed_externally: bool,
    /// The older name of `credentials_managed_externally`.
    pub(super) manual: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct MetricsConfig {
    #[serde(alias = "metricsEndpoint")]
    pub(super) endpoint: Option<String>,
    pub(super) path: Option<String>,
    pub(super) pool_name: Option<String>,
    pub(super) queue_capacity: Option<Capacity>,
    pub(super) signal_names: SignalNames,
    pub(super) auth: Option<serde_json::Value>,
    tls: Option<ProviderTls>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SignalNames {
    pub(super) queue_depth: Option<MetricName>,
    pub(super) kv_cache_utilization: Option<MetricName>,
    pub(super) healthy: Option<MetricName>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ProviderTls {
    pub(super) ca_secret_ref: Option<Reference>,
    pub(super) ca_config_map_ref: Option<Reference>,
    client_certificate_secret_ref: Option<ClientCertificate>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ClientCertificate {
    #[serde(flatten)]
    pub(super) secret: Reference,
    pub(super) certificate_key: Option<String>,
    pub(super) private_key_key: Option<String>,
}
