//! Shared value types: names, paths, digests, generations, secrets and fence tokens.
//!
//! Constructors validate their input, so other code need not.

mod address;
pub(crate) mod atomic_file;
pub(crate) mod child;
mod command;
mod digest;
pub(crate) mod duration;
mod etcd_url;
pub(crate) mod excerpt;
pub(crate) mod file;
mod finding;
mod gateway;
mod generation;
mod host;
mod kubernetes;
mod location;
pub(crate) mod lookalike;
mod metric;
mod name;
mod nearest;
pub(crate) mod parallel;
mod path;
mod routing;
pub(crate) mod runtime;
mod schema;
mod secret;
mod seed;
mod settings;
pub(crate) mod shell;
mod signal;
mod store_url;
mod swim;
pub(crate) mod sync;
pub(crate) mod tar_file;
pub(crate) mod text;
mod token;
mod transport;
mod url;
pub(crate) mod yaml;
pub(crate) mod yaml_reader;

pub use address::is_special;
pub use command::{Command, CommandError, interpreter_of};
pub use digest::{Digest, DigestError, Hasher};
pub(crate) use etcd_url::EtcdUrl;
pub(crate) use finding::{Finding, FindingKind, REMEDY_SEPARATOR, Severity};
pub use gateway::{EndpointTls, GATEWAY_PORT, GatewayEndpoint};
pub use generation::{Era, Generation};
pub(crate) use host::is_loopback;
pub use host::{HostError, PeerHost};
pub use kubernetes::{
    ApiGeneration, ApiVersion, ApiVersionError, FieldNames, ObjectName, ResourceLayout,
};
pub use location::{GridId, LocationError, Region, Zone};
pub use metric::{
    LabelName, MAX_METRIC_NAME_BYTES, MetricName, MetricNameError, ProviderName, is_label_byte,
    is_metric_byte,
};
pub use name::{
    EnvironmentName, MeshName, NameError, NodeName, Replica, SecretName, ServiceName, Tag,
};
pub use nearest::nearest;
pub use path::{AbsolutePath, MachinePath, PathError, ReleasePath, below_bindings};
pub use routing::{RouteName, RouteNameError, Routing, RoutingPolicy};
pub(crate) use schema::{FormatHeader, inline_schema, string_conversions};
pub use secret::{Salt, Secret};
pub use seed::{SWIM_PORT, Seed, SeedError};
pub use settings::{Milliseconds, READING_TTL_MS, Settings, SettingsError};
pub use signal::{Capacity, CapacityError, MAX_METRIC_MAPPINGS, Signal, Strategy};
pub(crate) use store_url::S3Url;
pub use store_url::StoreUrl;
pub(crate) use swim::SwimKey;
pub use swim::SwimSettings;
pub use token::{StoreId, Token};
pub use transport::{MAX_PINS, METRICS_PORT, PeerTrust, SIGNALS_PORT, SignalMode, TransportError};
pub use url::{ScrapeUrl, UrlError};

/// A source of randomness: the operating system in production, a seeded generator in tests.
pub trait RandomSource {
    /// Fills `bytes` with random data.
    fn fill(&mut self, bytes: &mut [u8]);
}
