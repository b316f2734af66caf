//! The algorithms that their crates deprecate for post-quantum ones, and that grid has reasons to keep.
#![expect(deprecated, reason = "each item gives its reason")]

use rustls::crypto::CryptoProvider;

/// The recipient of stores, backups and secret files. Debian's `age` reads no newer kind.
pub type AgeRecipient = age::x25519::Recipient;

/// A new key for an [`AgeRecipient`].
pub fn generate_age_key() -> age::x25519::Identity {
    age::x25519::Identity::generate()
}

/// ring, because the provider with post-quantum key exchange would add aws-lc to the build.
pub fn tls_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
