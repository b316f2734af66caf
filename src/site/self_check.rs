//! Verifies the site's own certificate the way its peers would.
//!
//! A failure is reported but does not stop the daemon, which can still serve its own gateways. Gossip mode has no
//! listener and skips the check.

use jiff::Timestamp;
use rustls::pki_types::UnixTime;

use super::config::LoadedConfig;
use super::tls::identity::Identity;
use super::tls::trust::{CertRejection, TrustStore, Usage};
use crate::signals::site::Pins;
use crate::types::{NodeName, PeerTrust, SignalMode};

/// Why peers with the same configuration would reject the site's certificate.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CertProblem {
    #[error("certificate is not valid until {0}; check this machine's clock")]
    NotYet(Timestamp),
    #[error("certificate expired on {0}")]
    Expired(Timestamp),
    #[error("certificate's SHA-256 is not among the pins of {0} in peers.toml")]
    Unpinned(NodeName),
    #[error("certificate must have exactly one SPIFFE ID, spiffe://grid.internal/site/{0}")]
    Nameless(NodeName),
    #[error("certificate belongs to site {theirs}, but this site is {site}")]
    Another { site: NodeName, theirs: NodeName },
    #[error("certificate was not issued by a CA in authorities.pem for both client and server use")]
    Unissued,
}

/// Returns the reason peers would reject `identity`, or `None` if they would accept it.
#[must_use]
pub fn check_certificate(
    loaded: &LoadedConfig,
    identity: &Identity,
    now: UnixTime,
) -> Option<CertProblem> {
    let site = &loaded.site;
    if site.mode != SignalMode::Poll {
        return None;
    }
    let leaf = &identity.leaf;
    let pins = match (site.trust, &loaded.own_pins) {
        (PeerTrust::Spiffe, _) => Pins::default(),
        (PeerTrust::Pin, Some(pins)) => pins.clone(),
        // A hand-written peer list may omit this site. Its pins are then unknown, so assume that they match.
        (PeerTrust::Pin, None) => Pins::new([leaf.digest]).unwrap_or_default(),
    };
    let authorities = loaded.authorities.clone();
    let peers = TrustStore::for_single_site(
        site.site.clone(),
        leaf.digest,
        site.trust,
        pins,
        authorities,
    );
    let der = identity.certified.cert.first()?;
    let usages = [Usage::Client, Usage::Server];
    let refused = usages
        .iter()
        .find_map(|usage| peers.peer(der, now, *usage).err())?;
    let at = |second| Timestamp::from_second(second).unwrap_or(Timestamp::MAX);
    let is_early = i64::try_from(now.as_secs()).is_ok_and(|now| now < leaf.not_before);
    Some(match refused {
        CertRejection::OutsideValidity if is_early => CertProblem::NotYet(at(leaf.not_before)),
        CertRejection::OutsideValidity => CertProblem::Expired(at(leaf.not_after)),
        CertRejection::Unpinned => CertProblem::Unpinned(site.site.clone()),
        CertRejection::InvalidSpiffeId => CertProblem::Nameless(site.site.clone()),
        CertRejection::Undeclared(theirs) => CertProblem::Another {
            site: site.site.clone(),
            theirs,
        },
        _ => CertProblem::Unissued,
    })
}
