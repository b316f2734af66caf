//! Reads a site's signals once, for `grid signals get`. The client authenticates like a gateway and verifies the site
//! by its pins or its SPIFFE ID.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use zeroize::Zeroizing;

use super::dial::{Dial, PollError};
use crate::signals::local;
use crate::signals::site::Pins;
use crate::site::SIGNALS_PATH;
use crate::site::tls::credentials::Credentials;
use crate::site::tls::identity::{Identity, IdentityError, authorities};
use crate::site::tls::trust::TrustStore;
use crate::types::runtime::block_on;
use crate::types::{NodeName, PeerHost, PeerTrust, ProviderName};

/// Timeout for the whole request, including DNS resolution.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The site to read and the credentials to use.
pub struct ReadRequest<'a> {
    pub site: NodeName,
    /// The site's host.
    pub host: PeerHost,
    /// The site's port.
    pub port: u16,
    /// The mode used to verify the site.
    pub trust: PeerTrust,
    /// The site's pins, used in `pin` mode.
    pub pins: Pins,
    /// The mesh's CA certificates in PEM, used in `spiffe` mode.
    pub authorities: &'a str,
    /// The client certificate, in PEM.
    pub certificate: &'a [u8],
    /// The client's private key, in PEM.
    pub key: &'a Zeroizing<Vec<u8>>,
    /// The provider to read. Default: all providers.
    pub target: Option<ProviderName>,
}

/// Why a site cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("invalid client certificate: {0}")]
    Identity(IdentityError),
    #[error("invalid mesh CA certificates: {0}")]
    Authorities(IdentityError),
    #[error(transparent)]
    Answer(#[from] PollError),
    #[error("failed to start the async runtime: {0}")]
    Runtime(std::io::Error),
}

/// Reads the site's signals.
pub fn read(request: &ReadRequest<'_>) -> Result<local::LocalSignals, ReadError> {
    let identity = Identity::read(request.certificate, request.key).map_err(ReadError::Identity)?;
    let anchors = match request.trust {
        PeerTrust::Pin => Vec::new(),
        PeerTrust::Spiffe => {
            authorities(request.authorities.as_bytes()).map_err(ReadError::Authorities)?
        }
    };
    let trust_store = TrustStore::for_single_site(
        request.site.clone(),
        identity.leaf.digest,
        request.trust,
        request.pins.clone(),
        anchors,
    );
    let credentials = Arc::new(Credentials::new(Arc::new(identity), trust_store));
    let path = match &request.target {
        // Provider names need no percent-encoding.
        Some(target) => format!("{SIGNALS_PATH}?full=true&target={target}"),
        None => format!("{SIGNALS_PATH}?full=true"),
    };
    let dial = Dial {
        site: &request.site,
        host: &request.host,
        port: request.port,
        path: &path,
        max_bytes: local::LIMITS.body,
        allow_special: true, // the operator chose the address
    };
    let result = block_on(async { timeout(TIMEOUT, dial.get(&credentials)).await })
        .map_err(ReadError::Runtime)?;
    let response = result.unwrap_or(Err(PollError::Timeout))?;
    let signals = local::read(&response.body, response.date.as_deref(), local::LIMITS);
    Ok(signals.map_err(PollError::from)?)
}
