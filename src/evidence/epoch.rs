//! The epoch, which identifies one run of a gateway process.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::types::RandomSource;

/// The ID of one run of a reporting process: 16 random bytes, written as 32 lowercase hexadecimal digits. Within an
/// epoch, sequence numbers increase and the counter never decreases.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Epoch([u8; 16]);

/// An invalid epoch string.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("an epoch must be 32 lowercase hexadecimal digits")]
pub struct EpochError;

impl Epoch {
    /// Generates a random epoch.
    pub fn draw(rng: &mut dyn RandomSource) -> Self {
        let mut bytes = [0; 16];
        rng.fill(&mut bytes);
        Self(bytes)
    }

    /// An epoch from its bytes.
    pub fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// Parses an epoch.
    pub fn parse(text: &[u8]) -> Result<Self, EpochError> {
        if text.iter().any(u8::is_ascii_uppercase) {
            return Err(EpochError);
        }
        hex::FromHex::from_hex(text)
            .map(Self)
            .map_err(|_| EpochError)
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Debug for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Epoch {
    type Err = EpochError;
    fn from_str(text: &str) -> Result<Self, EpochError> {
        Self::parse(text.as_bytes())
    }
}

crate::types::string_conversions!(Epoch, EpochError);
crate::types::inline_schema!(Epoch, { "type": "string", "pattern": "^[0-9a-f]{32}$" });

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn epoch_must_be_32_lowercase_hex_digits() {
        let text = "0123456789abcdef00ff10a5deadbeef";
        let epoch: Epoch = text.parse().unwrap();
        assert_eq!(epoch.to_string(), text);
        for invalid in [
            "",
            "0123456789abcdef00ff10a5deadbee",
            "0123456789abcdef00ff10a5deadbeef0",
            "0123456789ABCDEF00ff10a5deadbeef",
            "0123456789abcdef-0ff10a5deadbeef",
            " 123456789abcdef00ff10a5deadbeef",
            "éééééééééééééééé",
        ] {
            assert_eq!(invalid.parse::<Epoch>(), Err(EpochError), "{invalid:?}");
        }
    }
}
