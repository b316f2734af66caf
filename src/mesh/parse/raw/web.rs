//! The `web` table of a service.

use schemars::JsonSchema;
use serde::de::{self, IntoDeserializer as _};
use serde::{Deserialize, Deserializer};

use super::application::OneOrMany;
use super::{At, Limit, Machines, Port};
use crate::types::{SecretName, ServiceName};

/// Serves the service on its domains, through an HAProxy that grid manages.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Web {
    /// The domains, whose DNS records must point to the balancers. "*.shop.example" matches one label, and excludes `email`.
    pub domains: Option<At<Vec<At<String>>>>,
    /// Instead of `domains`: the service whose domains, certificates, balancers and proxies serve `paths`.
    pub under: Option<At<ServiceName>>,
    /// With `under`: the prefixes that lead to this service, like "/api". The longest prefix wins.
    #[serde(default)]
    pub paths: Vec<At<String>>,
    /// Removes the prefix from each request, and sends it in `X-Forwarded-Prefix`.
    #[serde(default)]
    pub strip: bool,
    /// The contact address of the ACME account. Setting it accepts the authority's terms.
    pub email: Option<At<String>>,
    /// The directory URL of the ACME authority. Default: Let's Encrypt.
    pub acme: Option<At<String>>,
    /// Instead of `email`: the secret with the certificate chain, in PEM.
    pub certificate: Option<SecretName>,
    /// The secret with the key of `certificate`.
    pub key: Option<SecretName>,
    /// `false` serves plain HTTP, for use behind another proxy.
    pub https: Option<bool>,
    /// The networks of other proxies, whose `X-Forwarded-*` headers are kept.
    #[serde(default)]
    pub proxies: Vec<At<String>>,
    /// The balancers, as names or "@TAG". Default: the service's machines.
    pub on: Option<At<OneOrMany<Machines>>>,
    /// The port of the web process. Default: derived from the names of the mesh and the service.
    pub port: Option<Port>,
    /// The process in `run` that listens on `$PORT`. Default: "web", or the only one. `false`: a daemon outside `run` has `port`.
    pub process: Option<ProcessChoice>,
    /// Paths that are part of the check, like "/". Each must lead to a status below 500, after any redirects within `domains`.
    /// Default: a new version must not turn a working home page into status 500. `[]` turns that test off.
    pub pages: Option<Vec<String>>,
    /// Lets a temporary instance of the new version serve while the web process restarts.
    #[serde(default)]
    pub overlap: bool,
    /// The longest silence of the application before or within a response, up to "1h". Default: "60s".
    pub timeout: Option<Limit>,
    /// The longest wait for open requests before a process stops, up to "1h". Default: "30s", or "10s" while new requests are held.
    pub drain_timeout: Option<Limit>,
    /// `false` forwards the paths that look like those of the service's credentials, such as "/docs/NAME.env".
    pub hide_credentials: Option<bool>,
    /// Additional lines for HAProxy's backend, like "balance leastconn".
    #[serde(default)]
    pub haproxy: Vec<At<String>>,
}

/// The name of a process, or `false` for none.
#[derive(Debug, Clone)]
pub(crate) struct ProcessChoice(pub Option<ServiceName>);

impl JsonSchema for ProcessChoice {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "ProcessChoice".into()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        let name = generator.subschema_for::<ServiceName>();
        schemars::json_schema!({ "anyOf": [name, { "const": false }] })
    }
}

impl<'de> Deserialize<'de> for ProcessChoice {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ProcessChoiceVisitor)
    }
}

struct ProcessChoiceVisitor;

impl de::Visitor<'_> for ProcessChoiceVisitor {
    type Value = ProcessChoice;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the name of a process, or false")
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Self::Value, E> {
        if value {
            Err(E::custom(
                "`web.process` must be the name of a process, or false",
            ))
        } else {
            Ok(ProcessChoice(None))
        }
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<Self::Value, E> {
        ServiceName::deserialize(value.into_deserializer()).map(|name| ProcessChoice(Some(name)))
    }
}
