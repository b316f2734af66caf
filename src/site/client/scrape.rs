//! Fetches a provider's metrics. Redirects are not followed, so credentials reach only the declared host.

use std::io::ErrorKind;
use std::sync::Arc;

use http_body_util::Empty;
use hyper::Method;
use hyper::header::{ACCEPT, AUTHORIZATION};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::connect::{PROVIDERS, connect_any};
use super::http::{FetchError, TEXT_FORMAT, exchange, request_builder};
use crate::signals::conditions::ProviderFlags;
use crate::signals::exposition::ExpositionError;
use crate::site::provider_config::ScrapeTarget;
use crate::types::Settings;

/// Why a scrape failed.
#[derive(Debug, thiserror::Error)]
pub enum ScrapeError {
    #[error("timed out after {0:?}")]
    Timeout(std::time::Duration),
    #[error("failed to connect: {0}")]
    Connect(std::io::Error),
    #[error("TLS handshake failed: {0}")]
    Tls(std::io::Error),
    #[error(transparent)]
    Fetch(#[from] FetchError),
    #[error("server returned HTTP {0}")]
    Status(hyper::StatusCode),
    #[error(transparent)]
    Exposition(#[from] ExpositionError),
}

impl ScrapeError {
    pub(crate) fn flags(&self) -> ProviderFlags {
        let mut flags = ProviderFlags {
            scrape_failed: true,
            ..ProviderFlags::default()
        };
        match self {
            Self::Connect(cause) if cause.kind() == ErrorKind::ConnectionRefused => {
                flags.refused = true
            }
            Self::Connect(cause) => flags.unavailable = cause.kind() == ErrorKind::TimedOut,
            Self::Timeout(_) => flags.unavailable = true,
            Self::Status(status) => flags.unavailable = status.is_server_error(),
            // These are mistakes in the settings, which say nothing about the provider.
            Self::Tls(_) | Self::Fetch(_) | Self::Exposition(_) => {}
        }
        flags
    }

    pub fn outcome(&self) -> &'static str {
        match self {
            Self::Timeout(_) => "timeout",
            Self::Connect(_) => "connect",
            Self::Tls(_) => "tls",
            Self::Fetch(FetchError::TooLarge(_)) | Self::Exposition(_) => "too_large",
            Self::Fetch(_) => "transport",
            Self::Status(_) => "status",
        }
    }
}

/// Returns the response body, within the configured time and size limits.
pub async fn fetch(target: &ScrapeTarget, settings: &Settings) -> Result<Vec<u8>, ScrapeError> {
    let limit = settings.scrape_timeout_ms.duration();
    let max_bytes = usize::try_from(settings.scrape_bytes).unwrap_or(usize::MAX);
    timeout(limit, get(target, max_bytes))
        .await
        .unwrap_or(Err(ScrapeError::Timeout(limit)))
}

async fn get(target: &ScrapeTarget, max_bytes: usize) -> Result<Vec<u8>, ScrapeError> {
    let url = &target.url;
    let mut request =
        request_builder(Method::GET, &url.authority(), url.path()).header(ACCEPT, TEXT_FORMAT);
    if let Some(value) = &target.authorization {
        request = request.header(AUTHORIZATION, value);
    }
    let request = request.body(Empty::new()).map_err(FetchError::from)?;
    let addresses = PROVIDERS.addresses(url.host(), url.port()).await;
    let addresses = addresses.map_err(ScrapeError::Connect)?;
    let stream = connect_any(addresses).await.map_err(ScrapeError::Connect)?;
    let (head, body) = match &target.tls {
        None => exchange(stream, request, max_bytes).await?,
        Some((config, name)) => {
            let handshake = TlsConnector::from(Arc::clone(config)).connect(name.clone(), stream);
            let stream = handshake.await.map_err(ScrapeError::Tls)?;
            exchange(stream, request, max_bytes).await?
        }
    };
    if !head.status.is_success() {
        return Err(ScrapeError::Status(head.status));
    }
    Ok(body)
}
