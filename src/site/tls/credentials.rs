//! Mutual TLS 1.2 and 1.3 for the server and the client.
//!
//! Untrusted certificates fail the handshake. Session resumption is disabled because it would skip verification. Each
//! connection uses the current identity and trust store.

use std::sync::{Arc, PoisonError, RwLock};

use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, ClientConfig, DistinguishedName, Error, OtherError, ServerConfig,
    SignatureScheme,
};

use super::identity::Identity;
use super::trust::{CertRejection, TrustStore};
use crate::types::NodeName;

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
pub(crate) use signature_methods;

/// The site's identity and trust store, which are replaced on reload.
#[derive(Debug)]
pub struct Credentials {
    identity: RwLock<Arc<Identity>>,
    trust_store: RwLock<Arc<TrustStore>>,
    provider: Arc<CryptoProvider>,
}

impl Credentials {
    #[must_use]
    pub fn new(identity: Arc<Identity>, trust_store: TrustStore) -> Self {
        Self {
            identity: RwLock::new(identity),
            trust_store: RwLock::new(Arc::new(trust_store)),
            provider: Arc::new(rustls::crypto::ring::default_provider()),
        }
    }

    #[must_use]
    pub fn identity(&self) -> Arc<Identity> {
        let identity = self.identity.read().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(&identity)
    }

    #[must_use]
    pub fn trust_store(&self) -> Arc<TrustStore> {
        let trust_store = self
            .trust_store
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        Arc::clone(&trust_store)
    }

    pub fn replace(&self, identity: Arc<Identity>, trust_store: TrustStore) {
        *self
            .identity
            .write()
            .unwrap_or_else(PoisonError::into_inner) = identity;
        *self
            .trust_store
            .write()
            .unwrap_or_else(PoisonError::into_inner) = Arc::new(trust_store);
    }

    /// The TLS configuration for the listener.
    pub fn server(self: &Arc<Self>) -> Result<ServerConfig, Error> {
        let verifier = CertVerifier::new(self, None);
        let mut config = ServerConfig::builder_with_provider(Arc::clone(&self.provider))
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
        let verifier = CertVerifier::new(self, Some(expected.clone()));
        let mut config = ClientConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_client_cert_resolver(Arc::new(CertResolver(Arc::clone(self))));
        config.resumption = Resumption::disabled();
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(config)
    }
}

/// Presents the site's current certificate.
#[derive(Debug)]
struct CertResolver(Arc<Credentials>);

impl ResolvesServerCert for CertResolver {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.identity().certified))
    }
}

impl ResolvesClientCert for CertResolver {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.identity().certified))
    }
    fn has_certs(&self) -> bool {
        true
    }
}

/// Verifies certificates against the current [`TrustStore`].
#[derive(Debug)]
struct CertVerifier {
    credentials: Arc<Credentials>,
    expected: Option<NodeName>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl CertVerifier {
    fn new(credentials: &Arc<Credentials>, expected: Option<NodeName>) -> Self {
        Self {
            credentials: Arc::clone(credentials),
            expected,
            algorithms: credentials.provider.signature_verification_algorithms,
        }
    }
}

/// Wraps a rejection for rustls. The reason is available for the log; the other side gets only a TLS alert.
fn reject(rejection: CertRejection) -> Error {
    CertificateError::Other(OtherError(Arc::new(rejection))).into()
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
        self.credentials
            .trust_store()
            .caller(leaf, now)
            .map(|_| ClientCertVerified::assertion())
            .map_err(reject)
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
        let Some(expected) = &self.expected else {
            return Err(CertificateError::ApplicationVerificationFailure.into());
        };
        self.credentials
            .trust_store()
            .verify_server(leaf, now, expected)
            .map(|()| ServerCertVerified::assertion())
            .map_err(reject)
    }
    signature_methods!();
}
