//! The client for the ingest endpoint, with which a gateway sends a report to its own site.
//!
//! Both ends present the site's own certificate and accept no other, so the trust mode and CAs are irrelevant. Nothing
//! is sent to a server that lacks the site's key. The files are read for each report to pick up renewals.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use hyper::Method;
use rustls::pki_types::ServerName;
use tokio::time::timeout_at;
use tokio_rustls::TlsConnector;

use super::dial::{PollError, connect};
use super::http::{exchange, request_builder};
use crate::evidence::reporter::ResponseKind;
use crate::evidence::{Protocol, Report};
use crate::site::INGEST_PATH;
use crate::site::config::{ConfigError, ConfigSource, invalid_identity, read_limited};
use crate::site::tls::credentials::local_client;
use crate::site::tls::identity::Identity;
use crate::types::runtime::block_on;
use crate::types::{PeerHost, SignalMode};

/// Maximum size of a response body. Error responses are a single line.
const MAX_BODY_BYTES: usize = 4 * 1024;
/// Maximum number of characters quoted from the response body.
const MAX_MESSAGE_CHARS: usize = 200;

/// The address and identity of the site that receives reports.
#[derive(Debug, Clone)]
pub enum Endpoint {
    /// Read from this `site.toml`.
    Config(PathBuf),
    /// Given explicitly.
    Named {
        /// The site's host.
        host: PeerHost,
        /// The site's port.
        port: u16,
        /// The site's own certificate, in PEM.
        certificate: PathBuf,
        /// The certificate's private key, in PEM.
        key: PathBuf,
    },
}

/// The site's response to a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportResponse {
    /// The outcome for the report.
    pub meaning: ResponseKind,
    /// The HTTP status.
    pub status: u16,
    /// The first line of the body, which may be empty.
    pub said: String,
}

/// Why a report got no response.
#[derive(Debug, thiserror::Error)]
pub enum SendError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("the site is in gossip mode and has no listener to report to")]
    Gossip,
    #[error("connection to {0} refused: the site is in gossip mode or its daemon is not running")]
    NobodyListens(String),
    #[error(
        "certificate mismatch at {0}: the server is a different site, or the site's identity was renewed"
    )]
    NotOwn(String),
    #[error("request to {0} timed out")]
    Late(String),
    #[error("{at}: {why}")]
    Transport { at: String, why: String },
}

impl SendError {
    /// Whether a retry may succeed. That includes a certificate mismatch, because a renewed identity does not reach the
    /// daemon and the gateway at the same time.
    pub fn may_pass(&self) -> bool {
        matches!(
            self,
            Self::NobodyListens(_) | Self::NotOwn(_) | Self::Late(_) | Self::Transport { .. }
        )
    }
}

impl Endpoint {
    /// Sends `report` with the headers of `protocol` and returns the response.
    /// Fails if there is no response by `until`. The report may still have been persisted.
    pub fn send(
        &self,
        protocol: Protocol,
        report: &Report,
        until: Instant,
    ) -> Result<ReportResponse, SendError> {
        let (host, port, identity) = self.resolve()?;
        let at = match &host {
            PeerHost::Address(address) => SocketAddr::new(*address, port).to_string(),
            PeerHost::Name(name) => format!("{name}:{port}"),
        };
        let sent = block_on(async {
            let exchanged = post_report(&host, port, &identity, &at, protocol, report);
            timeout_at(until.into(), exchanged).await
        });
        // Do not wait for a pending DNS lookup.
        let sent = sent.map_err(|error| transport_error(&at, error))?;
        sent.unwrap_or_else(|_| Err(SendError::Late(at.clone())))
    }

    fn resolve(&self) -> Result<(PeerHost, u16, Arc<Identity>), SendError> {
        match self {
            Self::Config(path) => {
                let loaded = ConfigSource::new(std::slice::from_ref(path))?.read()?;
                let site = &loaded.site;
                let identity = match (site.mode, loaded.identity) {
                    (SignalMode::Poll, Some(identity)) => identity,
                    _ => return Err(SendError::Gossip),
                };
                let host = match site.settings.listen {
                    IpAddr::V4(Ipv4Addr::UNSPECIFIED) | IpAddr::V6(Ipv6Addr::UNSPECIFIED) => {
                        // A wildcard listener always includes the loopback address.
                        IpAddr::V4(Ipv4Addr::LOCALHOST)
                    }
                    address => address,
                };
                Ok((PeerHost::Address(host), site.port, identity))
            }
            Self::Named {
                host,
                port,
                certificate,
                key,
            } => {
                let identity = Identity::read(&read_limited(certificate)?, &read_limited(key)?);
                let identity = identity.map_err(invalid_identity(certificate))?;
                Ok((host.clone(), *port, Arc::new(identity)))
            }
        }
    }
}

async fn post_report(
    host: &PeerHost,
    port: u16,
    identity: &Identity,
    at: &str,
    protocol: Protocol,
    report: &Report,
) -> Result<ReportResponse, SendError> {
    let send_error = |error: PollError| match error {
        PollError::Refused => SendError::NobodyListens(at.to_owned()),
        PollError::Identity(_) => SendError::NotOwn(at.to_owned()),
        other => transport_error(at, other),
    };
    // Allow special addresses: the site is usually on loopback.
    let stream = connect(host, port, true).await.map_err(send_error)?;
    let config = local_client(identity).map_err(|error| transport_error(at, error))?;
    let name = ServerName::try_from("site.grid.internal").map_err(|e| transport_error(at, e))?;
    let stream = TlsConnector::from(Arc::new(config))
        .connect(name, stream)
        .await
        .map_err(|error| send_error(error.into()))?;
    let mut request = request_builder(Method::POST, at, INGEST_PATH);
    for (header, value) in protocol.headers(report) {
        request = request.header(header, value);
    }
    let request = request
        .body(http_body_util::Empty::new())
        .map_err(|error| transport_error(at, error))?;
    let (head, body) = exchange(stream, request, MAX_BODY_BYTES)
        .await
        .map_err(|error| send_error(error.into()))?;
    let status = head.status.as_u16();
    let lines = head.headers.iter();
    let lines = lines.map(|(name, value)| (name.as_str(), value.as_bytes()));
    let said = first_line(&body);
    let meaning = if protocol.is_unsupported(status, &said) {
        ResponseKind::Unsupported
    } else {
        ResponseKind::of(report, status, lines)
    };
    Ok(ReportResponse {
        meaning,
        status,
        said,
    })
}

/// The first line of `body`, truncated and without control characters.
fn first_line(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let line = text.lines().next().unwrap_or_default();
    line.chars()
        .filter(|c| !c.is_control())
        .take(MAX_MESSAGE_CHARS)
        .collect()
}

fn transport_error(at: &str, why: impl ToString) -> SendError {
    let (at, why) = (at.to_owned(), why.to_string());
    SendError::Transport { at, why }
}
