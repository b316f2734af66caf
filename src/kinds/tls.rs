//! TLS between consumers and a provider: `tls` and `ca` in `provides`.
//!
//! TLS changes the default port, and the [`Connection`] from which a kind renders its bindings and scripts.

use serde::Serialize;

use super::Provider;
use super::kind::{
    Account, Binding, Connection, Endpoint, GrantList, KindError, Owner, ProviderKind, Script,
    SettingError, Templates,
};
use crate::types::{ReleasePath, SecretName, ServiceName};

/// PEM text with one or more X.509 certificates and no other blocks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CaBundle(String);

/// Why a file is not a CA bundle. No message quotes the file, which may contain a key.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CaError {
    #[error("contains a private key, which would be sent to every consumer")]
    PrivateKey,
    #[error("contains no PEM certificate")]
    NoCertificate,
    #[error("contains a malformed or truncated PEM block")]
    Malformed,
    #[error("contains a PEM block (number {0}) that is not an X.509 certificate")]
    NotCertificate(usize),
}

impl CaBundle {
    /// Keeps only the certificates: some clients reject comments that are not ASCII.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, CaError> {
        let count = |text: &str| memchr::memmem::find_iter(bytes, text).count();
        if count("PRIVATE KEY-----") > 0 {
            return Err(CaError::PrivateKey);
        }
        let blocks = pem::parse_many(bytes).map_err(|_| CaError::Malformed)?;
        // The parser skips a block that has no end.
        if blocks.len() != count("-----BEGIN ") {
            return Err(CaError::Malformed);
        }
        if blocks.is_empty() {
            return Err(CaError::NoCertificate);
        }
        let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
        let mut text = String::new();
        for (number, block) in (1..).zip(&blocks) {
            let parsed = x509_parser::parse_x509_certificate(block.contents());
            if block.tag() != "CERTIFICATE" || parsed.is_err() {
                return Err(CaError::NotCertificate(number));
            }
            text.push_str(&pem::encode_config(block, config));
        }
        Ok(Self(text.trim_end().to_owned()))
    }
}

/// A provider whose consumers connect over TLS.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(transparent)]
#[non_exhaustive]
pub struct TlsProvider {
    inner: Box<Provider>,
    #[serde(skip)]
    ca: Option<CaBundle>,
}

impl TlsProvider {
    /// The provider's kind and its own settings.
    #[must_use]
    pub fn inner(&self) -> &Provider {
        &self.inner
    }

    pub(super) fn secure(&self, connection: Connection) -> Connection {
        Connection {
            tls: true,
            ca: self.ca.as_ref().map(|CaBundle(text)| text.clone()),
            ..connection
        }
    }
}

impl Provider {
    /// Enables TLS on a provider of a built-in kind.
    pub(crate) fn with_tls(self, ca: Option<CaBundle>) -> Self {
        let inner = Box::new(self);
        Self::Tls(TlsProvider { inner, ca })
    }

    /// The provider as manifests record it: TLS settings do not affect the grant list.
    pub(crate) fn without_tls(&self) -> &Self {
        match self {
            Self::Tls(tls) => tls.inner(),
            plain => plain,
        }
    }

    pub(crate) fn has_private_ca(&self) -> bool {
        matches!(self, Self::Tls(tls) if tls.ca.is_some())
    }

    pub(crate) fn without_tls_mut(&mut self) -> &mut Self {
        match self {
            Self::Tls(tls) => &mut tls.inner,
            plain => plain,
        }
    }
}

impl ProviderKind for TlsProvider {
    fn default_port(&self) -> Option<u16> {
        self.inner.kind().default_tls_port()
    }

    fn sources(&self) -> Vec<&ReleasePath> {
        self.inner.kind().sources()
    }

    fn validate(&self) -> Vec<SettingError> {
        self.inner.kind().validate()
    }

    fn diagnose(&self, provider: &ServiceName, output: &[String]) -> Option<String> {
        self.inner.kind().diagnose(provider, output)
    }

    fn list(
        &self,
        owner: Owner<'_>,
        accounts: &[Account<'_>],
        templates: Templates<'_>,
    ) -> Result<GrantList, KindError> {
        self.inner.kind().list(owner, accounts, templates)
    }

    fn removal_list(
        &self,
        owner: Owner<'_>,
        templates: Templates<'_>,
    ) -> Result<GrantList, KindError> {
        self.inner.kind().removal_list(owner, templates)
    }

    fn load(&self, owner: Owner<'_>) -> Script {
        self.inner.kind().load(owner)
    }

    fn check(&self, owner: Owner<'_>) -> Script {
        self.inner.kind().check(owner)
    }

    fn scripts(&self, owner: Owner<'_>, connection: Connection) -> [Script; 2] {
        self.inner.kind().scripts(owner, self.secure(connection))
    }

    fn admin_secret(&self) -> Option<&SecretName> {
        self.inner.kind().admin_secret()
    }

    fn username(&self, account: &Account<'_>) -> String {
        self.inner.kind().username(account)
    }

    fn binding(&self, endpoint: &Endpoint, account: &Account<'_>) -> Result<Binding, KindError> {
        self.binding_for(Connection::new(endpoint.clone()), account)
    }

    fn binding_for(
        &self,
        connection: Connection,
        account: &Account<'_>,
    ) -> Result<Binding, KindError> {
        let connection = self.secure(connection);
        self.inner.kind().binding_for(connection, account)
    }
}
