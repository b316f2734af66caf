//! `providers.toml`: the optional file beside `site.toml` with scrape options and routing settings.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::access::Restrictions;
use super::site::{FORMAT, SiteError, parse};
use crate::types::{
    LabelName, MachinePath, NodeName, ObjectName, PeerHost, ProviderName, Region, RouteName,
    Routing, Secret, Zone,
};

pub(crate) const FILE: &str = "providers.toml";

const MAX_SECRET_BYTES: usize = 16 * 1024;

/// The contents of the file, which is the same at every site.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ProvidersFile {
    pub format: u32,
    pub routing: Routing,
    /// A site uses only the entries of the providers that it scrapes.
    #[serde(rename = "scrape", skip_serializing_if = "BTreeMap::is_empty")]
    pub scrapes: BTreeMap<ProviderName, ScrapeOptions>,
    #[serde(rename = "backend", skip_serializing_if = "Vec::is_empty")]
    pub backends: Vec<Backend>,
    #[serde(rename = "location", skip_serializing_if = "BTreeMap::is_empty")]
    pub locations: BTreeMap<NodeName, SiteLocation>,
    #[serde(rename = "restriction", skip_serializing_if = "Restrictions::is_empty")]
    pub restrictions: Restrictions,
    /// The sites at which each provider must get no new sessions.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub draining: BTreeMap<ProviderName, BTreeSet<NodeName>>,
}

impl Default for ProvidersFile {
    fn default() -> Self {
        Self {
            format: FORMAT,
            routing: Routing::default(),
            scrapes: BTreeMap::new(),
            backends: Vec::new(),
            locations: BTreeMap::new(),
            restrictions: Restrictions::default(),
            draining: BTreeMap::new(),
        }
    }
}

impl ProvidersFile {
    pub fn read(bytes: &[u8]) -> Result<Self, SiteError> {
        parse(bytes)
    }

    pub fn is_draining(&self, site: &NodeName, provider: &ProviderName) -> bool {
        self.draining
            .get(provider)
            .is_some_and(|sites| sites.contains(site))
    }

    pub fn write(&self) -> Result<String, SiteError> {
        toml::to_string(self).map_err(|error| SiteError::Syntax(error.to_string()))
    }
}

/// The options for scraping one provider. Paths are absolute or relative to `site.toml`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ScrapeOptions {
    /// Replaces the system's CAs.
    pub ca: Option<MachinePath>,
    pub server_name: Option<PeerHost>,
    /// A client certificate chain.
    pub certificate: Option<MachinePath>,
    /// The client's key. Default: the certificate's file.
    pub key: Option<MachinePath>,
    pub username: Option<String>,
    /// The password if `username` is set, otherwise a bearer token.
    pub secret: Option<MachinePath>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<LabelName, String>,
}

/// A declared provider, which is a routing candidate even while it has no readings.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Backend {
    pub provider: ProviderName,
    pub sites: BTreeSet<NodeName>,
    /// Default: the provider's name.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub models: BTreeSet<RouteName>,
    /// `{site}` is replaced. Default: `PROVIDER-{site}`.
    pub cluster: Option<RouteName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credential: Option<Credential>,
}

/// The credential that a gateway adds to a provider's requests. Fields are in the overlay's canonical order.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Credential {
    pub secret_ref: SecretEntry,
    pub strategy: CredentialStrategy,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CredentialStrategy {
    BearerToken,
}

/// An entry of a Kubernetes Secret.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SecretEntry {
    key: RouteName,
    name: ObjectName,
    namespace: ObjectName,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SiteLocation {
    pub region: Option<Region>,
    pub zone: Option<Zone>,
}

/// Why a secret cannot be sent in a header.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CredentialError {
    #[error("a scrape credential must have 1 to {MAX_SECRET_BYTES} bytes")]
    Length,
    #[error("a bearer token must be printable ASCII without spaces")]
    Token,
}

/// The value of the `Authorization` header. Ignores a final line ending, which files usually have.
pub(crate) fn authorization(
    username: Option<&str>,
    secret: &[u8],
) -> Result<Secret, CredentialError> {
    let secret = secret.strip_suffix(b"\n").unwrap_or(secret);
    let secret = secret.strip_suffix(b"\r").unwrap_or(secret);
    if !(1..=MAX_SECRET_BYTES).contains(&secret.len()) {
        return Err(CredentialError::Length);
    }
    let value = match username {
        Some(username) => {
            let pair = Zeroizing::new([username.as_bytes(), b":", secret].concat());
            ["Basic ", &Zeroizing::new(STANDARD.encode(&*pair))].concat()
        }
        None if secret.iter().all(u8::is_ascii_graphic) => {
            ["Bearer ", &String::from_utf8_lossy(secret)].concat()
        }
        None => return Err(CredentialError::Token),
    };
    Ok(Secret::new(value))
}
