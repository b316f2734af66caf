//! Extracts the digest, validity period and SPIFFE ID of a leaf certificate, without verifying it.

use rustls::pki_types::UnixTime;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::types::{Digest, NodeName};

/// The prefix of every site's SPIFFE ID.
const SITE_ID: &str = "spiffe://grid.internal/site/";

/// Maximum size of a certificate.
pub const MAX_BYTES: usize = 64 * 1024;

/// A certificate that cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid X.509 certificate")]
pub struct LeafError;

/// The SPIFFE IDs in a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Spiffe {
    /// No `spiffe://` name.
    None,
    /// Exactly one, which names a site.
    Site(NodeName),
    /// Exactly one, with a different trust domain or path.
    Other,
    /// More than one, which identifies no site.
    Several,
}

/// A leaf certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leaf {
    /// SHA-256 of the DER encoding.
    pub digest: Digest,
    pub spiffe: Spiffe,
    /// Start of the validity period, in Unix seconds.
    pub not_before: i64,
    /// End of the validity period (inclusive), in Unix seconds.
    pub not_after: i64,
}

impl Leaf {
    /// Parses a DER-encoded certificate.
    pub fn read(der: &[u8]) -> Result<Self, LeafError> {
        if der.len() > MAX_BYTES {
            return Err(LeafError);
        }
        let (rest, certificate) = X509Certificate::from_der(der).map_err(|_| LeafError)?;
        if !rest.is_empty() {
            return Err(LeafError);
        }
        let names = certificate
            .subject_alternative_name()
            .map_err(|_| LeafError)?;
        let names = names.map_or(&[][..], |names| names.value.general_names.as_slice());
        let validity = certificate.validity();
        Ok(Self {
            digest: Digest::of(der),
            spiffe: spiffe(names),
            not_before: validity.not_before.timestamp(),
            not_after: validity.not_after.timestamp(),
        })
    }

    /// The length of the validity period, in seconds.
    pub(crate) fn lifetime(&self) -> i64 {
        self.not_after.saturating_sub(self.not_before)
    }

    /// Whether `now` is within the validity period.
    pub fn is_valid_at(&self, now: UnixTime) -> bool {
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        (self.not_before..=self.not_after).contains(&now)
    }
}

/// Finds the SPIFFE ID among the subject alternative names. URI schemes are case-insensitive (RFC 3986, section 3.1),
/// so an upper-case scheme counts as an ID, but never names a site.
fn spiffe(names: &[GeneralName<'_>]) -> Spiffe {
    let is_spiffe = |uri: &str| {
        let scheme = uri.split(':').next().unwrap_or_default();
        scheme.eq_ignore_ascii_case("spiffe")
    };
    let mut ids = names.iter().filter_map(|name| match name {
        GeneralName::URI(uri) if is_spiffe(uri) => Some(*uri),
        _ => None,
    });
    match (ids.next(), ids.next()) {
        (None, _) => Spiffe::None,
        (Some(_), Some(_)) => Spiffe::Several,
        (Some(id), None) => id
            .strip_prefix(SITE_ID)
            .and_then(|name| NodeName::new(name).ok())
            .map_or(Spiffe::Other, Spiffe::Site),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identity_requires_exactly_one_site_spiffe_id() {
        let of = |uris: &[&'static str]| {
            let names: Vec<_> = uris.iter().map(|uri| GeneralName::URI(uri)).collect();
            spiffe(&names)
        };
        let atlas = Spiffe::Site(NodeName::new("atlas").unwrap());
        assert_eq!(of(&["spiffe://grid.internal/site/atlas"]), atlas);
        assert_eq!(
            of(&["https://a/", "spiffe://grid.internal/site/atlas"]),
            atlas
        );
        assert_eq!(of(&["https://a/"]), Spiffe::None);
        for other in [
            "spiffe://example.org/site/atlas",
            "spiffe://grid.internal/site/",
            "spiffe://grid.internal/site/atlas/x",
            "spiffe://grid.internal/site/Atlas",
            "spiffe://grid.internal/node/atlas",
            "spiffe://grid.internal:443/site/atlas",
            "SPIFFE://grid.internal/site/atlas",
            "spiffe:x",
        ] {
            assert_eq!(of(&[other]), Spiffe::Other, "{other}");
        }
        let two = [
            "spiffe://grid.internal/site/atlas",
            "spiffe://grid.internal/site/atlas",
        ];
        assert_eq!(of(&two), Spiffe::Several);
        assert_eq!(
            of(&["spiffe://grid.internal/site/atlas", "Spiffe://x/"]),
            Spiffe::Several
        );
    }

    #[test]
    fn empty_or_oversized_certificate_is_rejected() {
        assert_eq!(Leaf::read(b""), Err(LeafError));
        assert_eq!(Leaf::read(&vec![0x30; MAX_BYTES + 1]), Err(LeafError));
    }
}
