//! Shared value types: names, paths, digests, generations, secrets and fence tokens.
//!
//! Constructors validate their input, so other code need not.

mod address;
pub(crate) mod atomic_file;
pub(crate) mod child;
pub(crate) mod command;
pub(crate) mod crypto;
mod digest;
pub(crate) mod duration;
mod etcd_url;
pub(crate) mod excerpt;
pub(crate) mod file;
mod finding;
mod gateway;
pub(crate) mod generation;
pub(crate) mod host;
pub(crate) mod kubernetes;
mod location;
pub(crate) mod lookalike;
pub(crate) mod metric;
pub(crate) mod name;
mod nearest;
pub(crate) mod parallel;
pub(crate) mod path;
mod routing;
pub(crate) mod runtime;
mod schema;
pub(crate) mod secret;
mod seed;
pub(crate) mod settings;
pub(crate) mod shell;
pub(crate) mod signal;
pub(crate) mod store_url;
pub(crate) mod swim;
pub(crate) mod sync;
pub(crate) mod tar_file;
pub(crate) mod text;
pub(crate) mod token;
pub(crate) mod transport;
pub(crate) mod url;
pub(crate) mod yaml;
pub(crate) mod yaml_reader;

pub(crate) use address::is_special;
pub(crate) use command::{Command, interpreter_of};
pub use digest::Digest;
pub(crate) use digest::Hasher;
pub(crate) use etcd_url::EtcdUrl;
pub(crate) use finding::{Finding, FindingKind, REMEDY_SEPARATOR, Severity};
pub(crate) use gateway::{EndpointTls, GATEWAY_PORT, GatewayEndpoint};
pub use generation::Era;
pub(crate) use generation::Generation;
pub(crate) use host::{PeerHost, is_loopback};
pub(crate) use kubernetes::{ApiGeneration, ApiVersion, FieldNames, ObjectName, ResourceLayout};
pub(crate) use location::{GridId, LocationError, Region, Zone};
pub(crate) use metric::{
    LabelName, MAX_METRIC_NAME_BYTES, MetricName, ProviderName, is_label_byte, is_metric_byte,
};
pub use name::{EnvironmentName, NodeName, ServiceName};
pub(crate) use name::{MeshName, NameError, Replica, SecretName, Tag};
pub(crate) use nearest::nearest;
pub(crate) use path::{AbsolutePath, MachinePath, PathError, ReleasePath, below_bindings};
pub(crate) use routing::{RouteName, Routing, RoutingPolicy};
pub(crate) use schema::{FormatHeader, inline_schema, string_conversions};
pub(crate) use secret::{Salt, Secret};
pub(crate) use seed::{SWIM_PORT, Seed, SeedError};
pub(crate) use settings::{READING_TTL_MS, Settings, SettingsError};
pub(crate) use signal::{Capacity, MAX_METRIC_MAPPINGS, Signal, Strategy};
pub(crate) use store_url::{S3Url, StoreUrl};
pub(crate) use swim::{SwimKey, SwimSettings};
pub use token::StoreId;
pub(crate) use token::Token;
pub(crate) use transport::{MAX_PINS, METRICS_PORT, PeerTrust, SIGNALS_PORT, SignalMode};
pub(crate) use url::ScrapeUrl;

/// A source of randomness: the operating system in production, a seeded generator in tests.
pub trait RandomSource {
    /// Fills `bytes` with random data.
    fn fill(&mut self, bytes: &mut [u8]);
}
