//! The endpoint of a site's gateway.

use serde::{Deserialize, Serialize};

use super::{ObjectName, Seed};

/// The default gateway port.
pub const GATEWAY_PORT: u16 = 443;

/// The TLS mode of a gateway endpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EndpointTls {
    Mutual {
        /// The DNS name expected in the server's certificate. Not an IP address.
        server_name: ObjectName,
    },
    /// Without TLS.
    Plaintext,
}

/// The endpoint of a site's gateway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayEndpoint {
    /// The host and port.
    pub address: Seed,
    /// The TLS mode, if declared.
    pub tls: Option<EndpointTls>,
}
