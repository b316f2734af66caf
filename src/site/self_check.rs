//! Verifies the site's own certificate the way its peers would.
//!
//! A failure is reported but does not stop the daemon, which can still serve its own gateways. Gossip mode has no
//! listener and skips the check. Both modes warn of an external certificate whose renewal is overdue.

use std::fmt;

use jiff::Timestamp;
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::config::{LoadedConfig, external_file};
use super::tls::identity::Identity;
use super::tls::trust::{CertRejection, TrustStore, Usage};
use crate::signals::site::Pins;
use crate::types::{AbsolutePath, NodeName, PeerTrust, SignalMode};

/// A warning starts at this fraction of the lifetime, and at most this long before the end, as in `packaging/alerts.yml`.
const WARNING_DIVISOR: i64 = 12;
const MAX_WARNING_SECONDS: i64 = 30 * 86_400;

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
    #[error("certificate's issuer, {0:.80}, is not among the CAs in authorities.pem")]
    UnknownIssuer(String),
    #[error("certificate fails verification against {0:.80} in authorities.pem")]
    Unverified(String),
}

/// A [`CertProblem`], with the file of a certificate that grid does not mint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rejection {
    problem: CertProblem,
    external_file: Option<AbsolutePath>,
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.external_file {
            Some(file) => write!(f, "{file}: {}", self.problem),
            None => self.problem.fmt(f),
        }
    }
}

impl std::error::Error for Rejection {}

impl Rejection {
    pub(super) fn remedy(&self) -> &'static str {
        match self.problem {
            _ if self.external_file.is_none() => {
                "push this machine to deliver a minted identity (`grid rotate --site` mints a new one)"
            }
            CertProblem::UnknownIssuer(_) => {
                "add that CA to `authorities` in [signals], and push: an intermediate must be listed beside its root"
            }
            CertProblem::Unverified(_) => {
                "add that CA to `authorities` again and push if it has a new key, or else check both certificates for \
                 P-521, SHA-512, name constraints and a leaf with CA:TRUE"
            }
            CertProblem::Unpinned(_) => "add its SHA-256 to the machine's `pins`, and push",
            _ => "have its CA issue a new certificate into that file",
        }
    }
}

fn timestamp(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap_or(Timestamp::MAX)
}

/// Names an external certificate that is close to its end. `grid status` warns of a minted one.
pub(super) fn expiry_warning(loaded: &LoadedConfig, now: Timestamp) -> Option<String> {
    let (file, leaf) = (
        external_file(&loaded.site)?,
        &loaded.identity.as_ref()?.leaf,
    );
    let left = leaf.not_after.saturating_sub(now.as_second());
    let verb = if left < 0 { "expired" } else { "expires" };
    (left < (leaf.lifetime() / WARNING_DIVISOR).min(MAX_WARNING_SECONDS)).then(|| {
        format!(
            "the external certificate {file} {verb} on {}, and has not been renewed",
            timestamp(leaf.not_after)
        )
    })
}

/// The problem of a rejected certificate that has both usages.
fn issuer_problem(
    der: &CertificateDer<'_>,
    authorities: &[TrustAnchor<'_>],
) -> Option<CertProblem> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let usages = certificate.extended_key_usage().ok()?;
    let has_both = usages.is_none_or(|usage| usage.value.client_auth && usage.value.server_auth);
    let name = certificate.issuer().to_string();
    let name = name.replace(char::is_control, " ");
    let leaf = webpki::EndEntityCert::try_from(der).ok()?;
    let is_listed = authorities
        .iter()
        .any(|authority| authority.subject.as_ref() == leaf.issuer());
    has_both.then_some(if is_listed {
        CertProblem::Unverified(name)
    } else {
        CertProblem::UnknownIssuer(name)
    })
}

/// Returns the reason peers would reject `identity`, or `None` if they would accept it.
pub fn check_certificate(
    loaded: &LoadedConfig,
    identity: &Identity,
    now: UnixTime,
) -> Option<Rejection> {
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
    let external_file = external_file(site).cloned();
    let is_early = i64::try_from(now.as_secs()).is_ok_and(|now| now < leaf.not_before);
    let problem = match refused {
        CertRejection::OutsideValidity if is_early => {
            CertProblem::NotYet(timestamp(leaf.not_before))
        }
        CertRejection::OutsideValidity => CertProblem::Expired(timestamp(leaf.not_after)),
        CertRejection::Unpinned => CertProblem::Unpinned(site.site.clone()),
        CertRejection::InvalidSpiffeId => CertProblem::Nameless(site.site.clone()),
        CertRejection::Undeclared(theirs) => CertProblem::Another {
            site: site.site.clone(),
            theirs,
        },
        _ => issuer_problem(der, &loaded.authorities)
            .filter(|_| external_file.is_some())
            .unwrap_or(CertProblem::Unissued),
    };
    Some(Rejection {
        problem,
        external_file,
    })
}
