//! Signal transport and peer authentication modes.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The default port of the signals listener.
pub const SIGNALS_PORT: u16 = 9091;

/// The default loopback port for the site daemon's own metrics.
pub const METRICS_PORT: u16 = 9092;

/// Maximum pins per site: the old and the new certificate overlap during a renewal.
pub const MAX_PINS: usize = 2;

/// The mesh-wide transport for provider load signals between sites. SWIM membership runs in both modes.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Default,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum SignalMode {
    /// Each site scrapes and scores its providers, and samples spread over the SWIM and CRDT overlay. The default.
    #[default]
    Gossip,
    /// Each site serves its scraped metrics over mutual TLS and polls its peers, without scoring.
    Poll,
}

/// The method a site uses to verify a peer's certificate.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Default,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum PeerTrust {
    /// Compare the certificate's SHA-256 digest with a pin. The default.
    #[default]
    Pin,
    /// Verify the chain to the mesh's CA and the SPIFFE ID.
    Spiffe,
}

/// An invalid signal mode or trust mode.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// `swim` names the membership protocol, not a mode.
    #[error("invalid mode \"swim\": expected gossip or poll (SWIM membership runs in both modes)")]
    Swim,
    #[error("invalid mode {0:?}: expected gossip or poll")]
    Mode(String),
    #[error("invalid trust mode {0:?}: expected pin or spiffe")]
    Trust(String),
}

impl SignalMode {
    /// The value used in the declaration and in `spec.signalTransport.mode`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Gossip => "gossip",
            Self::Poll => "poll",
        }
    }
}

impl PeerTrust {
    /// The value used in the declaration and in `spec.peerTrust.mode`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pin => "pin",
            Self::Spiffe => "spiffe",
        }
    }
}

impl FromStr for SignalMode {
    type Err = TransportError;
    fn from_str(text: &str) -> Result<Self, TransportError> {
        match text {
            "gossip" => Ok(Self::Gossip),
            "poll" => Ok(Self::Poll),
            "swim" => Err(TransportError::Swim),
            other => Err(TransportError::Mode(other.to_owned())),
        }
    }
}

impl FromStr for PeerTrust {
    type Err = TransportError;
    fn from_str(text: &str) -> Result<Self, TransportError> {
        match text {
            "pin" => Ok(Self::Pin),
            "spiffe" => Ok(Self::Spiffe),
            other => Err(TransportError::Trust(other.to_owned())),
        }
    }
}

impl fmt::Display for SignalMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Display for PeerTrust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_gossip_and_pin_and_names_round_trip() {
        assert_eq!(SignalMode::default(), SignalMode::Gossip);
        assert_eq!(PeerTrust::default(), PeerTrust::Pin);
        for mode in [SignalMode::Gossip, SignalMode::Poll] {
            assert_eq!(mode.as_str().parse(), Ok(mode));
        }
        for trust in [PeerTrust::Pin, PeerTrust::Spiffe] {
            assert_eq!(trust.as_str().parse(), Ok(trust));
        }
    }

    #[test]
    fn swim_is_refused_with_the_reason() {
        let error = "swim".parse::<SignalMode>().unwrap_err();
        insta::assert_snapshot!(error, @r#"invalid mode "swim": expected gossip or poll (SWIM membership runs in both modes)"#);
        assert!("Poll".parse::<SignalMode>().is_err());
        assert!("".parse::<PeerTrust>().is_err());
    }
}
