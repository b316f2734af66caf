//! The `drain` table of a service.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::mesh::diagnostics::span::At;
use crate::mesh::parse::strings::Limit;
use crate::types::{Command, ServiceName};

/// Takes a machine out of its load balancers while the service restarts. Set `haproxy`, or `disable` and `enable`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Drain {
    /// The service whose machines are the load balancers.
    pub via: ServiceName,
    /// The HAProxy backend, or several. A machine's server has the machine's name, or else its address.
    pub haproxy: Option<At<super::application::OneOrMany<String>>>,
    /// Runs on each balancer to take a machine out. `{node}` and `{address}` expand to the machine's name and address.
    pub disable: Option<Command>,
    /// Runs on each balancer to return the machine, with the same placeholders.
    pub enable: Option<Command>,
    /// The longest wait for the machine's open requests. Default: "30s".
    pub timeout: Option<Limit>,
}
