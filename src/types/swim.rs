//! The settings and the encryption key of SWIM.

use std::fmt;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::{RandomSource, SWIM_PORT, Secret, SettingsError};

/// The port and timing of SWIM membership and gossip.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct SwimSettings {
    /// The UDP port of all sites. Default: 7946.
    #[schemars(range(min = 1))]
    pub port: u16,
    /// Interval between probes. Sites gossip ten times per interval. Default: 5 s.
    #[schemars(range(min = 100, max = 30_000))]
    pub probe_interval_ms: u32,
    /// Time that a site has to respond after a failed probe before it is declared down. Default: 30 s.
    #[schemars(range(min = 100, max = 600_000))]
    pub suspicion_ms: u32,
}

impl Default for SwimSettings {
    fn default() -> Self {
        Self {
            port: SWIM_PORT,
            probe_interval_ms: 5_000,
            suspicion_ms: 30_000,
        }
    }
}

impl SwimSettings {
    pub(crate) fn check(&self) -> Result<(), SettingsError> {
        let ranges = [
            ("port", u64::from(self.port), 1, 65_535),
            (
                "probe_interval_ms",
                self.probe_interval_ms.into(),
                100,
                30_000,
            ),
            ("suspicion_ms", self.suspicion_ms.into(), 100, 600_000),
        ];
        for (key, value, least, most) in ranges {
            if !(least..=most).contains(&value) {
                return Err(SettingsError::Range {
                    key,
                    value,
                    least,
                    most,
                });
            }
        }
        Ok(())
    }
}

/// A key that encrypts the datagrams of a mesh. Serializes as base64.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Zeroizing<String>", into = "Zeroizing<String>")]
pub(crate) struct SwimKey(Zeroizing<[u8; SwimKey::BYTES]>);

impl SwimKey {
    pub(crate) const BYTES: usize = 32;

    pub(crate) fn generate(random: &mut dyn RandomSource) -> Self {
        let mut bytes = Zeroizing::new([0; Self::BYTES]);
        random.fill(bytes.as_mut_slice());
        Self(bytes)
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Some(Self(Zeroizing::new(bytes.try_into().ok()?)))
    }

    pub(crate) fn to_base64(&self) -> Secret {
        Secret::new(STANDARD.encode(self.expose()))
    }

    pub(crate) fn expose(&self) -> &[u8] {
        self.0.as_slice()
    }
}

impl fmt::Debug for SwimKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SwimKey(..)")
    }
}

impl From<SwimKey> for Zeroizing<String> {
    fn from(key: SwimKey) -> Self {
        Self::new(STANDARD.encode(key.expose()))
    }
}

impl TryFrom<Zeroizing<String>> for SwimKey {
    type Error = &'static str;
    fn try_from(text: Zeroizing<String>) -> Result<Self, Self::Error> {
        let bytes = STANDARD.decode(text.as_bytes()).map(Zeroizing::new).ok();
        bytes
            .and_then(|bytes| Self::from_bytes(&bytes))
            .ok_or("invalid SWIM key")
    }
}
