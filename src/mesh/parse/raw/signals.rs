//! The signals settings of the mesh, of machines and of providers, as written.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Limits, Port};
use crate::mesh::diagnostics::span::At;
use crate::mesh::parse::strings::{Address, LocalPath, Metric, OwnerAndGroup, Transport, Trust};
use crate::types::{
    AbsolutePath, ApiVersion, Capacity, Command, FieldNames, GridId, LabelName, ObjectName,
    PeerHost, Region, ResourceLayout, RouteName, Routing, Seed, Settings, SwimSettings, Zone,
};

/// Shares provider load between sites. With this table, every machine is a site: it gets an identity and a daemon,
/// delivered as the service `site`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Signals {
    /// "gossip": each site scrapes and scores its providers, and samples travel with membership messages. "poll": sites
    /// serve their scraped samples, and the gateway ranks providers. Default: "gossip".
    pub mode: Option<Transport>,
    /// Authentication between sites: "pin" (certificate fingerprints) or "spiffe" (the mesh CA and site names).
    /// Default: "pin".
    pub trust: Option<Trust>,
    /// The port that all sites listen on. Default: 9091.
    pub port: Option<Port>,
    /// The loopback port for each daemon's own metrics. Meshes that share a machine need different ports. Default:
    /// 9092.
    pub metrics_port: Option<At<Port>>,
    /// The directory on each machine for data kept across releases. Default: `/var/lib/grid-site/<mesh>`.
    pub state: Option<At<LocalPath>>,
    /// The owner of the site's files, as `user` or `user:group`. Set it to the user that the daemon runs as.
    pub owner: Option<OwnerAndGroup>,
    /// A grid binary, relative to the declaration, to install as `/usr/local/bin/grid`. If omitted, grid must already
    /// be installed on the machines.
    pub binary: Option<At<LocalPath>>,
    /// Whether grid installs and runs the daemon with systemd, and turns its agent on. Requires `binary`.
    #[serde(default)]
    pub managed: bool,
    /// The command that starts the daemon, like `["systemctl", "enable", "--now", "grid-site"]`. The daemon reloads
    /// later changes itself, or exits with status 75 so that its supervisor restarts it.
    pub apply: Option<Command>,
    /// The daemon's health check. Default: `["grid", "site", "check", "--config", "{release}/site.toml"]`.
    pub check: Option<Command>,
    /// Runs when the site is removed from a machine, like `["systemctl", "disable", "--now", "grid-site"]`.
    pub remove: Option<Command>,
    /// The timeout of each step.
    pub limits: Option<Limits>,
    /// A PEM file of external CA certificates, relative to the declaration. With `trust = "spiffe"`, sites trust them
    /// in addition to the mesh CA.
    pub authorities: Option<At<LocalPath>>,
    /// Overrides for the daemons' intervals and limits.
    pub settings: Option<Settings>,
    /// Settings for gateways and load balancers.
    pub routing: Option<Routing>,
    /// The network ID in rendered Kubernetes resources.
    #[serde(rename = "gridId")]
    pub grid_id: Option<GridId>,
    /// The default region of machines.
    pub region: Option<Region>,
    /// The default zone of machines that set no region.
    pub zone: Option<Zone>,
    /// Up to 1024 peers to contact first when joining, as `host`, `host:port` or `[v6]:port`. Default port: 7946.
    #[schemars(length(max = 1024))]
    pub seeds: Option<At<Vec<Seed>>>,
    /// The UDP port and timing of SWIM membership and gossip.
    pub swim: Option<SwimSettings>,
    /// Settings for rendering Kubernetes resources.
    pub resources: Option<Resources>,
}

/// Settings for the Kubernetes resources from `grid signals render` and `grid signals crd`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Resources {
    /// The API group. Default: `grid.praxis-proxy.io`.
    pub group: Option<ObjectName>,
    /// The API version. Default: `v1alpha1`.
    pub version: Option<ApiVersion>,
    /// The field names to use: "new" (`swimKeySecretRef`, `gatewayEndpoint`) or "old" (`swimKeyRef`, `egress`).
    /// Default: "new".
    #[serde(rename = "fieldNames")]
    pub field_names: Option<FieldNames>,
    /// The structure of the resources: "flat" or "0.3". Default: "flat".
    pub layout: Option<ResourceLayout>,
    /// The namespace of the Secrets. Default: `grid-system`.
    pub namespace: Option<ObjectName>,
}

/// An externally issued identity: PEM files on the machine that the site daemon reads.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SiteFiles {
    /// The absolute path of the certificate on the machine.
    #[schemars(required)]
    pub certificate: Option<AbsolutePath>,
    /// The absolute path of the private key on the machine.
    #[schemars(required)]
    pub key: Option<AbsolutePath>,
}

/// A gateway endpoint: an address, or a table with an address and TLS settings.
#[derive(Debug, Clone, JsonSchema)]
#[schemars(untagged)]
pub(crate) enum Gateway {
    /// The host and port.
    Address(Address),
    /// The host and port, with TLS settings.
    Table(GatewayTable),
}

/// A gateway address with TLS settings.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SpokenGateway")]
pub(crate) struct GatewayTable {
    /// The host and port. Default port: 443.
    #[schemars(required)]
    pub address: Option<Address>,
    /// "mutual": mutual TLS, with a gateway certificate for `serverName`. "plaintext": no TLS.
    pub tls: Option<GatewayTls>,
    /// The name in the gateway's certificate. Required with `tls = "mutual"`.
    #[serde(rename = "serverName")]
    pub server_name: Option<ObjectName>,
}

/// The transport security of a gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum GatewayTls {
    /// Mutual TLS.
    Mutual,
    /// No TLS.
    Plaintext,
}

// Not derived, because serde's untagged enums do not report which key was invalid.
impl<'de> Deserialize<'de> for Gateway {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        use serde::de::IntoDeserializer as _;
        struct Either;
        impl<'de> serde::de::Visitor<'de> for Either {
            type Value = Gateway;
            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(
                    "a host and port in quotes, or `{ address = \"…\", tls = \"mutual\", serverName = \"…\" }`",
                )
            }
            fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Gateway, E> {
                Address::deserialize(text.into_deserializer()).map(Gateway::Address)
            }
            fn visit_map<A: serde::de::MapAccess<'de>>(self, map: A) -> Result<Gateway, A::Error> {
                GatewayTable::deserialize(serde::de::value::MapAccessDeserializer::new(map))
                    .map(Gateway::Table)
            }
        }
        deserializer.deserialize_map(Either)
    }
}

/// Defines how all sites interpret a provider's metrics.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServiceSignals {
    /// Scoring in "gossip" mode: `{ by = "queue-depth", capacity = 100 }` or `{ by = "kv-cache-pressure" }`. Default:
    /// no scoring.
    pub score: Option<Score>,
    /// The metrics to derive each signal from. These take precedence over the built-in mappings.
    pub map: Option<SignalMap>,
    /// Drops samples that have another value for one of these labels, like `{ name = "pool-a" }`.
    #[serde(default)]
    pub labels: BTreeMap<LabelName, String>,
    /// A PEM file of CA certificates for an `https` URL, relative to the declaration. Default: the machine's CAs.
    pub ca: Option<At<LocalPath>>,
    /// The name in the server's certificate. Default: the URL's host.
    #[schemars(with = "Option<String>")]
    pub server_name: Option<PeerHost>,
    /// The credentials for the metrics endpoint.
    pub auth: Option<ScrapeAuth>,
    /// The models to list in `routing-overlay.json`. Default: the service name.
    #[serde(default)]
    pub models: Vec<RouteName>,
    /// The gateway's name for this backend, in which `{site}` stands for the site. Default: `<service>-{site}`.
    pub cluster: Option<RouteName>,
}

/// Either `bearer`, or `username` and `password`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScrapeAuth {
    /// The name of the entry in `[secrets]` that holds a bearer token.
    pub bearer: Option<String>,
    /// The user name for basic authentication.
    pub username: Option<String>,
    /// The name of the entry in `[secrets]` that holds the password.
    pub password: Option<String>,
}

/// The scoring settings of a provider.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Score {
    /// The signal to score by: "queue-depth" or "kv-cache-pressure".
    #[schemars(required)]
    pub by: Option<ScoreBy>,
    /// The queue depth at which the provider is full. Only for "queue-depth".
    pub capacity: Option<At<Capacity>>,
}

/// The signal that a provider is scored by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ScoreBy {
    /// The number of waiting requests or messages.
    QueueDepth,
    /// The fraction of the KV cache in use.
    KvCachePressure,
}

/// Exact metric names, in order of preference. If a metric has several series, such as one per queue, grid uses the sum
/// for queue depth, the maximum for cache pressure and the minimum for readiness.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SignalMap {
    /// Metrics for the number of waiting requests or messages, like `["rabbitmq_queue_messages_ready"]`.
    #[serde(rename = "queue-depth", default)]
    pub queue_depth: Vec<At<Metric>>,
    /// Metrics for the fraction of the KV cache in use, from 0 to 1.
    #[serde(rename = "kv-cache-pressure", default)]
    pub kv_cache_pressure: Vec<At<Metric>>,
    /// Metrics for readiness, from 0 (not ready) to 1 (fully ready).
    #[serde(default)]
    pub ready: Vec<At<Metric>>,
}
