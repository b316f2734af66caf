//! Secrets and salts.
//!
//! A [`Secret`] always formats as `[redacted]`, is not serializable and is zeroed on drop. The plaintext is available
//! only through [`Secret::expose`], so review each call to it carefully.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use zeroize::Zeroizing;

use super::RandomSource;

/// Entropy of a minted secret. Must be at least 160 bits.
const SECRET_BYTES: usize = 32;

/// Windows programs put it at the start of a text file.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// A secret string.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Zeroizing<String>);

impl Secret {
    /// Generates a URL-safe secret of 43 characters from `[A-Za-z0-9_-]`.
    pub fn draw(rng: &mut dyn RandomSource) -> Self {
        Self::generate(SECRET_BYTES, rng)
    }

    /// Encodes `count` random bytes as URL-safe base64 without padding.
    pub(crate) fn generate(count: usize, rng: &mut dyn RandomSource) -> Self {
        let mut bytes = Zeroizing::new(vec![0; count]);
        rng.fill(bytes.as_mut());
        Self(Zeroizing::new(URL_SAFE_NO_PAD.encode(bytes.as_slice())))
    }

    /// Wraps an existing secret.
    pub fn new(text: String) -> Self {
        Self(Zeroizing::new(text))
    }

    /// The plain text.
    pub fn expose(&self) -> &str {
        &self.0
    }

    pub(crate) fn has_byte_order_mark(&self) -> bool {
        self.0.starts_with(BYTE_ORDER_MARK)
    }

    pub(crate) fn without_byte_order_mark(&self) -> Self {
        Self::new(self.0.trim_start_matches(BYTE_ORDER_MARK).to_owned())
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[redacted]")
    }
}

impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[redacted]")
    }
}

/// The salt of one generation's password verifier. Not secret. It is stored with the provision so that grant lists are
/// reproducible.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Salt(pub [u8; 16]);

impl Salt {
    /// Generates a random salt.
    pub fn draw(rng: &mut dyn RandomSource) -> Self {
        let mut bytes = [0; 16];
        rng.fill(&mut bytes);
        Self(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Counting(u8);
    impl RandomSource for Counting {
        fn fill(&mut self, bytes: &mut [u8]) {
            for byte in bytes {
                *byte = self.0;
                self.0 = self.0.wrapping_add(37);
            }
        }
    }

    #[test]
    fn a_minted_secret_needs_no_escaping_and_has_at_least_160_bits() {
        let secret = Secret::draw(&mut Counting(1));
        assert_eq!(secret.expose().len(), 43); // 6 bits a character
        assert!(
            secret
                .expose()
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b'-')
        );
    }

    #[test]
    fn a_secret_prints_as_redacted_in_every_format() {
        let secret = Secret::new("hunter2".into());
        assert_eq!(
            format!("{secret} {secret:?} {secret:#?}"),
            "[redacted] [redacted] [redacted]"
        );
    }
}
