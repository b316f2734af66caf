//! One request to a site over mutual TLS, used by the poller and `grid signals get`. Reports share `connect`.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::connect::{PEERS, connect_any};
use super::http::{FetchError, HttpResponse, get};
use crate::signals::reading::ResponseError;
use crate::site::tls::credentials::Credentials;
use crate::types::{NodeName, PeerHost, is_special};

/// Why a poll failed.
#[derive(Debug, thiserror::Error)]
pub enum PollError {
    #[error("request timed out")]
    Timeout,
    #[error("connection refused")]
    Refused,
    /// The connection could not be established or was lost.
    #[error("{0}")]
    Transport(String),
    #[error("server returned HTTP {0}")]
    Server(hyper::StatusCode),
    #[error("server returned HTTP {0}")]
    Status(hyper::StatusCode),
    #[error("{0}")]
    Identity(String),
    #[error(
        "peer address {0} is a loopback, link-local or cloud metadata address; set `special_addresses` in `[signals.settings]` to allow it"
    )]
    Address(SocketAddr),
    #[error("response is larger than {0} bytes")]
    TooLarge(usize),
    #[error(transparent)]
    Answer(#[from] ResponseError),
}

impl PollError {
    /// The `outcome` label of `grid_peer_poll_total`.
    pub(super) fn outcome(&self) -> &'static str {
        match self {
            Self::Timeout => "timeout",
            Self::Refused => "refused",
            Self::Transport(_) => "transport",
            Self::Server(_) => "server_error",
            Self::Status(_) => "status",
            Self::Identity(_) => "identity",
            Self::Address(_) => "address",
            Self::TooLarge(_) | Self::Answer(ResponseError::Exposition(_)) => "too_large",
            Self::Answer(ResponseError::NoDate) => "no_date",
        }
    }

    /// Whether a retry may succeed.
    pub(super) fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Timeout | Self::Refused | Self::Transport(_) | Self::Server(_)
        )
    }
}

impl From<io::Error> for PollError {
    fn from(error: io::Error) -> Self {
        let tls_error = error.get_ref().and_then(|inner| inner.downcast_ref());
        match (tls_error, error.kind()) {
            // Unwrap our verifier's error, which rustls would print in `Debug` format.
            (Some(rustls::Error::InvalidCertificate(rustls::CertificateError::Other(why))), _) => {
                Self::Identity(why.0.to_string())
            }
            (Some(rustls::Error::InvalidCertificate(why)), _) => Self::Identity(why.to_string()),
            (_, io::ErrorKind::ConnectionRefused) => Self::Refused,
            (_, io::ErrorKind::TimedOut) => Self::Timeout,
            _ => Self::Transport(error.to_string()),
        }
    }
}

impl From<FetchError> for PollError {
    fn from(error: FetchError) -> Self {
        match error {
            FetchError::TooLarge(max_bytes) => Self::TooLarge(max_bytes),
            other => Self::Transport(with_causes(&other)),
        }
    }
}

/// Formats an error with its causes, because hyper's own message has no detail.
fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        let inner_text = inner.to_string();
        if !text.contains(&inner_text) {
            text = format!("{text}: {inner_text}");
        }
        cause = inner.source();
    }
    text
}

/// A GET request to a site.
pub(super) struct Dial<'a> {
    /// The identity that the server must prove.
    pub site: &'a NodeName,
    pub host: &'a PeerHost,
    pub port: u16,
    /// The path, with its query.
    pub path: &'a str,
    /// Maximum size of the response body.
    pub max_bytes: usize,
    /// Whether loopback, link-local and cloud metadata addresses are allowed.
    pub allow_special: bool,
}

impl Dial<'_> {
    /// Sends the request once; any status other than 200 is an error. The caller must apply a timeout. Dropping the
    /// future closes the connection.
    pub(super) async fn get(
        &self,
        credentials: &Arc<Credentials>,
    ) -> Result<HttpResponse, PollError> {
        let stream = connect(self.host, self.port, self.allow_special).await?;
        let config = credentials.client(self.site);
        let config = config.map_err(|error| PollError::Transport(error.to_string()))?;
        let name = format!("{}.grid.internal", self.site);
        let authority = format!("{name}:{}", self.port);
        let name =
            ServerName::try_from(name).map_err(|error| PollError::Transport(error.to_string()))?;
        let stream = TlsConnector::from(Arc::new(config))
            .connect(name, stream)
            .await?;
        let response = get(stream, &authority, self.path, self.max_bytes).await?;
        if response.status.is_server_error() {
            return Err(PollError::Server(response.status));
        }
        if response.status != hyper::StatusCode::OK {
            return Err(PollError::Status(response.status));
        }
        Ok(response)
    }
}

/// Connects to the first address that responds. Host names are resolved on every call.
pub(super) async fn connect(
    host: &PeerHost,
    port: u16,
    allow_special: bool,
) -> Result<TcpStream, PollError> {
    let mut addresses = match host {
        PeerHost::Address(address) => vec![SocketAddr::new(*address, port)],
        PeerHost::Name(name) => PEERS
            .addresses(name.as_ref(), port)
            .await
            .map_err(|error| PollError::Transport(format!("failed to resolve {name}: {error}")))?,
    };
    if !allow_special {
        let special = addresses.iter().find(|address| is_special(address.ip()));
        let special = special.copied();
        addresses.retain(|address| !is_special(address.ip()));
        if let (Some(special), true) = (special, addresses.is_empty()) {
            return Err(PollError::Address(special));
        }
    }
    Ok(connect_any(addresses).await?)
}
