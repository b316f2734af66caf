//! A service's `drain`. Open drains are stored with it, so these types may only gain optional fields.

use serde::{Deserialize, Serialize};

use crate::types::{Command, ServiceName};

/// How a machine leaves its load balancers while the service restarts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Drain {
    /// The service whose machines are the balancers.
    pub via: ServiceName,
    pub method: DrainMethod,
    /// The longest wait for the machine's requests.
    pub timeout_seconds: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum DrainMethod {
    /// Names separated by spaces. Each needs no quoting on HAProxy's socket, and is a valid file name.
    Haproxy {
        backend: String,
        /// Whether the balancer is the one of `web`, which can hold requests while its last server restarts.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_managed: bool,
    },
    Commands {
        disable: Command,
        enable: Command,
    },
}

impl Drain {
    pub fn is_managed(&self) -> bool {
        matches!(
            self.method,
            DrainMethod::Haproxy {
                is_managed: true,
                ..
            }
        )
    }
}
