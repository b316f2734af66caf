//! The settings for scraping a provider and routing to it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::types::{LabelName, PeerHost, RouteName, SecretName};

/// The optional settings in a service's `signals`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderOptions {
    /// PEM certificates that replace the system's CAs for an `https` URL.
    pub ca: Option<String>,
    /// The name in the server's certificate. Default: the URL's host.
    pub server_name: Option<PeerHost>,
    /// The credentials for the metrics endpoint.
    pub auth: Option<ScrapeAuth>,
    /// Samples with another value for one of these labels are dropped.
    pub labels: BTreeMap<LabelName, String>,
    /// The models served. Default: the service name.
    pub models: Vec<RouteName>,
    /// The gateway's name for the backend, in which `{site}` stands for the site.
    pub cluster: Option<RouteName>,
}

/// HTTP authentication for a metrics endpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScrapeAuth {
    /// A bearer token.
    Bearer {
        /// The secret that holds the token.
        token: SecretName,
    },
    /// Basic authentication.
    Basic {
        /// The user name.
        username: String,
        /// The secret that holds the password.
        password: SecretName,
    },
}

impl ScrapeAuth {
    pub(crate) fn secret(&self) -> &SecretName {
        match self {
            Self::Bearer { token } => token,
            Self::Basic { password, .. } => password,
        }
    }

    pub(crate) fn username(&self) -> Option<&str> {
        match self {
            Self::Bearer { .. } => None,
            Self::Basic { username, .. } => Some(username),
        }
    }
}
