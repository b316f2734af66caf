//! Parses the site's certificate, private key and CA bundle. The key is handed to rustls and never printed.

use std::sync::Arc;

use crate::types::crypto::tls_provider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, TrustAnchor};
use rustls::sign::CertifiedKey;

use super::leaf::{Leaf, LeafError};

/// Maximum number of certificates in one file.
const MAX_CERTIFICATES: usize = 64;

/// Why a certificate or key file is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    #[error("no PEM certificate found")]
    NoCertificate,
    #[error("file contains more than {MAX_CERTIFICATES} certificates")]
    TooMany,
    #[error(transparent)]
    Leaf(#[from] LeafError),
    #[error("invalid PEM: {0}")]
    Pem(String),
    #[error("no PEM private key found in the key file")]
    NoKey,
    /// The key type is unsupported, or the key belongs to another certificate.
    #[error("private key does not match the certificate: {0}")]
    Key(String),
}

/// The site's certificate and private key.
#[derive(Debug)]
pub struct Identity {
    pub leaf: Leaf,
    pub certified: Arc<CertifiedKey>,
}

impl Identity {
    /// Parses a certificate chain (leaf first) and its key, and checks that they match.
    pub fn read(certificate: &[u8], key: &[u8]) -> Result<Self, IdentityError> {
        let chain = certificates(certificate)?;
        let first = chain.first().ok_or(IdentityError::NoCertificate)?;
        let leaf = Leaf::read(first)?;
        let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| IdentityError::NoKey)?;
        let provider = tls_provider();
        let certified = CertifiedKey::from_der(chain, key, &provider)
            .map_err(|error| IdentityError::Key(error.to_string()))?;
        Ok(Self {
            leaf,
            certified: Arc::new(certified),
        })
    }
}

/// Parses the mesh's CA bundle. An empty bundle is valid and trusts no peer.
pub fn authorities(pem: &[u8]) -> Result<Vec<TrustAnchor<'static>>, IdentityError> {
    let anchor = |der: &CertificateDer<'_>| {
        webpki::anchor_from_trusted_cert(der)
            .map(|anchor| anchor.to_owned())
            .map_err(|_| IdentityError::Leaf(LeafError))
    };
    certificates(pem)?.iter().map(anchor).collect()
}

fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, IdentityError> {
    let mut read = Vec::new();
    for certificate in CertificateDer::pem_slice_iter(pem) {
        if read.len() == MAX_CERTIFICATES {
            return Err(IdentityError::TooMany);
        }
        read.push(certificate.map_err(|error| IdentityError::Pem(error.to_string()))?);
    }
    Ok(read)
}
