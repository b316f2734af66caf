//! Fence tokens.
//!
//! A machine stores the token of the last send it accepted. Each send names the token it expects to replace, and the
//! machine refuses a mismatch. This stops two stores, or a store and an old copy, from silently overwriting each other.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::{Era, RandomSource};

/// The ID of a store: 8 random bytes generated at creation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StoreId(pub [u8; 8]);

impl StoreId {
    /// Generates a random ID.
    pub fn draw(rng: &mut dyn RandomSource) -> Self {
        let mut bytes = [0; 8];
        rng.fill(&mut bytes);
        Self(bytes)
    }
}

impl fmt::Display for StoreId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

/// The fence token of one send, written `STORE-ERA-PUSH-RANDOM`. `STORE` and `RANDOM` are hexadecimal and the others
/// decimal, so a token is at most 76 bytes of `[0-9a-f-]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Token {
    /// The sending store.
    pub store: StoreId,
    /// The store's era.
    pub era: Era,
    /// The push number, starting at 1 for each store.
    pub push: u64,
    /// Distinguishes sends from copies of a store that reach the same push number.
    pub random: [u8; 8],
}

/// An invalid token string.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid fence token")]
pub struct TokenError;

impl Token {
    /// Generates the token for a new send.
    pub fn draw(store: StoreId, era: Era, push: u64, rng: &mut dyn RandomSource) -> Self {
        let mut random = [0; 8];
        rng.fill(&mut random);
        Self {
            store,
            era,
            push,
            random,
        }
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}-", self.store, self.era.0, self.push)?;
        f.write_str(&hex::encode(self.random))
    }
}

fn hex8(text: &str) -> Result<[u8; 8], TokenError> {
    if text.len() != 16 || !text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f')) {
        return Err(TokenError);
    }
    u64::from_str_radix(text, 16)
        .map(u64::to_be_bytes)
        .map_err(|_| TokenError)
}

impl FromStr for Token {
    type Err = TokenError;
    fn from_str(text: &str) -> Result<Self, TokenError> {
        let mut parts = text.split('-');
        let mut next = || parts.next().ok_or(TokenError);
        let token = Self {
            store: StoreId(hex8(next()?)?),
            era: Era(next()?.parse().map_err(|_| TokenError)?),
            push: next()?.parse().map_err(|_| TokenError)?,
            random: hex8(next()?)?,
        };
        if token.to_string() == text {
            Ok(token)
        } else {
            Err(TokenError)
        }
    }
}

crate::types::string_conversions!(Token, TokenError);
crate::types::inline_schema!(Token, { "type": "string", "pattern": "^[0-9a-f]{16}-[0-9]+-[0-9]+-[0-9a-f]{16}$" });

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_round_trips_and_non_canonical_text_is_rejected() {
        let token = Token {
            store: StoreId([0xab; 8]),
            era: Era(1_764_444_387),
            push: 413,
            random: [1; 8],
        };
        let text = token.to_string();
        assert_eq!(text, "abababababababab-1764444387-413-0101010101010101");
        assert_eq!(text.parse(), Ok(token));
        for invalid in [
            "",
            "none",
            "abababababababab-01-413-0101010101010101",
            "abababababababab-1-413-0101010101010101-",
            "abababababababab-1-+413-0101010101010101",
        ] {
            assert_eq!(invalid.parse::<Token>(), Err(TokenError), "{invalid}");
        }
    }
}
