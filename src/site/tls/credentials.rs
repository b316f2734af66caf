//! Mutual TLS 1.2 and 1.3 for the server and the client.
//!
//! Untrusted certificates fail the handshake. Session resumption is disabled because it would skip verification. Each
//! connection uses the current identity and trust store.

use std::sync::{Arc, Mutex};

use rustls::client::Resumption;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, DistinguishedName, Error, OtherError, ServerConfig};

use super::identity::Identity;
use super::trust::{CertRejection, TrustStore};
use crate::types::crypto::tls_provider;
use crate::types::sync::MutexExt as _;
use crate::types::{Digest, NodeName};

/// Implements a verifier's handshake signature methods using its `algorithms` field.
macro_rules! signature_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            cert: &rustls::pki_types::CertificateDer<'_>,
            signed: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            rustls::crypto::verify_tls12_signature(message, cert, signed, &self.algorithms)
        }
        fn verify_tls13_signature(
            &self,
            message: &[u8],
            cert: &rustls::pki_types::CertificateDer<'_>,
            signed: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            rustls::crypto::verify_tls13_signature(message, cert, signed, &self.algorithms)
        }
        fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
            self.algorithms.supported_schemes()
        }
    };
}

/// The site's identity and trust store, which are replaced on reload.
#[derive(Debug)]
pub struct Credentials {
    identity: Mutex<Arc<Identity>>,
    trust_store: Mutex<Arc<TrustStore>>,
}

impl Credentials {
    pub fn new(identity: Arc<Identity>, trust_store: TrustStore) -> Self {
        Self {
            identity: Mutex::new(identity),
            trust_store: Mutex::new(Arc::new(trust_store)),
        }
    }

    pub fn identity(&self) -> Arc<Identity> {
        Arc::clone(&self.identity.locked())
    }

    pub fn trust_store(&self) -> Arc<TrustStore> {
        Arc::clone(&self.trust_store.locked())
    }

    pub fn replace(&self, identity: Arc<Identity>, trust_store: TrustStore) {
        *self.identity.locked() = identity;
        *self.trust_store.locked() = Arc::new(trust_store);
    }

    /// The TLS configuration for the listener.
    pub fn server(self: &Arc<Self>) -> Result<ServerConfig, Error> {
        let provider = Arc::new(tls_provider());
        let verifier = CertVerifier {
            accepts: Accepts::Callers(Arc::clone(self)),
            algorithms: provider.signature_verification_algorithms,
        };
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])?
            .with_client_cert_verifier(Arc::new(verifier))
            .with_cert_resolver(Arc::new(CertResolver(Arc::clone(self))));
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(config)
    }

    /// A client configuration that accepts only the site `expected`.
    pub fn client(self: &Arc<Self>, expected: &NodeName) -> Result<ClientConfig, Error> {
        client(
            &self.identity(),
            Accepts::Site(Arc::clone(self), expected.clone()),
        )
    }
}

/// A client configuration for a site's own listener, which must present the same certificate.
pub fn local_client(identity: &Identity) -> Result<ClientConfig, Error> {
    client(identity, Accepts::Leaf(identity.leaf.digest))
}

fn client(identity: &Identity, accepts: Accepts) -> Result<ClientConfig, Error> {
    let provider = Arc::new(tls_provider());
    let verifier = CertVerifier {
        accepts,
        algorithms: provider.signature_verification_algorithms,
    };
    let resolver = SingleCertAndKey::from(Arc::clone(&identity.certified));
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(Arc::new(resolver));
    config.resumption = Resumption::disabled();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}

/// Presents the site's current certificate.
#[derive(Debug)]
struct CertResolver(Arc<Credentials>);

impl ResolvesServerCert for CertResolver {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.identity().certified))
    }
}

#[derive(Debug)]
struct CertVerifier {
    accepts: Accepts,
    algorithms: WebPkiSupportedAlgorithms,
}

/// The certificates that the other side may present. The first two follow the current [`TrustStore`].
#[derive(Debug)]
enum Accepts {
    Callers(Arc<Credentials>),
    Site(Arc<Credentials>, NodeName),
    /// Ignores expiry, so that a late renewal does not cut gateways off from their site.
    Leaf(Digest),
}

impl CertVerifier {
    /// The reason for a rejection is available for the log; the other side gets only a TLS alert.
    fn verify(&self, leaf: &[u8], now: UnixTime) -> Result<(), Error> {
        let verdict = match &self.accepts {
            Accepts::Callers(own) => own.trust_store().caller(leaf, now).map(drop),
            Accepts::Site(own, site) => own.trust_store().verify_server(leaf, now, site),
            Accepts::Leaf(digest) if Digest::of(leaf) == *digest => Ok(()),
            Accepts::Leaf(_) => Err(CertRejection::Unpinned),
        };
        verdict.map_err(|why| CertificateError::Other(OtherError(Arc::new(why))).into())
    }
}

impl ClientCertVerifier for CertVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }
    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verify(leaf, now)?;
        Ok(ClientCertVerified::assertion())
    }
    signature_methods!();
}

impl ServerCertVerifier for CertVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify(leaf, now)?;
        Ok(ServerCertVerified::assertion())
    }
    signature_methods!();
}
