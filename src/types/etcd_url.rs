//! The address of a store on etcd.

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;

const DEFAULT_PORT: u16 = 2379;
const MAX_ENDPOINTS: usize = 9;
pub(super) const MAX_PREFIX_BYTES: usize = 200;
const MAX_HOST_BYTES: usize = 253;

/// `etcd://HOST:PORT,HOST:PORT/PREFIX`, or `etcds://` for TLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdUrl {
    pub tls: bool,
    /// Never empty.
    pub endpoints: Vec<EtcdEndpoint>,
    /// Without a leading or trailing slash.
    pub prefix: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdEndpoint {
    /// A name or an address; IPv6 without brackets.
    pub host: String,
    pub port: u16,
}

/// An invalid URL. No message quotes the input, which may contain a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum EtcdUrlError {
    #[error("expected etcd://HOST:PORT/PREFIX or etcds://HOST:PORT/PREFIX")]
    Scheme,
    #[error("the URL must not contain credentials; set $GRID_ETCD_USER and $GRID_ETCD_PASSWORD")]
    Credentials,
    #[error(
        "expected 1 to {MAX_ENDPOINTS} comma-separated endpoints, each HOST, HOST:PORT or [IPV6]:PORT"
    )]
    Endpoints,
    #[error(
        "the URL must end in a key prefix such as /grid/prod, of at most {MAX_PREFIX_BYTES} letters, digits, `.`, `_`, \
         `-` and `/`"
    )]
    Prefix,
}

impl EtcdUrl {
    /// The separate store of an environment.
    pub fn for_environment(mut self, environment: Option<&super::EnvironmentName>) -> Self {
        if let Some(name) = environment {
            self.prefix = format!("{}/environments/{name}", self.prefix);
        }
        self
    }
}

impl EtcdEndpoint {
    pub fn is_loopback(&self) -> bool {
        super::is_loopback(&self.host)
    }

    fn parse(text: &str) -> Option<Self> {
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => rest
                .split_once(']')
                .filter(|(host, _)| host.parse::<Ipv6Addr>().is_ok())?,
            None => text
                .split_at_checked(text.find(':').unwrap_or(text.len()))
                .filter(|(host, _)| is_word(host) && host.len() <= MAX_HOST_BYTES)?,
        };
        let port = match port {
            "" => DEFAULT_PORT,
            _ => port
                .strip_prefix(':')?
                .parse()
                .ok()
                .filter(|port| *port != 0)?,
        };
        Some(Self {
            host: host.to_owned(),
            port,
        })
    }
}

pub(super) fn is_word(text: &str) -> bool {
    !text.is_empty()
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

impl FromStr for EtcdUrl {
    type Err = EtcdUrlError;

    fn from_str(text: &str) -> Result<Self, EtcdUrlError> {
        let (scheme, rest) = text.trim().split_once("://").ok_or(EtcdUrlError::Scheme)?;
        let tls = match scheme.to_ascii_lowercase().as_str() {
            "etcd" => false,
            "etcds" => true,
            _ => return Err(EtcdUrlError::Scheme),
        };
        if rest.contains('@') {
            return Err(EtcdUrlError::Credentials);
        }
        let (hosts, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let endpoints: Option<Vec<_>> = hosts
            .split(',')
            .map(|host| EtcdEndpoint::parse(host.trim()))
            .collect();
        let endpoints = endpoints
            .filter(|all| all.len() <= MAX_ENDPOINTS)
            .ok_or(EtcdUrlError::Endpoints)?;
        let prefix = prefix.trim_end_matches('/');
        if prefix.len() > MAX_PREFIX_BYTES || !prefix.split('/').all(is_word) {
            return Err(EtcdUrlError::Prefix);
        }
        Ok(Self {
            tls,
            endpoints,
            prefix: prefix.to_owned(),
        })
    }
}

impl fmt::Display for EtcdEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

impl fmt::Display for EtcdUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.tls { "etcds" } else { "etcd" };
        let endpoints: Vec<String> = self.endpoints.iter().map(ToString::to_string).collect();
        write!(f, "{scheme}://{}/{}", endpoints.join(","), self.prefix)
    }
}
