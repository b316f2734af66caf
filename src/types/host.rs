//! Network hosts: IP addresses and DNS names.

use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// Maximum length of a DNS name without the trailing dot (RFC 1035, section 2.3.4).
pub(super) const MAX_HOST_BYTES: usize = 253;

/// Whether connections to `host` never leave the machine. An IPv6 address may have the brackets of a URL.
pub(crate) fn is_loopback(host: &str) -> bool {
    let host = host.trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// An invalid host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a host must be a DNS name or an IP address, without brackets or a port")]
pub struct HostError;

/// A peer's IP address or DNS name, without a port.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum PeerHost {
    Address(IpAddr),
    /// A lowercase DNS name, resolved on every connection.
    Name(Box<str>),
}

impl PeerHost {
    pub fn new(text: &str) -> Result<Self, HostError> {
        if let Ok(address) = text.parse() {
            return Ok(Self::Address(address));
        }
        let is_part = |part: &str| {
            let inner = |b: u8| b.is_ascii_alphanumeric() || b == b'-' || b == b'_';
            (1..=63).contains(&part.len())
                && part.bytes().all(inner)
                && !part.starts_with('-')
                && !part.ends_with('-')
        };
        let name = text.strip_suffix('.').unwrap_or(text);
        // A numeric last label is a mistyped address, which some resolvers would still parse as one.
        let last = name.rsplit('.').next().unwrap_or_default();
        let is_name = (1..=MAX_HOST_BYTES).contains(&name.len())
            && name.split('.').all(is_part)
            && !last.bytes().all(|b| b.is_ascii_digit());
        if is_name {
            Ok(Self::Name(name.to_ascii_lowercase().into()))
        } else {
            Err(HostError)
        }
    }
}

impl fmt::Display for PeerHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => write!(f, "{address}"),
            Self::Name(name) => f.write_str(name),
        }
    }
}

impl TryFrom<String> for PeerHost {
    type Error = HostError;
    fn try_from(text: String) -> Result<Self, HostError> {
        Self::new(&text)
    }
}

impl From<PeerHost> for String {
    fn from(host: PeerHost) -> Self {
        host.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_localhost_and_loopback_addresses_are_loopback() {
        for host in ["localhost", "127.0.0.1", "127.8.0.1", "::1", "[::1]"] {
            assert!(is_loopback(host), "{host}");
        }
        for host in [
            "",
            "localhost.example",
            "127.0.0.1.example",
            "0.0.0.0",
            "[fd00::1]",
        ] {
            assert!(!is_loopback(host), "{host}");
        }
    }
}
