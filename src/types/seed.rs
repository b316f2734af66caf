//! Endpoints for SWIM seeds and gateways: `host[:port]` or `[ipv6][:port]`.
//!
//! DNS names are stored unresolved and looked up on each use, so that a seed can change its address.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};

use serde::{Deserialize, Serialize};

use super::host::{MAX_HOST_BYTES, PeerHost};

/// The default port for SWIM seeds.
pub const SWIM_PORT: u16 = 7946;

/// An invalid `host:port` endpoint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SeedError {
    #[error(
        "invalid host {0:?}: expected a DNS name, an IPv4 address, or an IPv6 address in brackets"
    )]
    Host(String),
    /// The port is malformed or out of range.
    #[error("invalid port {0:?}: expected a number from 1 to 65535")]
    Port(String),
}

/// A host and a port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Seed {
    host: Host,
    port: u16,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Host {
    Address(IpAddr),
    Name(Box<str>),
}

impl Seed {
    /// Parses an endpoint, using `port` as the default port.
    pub fn parse(text: &str, port: u16) -> Result<Self, SeedError> {
        let (host, rest) = match text.strip_prefix('[') {
            Some(inner) => {
                let (address, rest) = inner
                    .split_once(']')
                    .ok_or_else(|| SeedError::Host(truncate(text)))?;
                let address: Ipv6Addr = address
                    .parse()
                    .map_err(|_| SeedError::Host(truncate(address)))?;
                (Host::Address(address.into()), rest)
            }
            None => {
                let end = text.find(':').unwrap_or(text.len());
                let (host, rest) = text.split_at_checked(end).unwrap_or((text, ""));
                (parse_host(host)?, rest)
            }
        };
        let port = match rest.strip_prefix(':') {
            None if rest.is_empty() => port,
            Some(digits) => parse_port(digits)?,
            None => return Err(SeedError::Port(truncate(rest))),
        };
        Ok(Self { host, port })
    }

    /// The host: a name, or an address without brackets.
    pub fn host(&self) -> String {
        match &self.host {
            Host::Address(address) => address.to_string(),
            Host::Name(name) => name.to_string(),
        }
    }

    pub fn port(&self) -> u16 {
        self.port
    }
}

/// Truncates input for use in an error message.
fn truncate(text: &str) -> String {
    text.chars().take(MAX_HOST_BYTES).collect()
}

fn parse_port(digits: &str) -> Result<u16, SeedError> {
    let is_canonical = digits.bytes().all(|b| b.is_ascii_digit()) && !digits.starts_with('0');
    let port = digits.parse().ok().filter(|_| is_canonical);
    port.ok_or_else(|| SeedError::Port(truncate(digits)))
}

fn parse_host(host: &str) -> Result<Host, SeedError> {
    match PeerHost::new(host) {
        Ok(PeerHost::Address(address)) => Ok(Host::Address(address)),
        // Unlike a peer's name, a seed keeps its case and trailing dot.
        Ok(PeerHost::Name(_)) => Ok(Host::Name(host.into())),
        Err(_) => Err(SeedError::Host(truncate(host))),
    }
}

impl fmt::Display for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            Host::Address(IpAddr::V6(address)) => write!(f, "[{address}]:{}", self.port),
            Host::Address(address) => write!(f, "{address}:{}", self.port),
            Host::Name(name) => write!(f, "{name}:{}", self.port),
        }
    }
}

impl TryFrom<String> for Seed {
    type Error = SeedError;
    fn try_from(text: String) -> Result<Self, SeedError> {
        Self::parse(&text, SWIM_PORT)
    }
}

crate::types::inline_schema!(Seed, { "type": "string", "minLength": 1, "maxLength": 260 });

impl From<Seed> for String {
    fn from(seed: Seed) -> String {
        seed.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_parses_address_or_name_with_optional_port() {
        for (text, shown) in [
            ("10.0.0.1", "10.0.0.1:7946"),
            ("10.0.0.1:1", "10.0.0.1:1"),
            ("[2001:db8::1]:65535", "[2001:db8::1]:65535"),
            ("[::1]", "[::1]:7946"),
            ("atlas.example.net", "atlas.example.net:7946"),
            ("atlas.example.net.:80", "atlas.example.net.:80"),
            ("Seed_1:7946", "Seed_1:7946"),
        ] {
            let seed = Seed::parse(text, SWIM_PORT).unwrap();
            assert_eq!(seed.to_string(), shown);
            assert_eq!(Seed::parse(shown, 1).unwrap(), seed);
        }
    }

    #[test]
    fn invalid_seed_is_rejected() {
        for invalid in [
            "",
            ":",
            ":80",
            "a:",
            "a:0",
            "a:080",
            "a:65536",
            "a:+1",
            "a:1 ",
            "a b",
            "a..b",
            "-a",
            "a-",
            ".",
            "10.0.0.256",
            "10.0.0",
            "2001:db8::1",
            "[10.0.0.1]:1",
            "[::1",
            "[::1]1",
            "[fe80::1%eth0]:1",
            "http://a",
            "a/b",
            "é",
            "a\n",
        ] {
            assert!(Seed::parse(invalid, SWIM_PORT).is_err(), "{invalid:?}");
        }
        assert!(Seed::parse(&format!("{}.de", "a".repeat(64)), 1).is_err());
    }
}
