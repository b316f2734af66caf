//! Reads the settings of a login from the entries of a binding.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;

use super::tls::{Authorities, Encryption};
use super::{LoginErrorKind, LoginResult};
use crate::types::Secret;

/// The names under which the clients take each setting from a URL.
const MODE_PARAMETERS: &[&str] = &["sslmode", "ssl-mode", "ssl_mode", "ssl_cert_reqs"];
const CA_PARAMETERS: &[&str] = &["sslrootcert", "sslca", "ssl-ca", "ssl_ca", "ssl_ca_certs"];
/// These give the client another address or a certificate of its own.
const UNSUPPORTED_PARAMETERS: &[&str] = &[
    "host",
    "hostaddr",
    "port",
    "socket",
    "socketPath",
    "unix_socket",
    "sslcert",
    "ssl-cert",
    "ssl_cert",
    "ssl_certfile",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    Postgresql,
    Mysql,
    Redis,
    Amqp,
}

impl Protocol {
    pub fn of_kind(kind: &str) -> Option<Self> {
        match kind {
            "postgresql" => Some(Self::Postgresql),
            "mysql" => Some(Self::Mysql),
            "redis" => Some(Self::Redis),
            "rabbitmq" => Some(Self::Amqp),
            _ => None,
        }
    }

    pub(super) fn is_sql(self) -> bool {
        matches!(self, Self::Postgresql | Self::Mysql)
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Login {
    pub protocol: Protocol,
    pub host: String,
    pub port: u16,
    pub username: String,
    pub password: Secret,
    /// The database or virtual host. Empty for Redis's default database.
    pub(super) database: String,
    /// The start of the keys that a Redis account may use.
    pub(super) prefix: String,
    pub(super) encryption: Encryption,
    /// Whether a server that refuses writes is an error.
    pub tests_writes: bool,
}

impl Login {
    pub fn of_binding(entries: &BTreeMap<&str, &str>) -> LoginResult<Self> {
        let entry = |name: &str| entries.get(name).copied().unwrap_or_default();
        let invalid = |name| LoginErrorKind::Untested.with(format!("its binding has no `{name}`"));
        let protocol = Protocol::of_kind(entry("type")).ok_or_else(|| invalid("type"))?;
        let url = Url::parse(entry("uri")).ok_or_else(|| invalid("uri"))?;
        if url.parameter(UNSUPPORTED_PARAMETERS).is_some() {
            let cause = "its `query` sets another address or a client certificate";
            return Err(LoginErrorKind::Untested.with(cause));
        }
        Ok(Self {
            protocol,
            host: entry("host").to_owned(),
            port: entry("port").parse().map_err(|_| invalid("port"))?,
            username: entry("username").to_owned(),
            password: Secret::new(entry("password").to_owned()),
            prefix: entry("prefix").to_owned(),
            encryption: encryption(protocol, entries, &url),
            database: url.path,
            tests_writes: false,
        })
    }
}

/// The consumer's `query` overrides the provider's `tls`, as it does in the client.
fn encryption(protocol: Protocol, entries: &BTreeMap<&str, &str>, url: &Url<'_>) -> Encryption {
    let has_tls = matches!(url.scheme, "amqps" | "rediss")
        || ["sslmode", "ssl-mode", "ssl"]
            .iter()
            .any(|name| entries.contains_key(name));
    if !has_tls && !protocol.is_sql() {
        return Encryption::Disabled;
    }
    let mode = url.parameter(MODE_PARAMETERS).unwrap_or_default();
    let checks_name = match mode.to_lowercase().replace('_', "-").as_str() {
        "" if !has_tls => return Encryption::Preferred,
        "disable" | "disabled" => return Encryption::Disabled,
        "allow" | "prefer" | "preferred" => return Encryption::Preferred,
        "require" | "required" if protocol.is_sql() => return Encryption::Unverified,
        "no-verify" | "none" | "cert-none" => return Encryption::Unverified,
        "verify-ca" => false,
        _ => {
            let node_options = url.parameter(&["ssl"]).unwrap_or_default();
            let python_option = url.parameter(&["ssl_check_hostname"]).unwrap_or_default();
            !node_options.contains(r#""verifyIdentity":false"#)
                && !python_option.eq_ignore_ascii_case("false")
        }
    };
    // The binding's own file may have yet to reach the machine.
    let is_own = |path: &str| path.contains("/bindings/") && path.ends_with("/certificates");
    let authorities = match (entries.get("certificates"), url.parameter(CA_PARAMETERS)) {
        (Some(pem), path) if path.is_none_or(is_own) => Authorities::Pem((*pem).to_owned()),
        (_, None | Some("system")) => Authorities::System,
        (_, Some(path)) => Authorities::File(path.to_owned()),
    };
    Encryption::Verified {
        authorities,
        checks_name,
    }
}

/// A URL that grid has rendered.
struct Url<'a> {
    scheme: &'a str,
    path: String,
    query: BTreeMap<&'a str, String>,
}

impl<'a> Url<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let (scheme, rest) = text.split_once("://")?;
        let (location, query) = rest.split_once('?').unwrap_or((rest, ""));
        let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        Some(Self {
            scheme,
            path: decode(location.split_once('/').map_or("", |(_, path)| path)),
            query: pairs.map(|(name, value)| (name, decode(value))).collect(),
        })
    }

    fn parameter(&self, names: &[&str]) -> Option<&str> {
        let value = names.iter().find_map(|name| self.query.get(*name));
        value.map(String::as_str)
    }
}
