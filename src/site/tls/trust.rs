//! Maps certificates to identities, for both clients and servers.
//!
//! - The site's own current certificate, matched by SHA-256, is `Local` in both trust modes.
//! - In `pin` mode, a certificate identifies the peer that has its SHA-256 as a pin.
//! - In `spiffe` mode, a certificate issued directly by a mesh CA identifies the declared site in its single SPIFFE ID.
//!   Any other certificate with this site's own ID is rejected.
//! - Certificates outside their validity period are rejected, except for `Local`: a late renewal must not cut gateways
//!   off from their site.
//!
//! Possession of the private key is proved by the TLS handshake, not here.

use std::collections::{BTreeMap, HashMap};

use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};

use super::leaf::{Leaf, LeafError, Spiffe};
use crate::signals::site::{Peer, Pins};
use crate::types::crypto::tls_provider;
use crate::types::{Digest, NodeName, PeerTrust};

/// An authenticated client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Caller {
    /// A holder of the site's own certificate, such as a gateway.
    Local,
    /// Another site of the mesh.
    Peer(NodeName),
}

/// Why a certificate is not trusted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CertRejection {
    #[error(transparent)]
    Unreadable(#[from] LeafError),
    #[error("certificate has expired or is not yet valid")]
    OutsideValidity,
    #[error("certificate does not match any peer's pin")]
    Unpinned,
    #[error("certificate was not issued by a mesh CA for this purpose")]
    UntrustedIssuer,
    #[error("certificate must have exactly one SPIFFE ID, naming a site in grid.internal")]
    InvalidSpiffeId,
    #[error("certificate names the undeclared site {0}")]
    Undeclared(NodeName),
    #[error("certificate names this site but is not the site's current certificate")]
    OwnName,
    #[error("certificate belongs to {0}, not to the requested site")]
    WrongSite(NodeName),
}

/// The extended key usage to verify.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Usage {
    Client,
    Server,
}

/// The trusted peers, pins and CAs. Replaced as a whole on reload.
#[derive(Debug)]
pub struct TrustStore {
    /// This site's name. `None` for a client that is not a site.
    site: Option<NodeName>,
    own: Digest,
    trust: PeerTrust,
    peers: BTreeMap<NodeName, Pins>,
    by_pin: HashMap<Digest, NodeName>,
    authorities: Vec<TrustAnchor<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl TrustStore {
    /// The trust store of `site`, whose own certificate has the digest `own`.
    pub fn new(
        site: NodeName,
        own: Digest,
        trust: PeerTrust,
        peers: &[Peer],
        authorities: Vec<TrustAnchor<'static>>,
    ) -> Self {
        let others = || peers.iter().filter(|peer| peer.name != site);
        let by_pin = others()
            .flat_map(|peer| peer.pins.iter().map(|pin| (*pin, peer.name.clone())))
            .collect();
        let peers = others()
            .map(|peer| (peer.name.clone(), peer.pins.clone()))
            .collect();
        Self {
            site: Some(site),
            own,
            trust,
            peers,
            by_pin,
            authorities,
            algorithms: tls_provider().signature_verification_algorithms,
        }
    }

    /// A client's trust store that trusts only `site`, even if the client uses that site's own certificate.
    pub fn for_single_site(
        site: NodeName,
        own: Digest,
        trust: PeerTrust,
        pins: Pins,
        authorities: Vec<TrustAnchor<'static>>,
    ) -> Self {
        Self {
            site: None,
            by_pin: pins.iter().map(|pin| (*pin, site.clone())).collect(),
            peers: BTreeMap::from([(site, pins)]),
            own,
            trust,
            authorities,
            algorithms: tls_provider().signature_verification_algorithms,
        }
    }

    /// Identifies a client by its certificate.
    pub fn caller(&self, der: &[u8], now: UnixTime) -> Result<Caller, CertRejection> {
        if Digest::of(der) == self.own {
            return Ok(Caller::Local);
        }
        self.peer(der, now, Usage::Client).map(Caller::Peer)
    }

    /// Verifies that a server's certificate belongs to the site `expected`.
    pub fn verify_server(
        &self,
        der: &[u8],
        now: UnixTime,
        expected: &NodeName,
    ) -> Result<(), CertRejection> {
        let name = self.peer(der, now, Usage::Server)?;
        if name == *expected {
            Ok(())
        } else {
            Err(CertRejection::WrongSite(name))
        }
    }

    pub(crate) fn peer(
        &self,
        der: &[u8],
        now: UnixTime,
        usage: Usage,
    ) -> Result<NodeName, CertRejection> {
        let leaf = Leaf::read(der)?;
        if !leaf.is_valid_at(now) {
            return Err(CertRejection::OutsideValidity);
        }
        match self.trust {
            PeerTrust::Pin => self
                .by_pin
                .get(&leaf.digest)
                .cloned()
                .ok_or(CertRejection::Unpinned),
            PeerTrust::Spiffe => {
                self.verify_issuer(der, now, usage)?;
                let Spiffe::Site(name) = leaf.spiffe else {
                    return Err(CertRejection::InvalidSpiffeId);
                };
                if self.site.as_ref() == Some(&name) {
                    return Err(CertRejection::OwnName);
                }
                if !self.peers.contains_key(&name) {
                    return Err(CertRejection::Undeclared(name));
                }
                Ok(name)
            }
        }
    }

    /// Verifies that a mesh CA issued the certificate directly. Intermediates are not accepted.
    fn verify_issuer(&self, der: &[u8], now: UnixTime, usage: Usage) -> Result<(), CertRejection> {
        let der = CertificateDer::from(der);
        let leaf = webpki::EndEntityCert::try_from(&der).map_err(|_| LeafError)?;
        let usage = match usage {
            Usage::Client => webpki::KeyUsage::client_auth(),
            Usage::Server => webpki::KeyUsage::server_auth(),
        };
        leaf.verify_for_usage(
            self.algorithms.all,
            &self.authorities,
            &[],
            now,
            usage,
            None,
            None,
        )
        .map(|_| ())
        .map_err(|_| CertRejection::UntrustedIssuer)
    }
}
