//! The HTTP client that carries the requests of `object_store`, and the message to a webhook.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fmt, io};

use http_body_util::{BodyExt as _, Limited};
use hyper::header::{
    CONTENT_LENGTH, CONTENT_RANGE, DATE, HeaderName, HeaderValue, LAST_MODIFIED, RANGE,
};
use hyper::http::response::Parts;
use hyper::{HeaderMap, Method, StatusCode};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connect, HttpConnector as Tcp};
use hyper_util::client::legacy::{Client, ResponseFuture};
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};

use super::error::{Failure, causes};
use super::listing::read_page;
use super::metered::MeteredBody;
use crate::store::error::root_cause;
use crate::types::crypto::tls_provider;

pub(super) const MAX_RESPONSE_BYTES: usize = 1024 * 1024 * 1024;
/// Shorter than the time after which S3 closes an idle connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// The times in a response's headers, in Unix seconds.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ServerTimes {
    pub now: Option<i64>,
    pub modified: Option<i64>,
}

/// Clones share their connections.
#[derive(Clone)]
pub(crate) struct Transport(Arc<Pools>);

/// The TLS clients are created on first use, because loading the system's CAs is slow.
struct Pools {
    ca_bundle: Option<String>,
    proxies: Matcher,
    sent_bytes: Arc<AtomicU64>,
    plain: Client<Tcp, MeteredBody>,
    direct: OnceLock<Result<Client<HttpsConnector<Tcp>, MeteredBody>, Failure>>,
    tunnelled: OnceLock<Result<TunnelClient, Failure>>,
}

type TunnelClient = Client<HttpsConnector<Tunnel<Tcp>>, MeteredBody>;

impl fmt::Debug for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Transport")
    }
}

impl Transport {
    pub fn new(ca_bundle: Option<String>) -> Self {
        Self(Arc::new(Pools {
            ca_bundle,
            proxies: Matcher::from_env(),
            sent_bytes: Arc::default(),
            plain: pool(tcp()),
            direct: OnceLock::new(),
            tunnelled: OnceLock::new(),
        }))
    }

    /// The bytes that connections have taken from the bodies of requests.
    pub fn sent_bytes(&self) -> u64 {
        self.0.sent_bytes.load(Ordering::Relaxed)
    }

    fn start(&self, request: HttpRequest) -> Result<ResponseFuture, Failure> {
        let pools = &self.0;
        let sent_bytes = Arc::clone(&pools.sent_bytes);
        let request = request.map(|body| MeteredBody { body, sent_bytes });
        if request.uri().scheme_str() != Some("https") {
            return Ok(pools.plain.request(request));
        }
        let Some(proxy) = pools.proxies.intercept(request.uri()) else {
            let client = pools
                .direct
                .get_or_init(|| Ok(pool(HttpsConnector::from((tcp(), self.tls()?)))));
            return Ok(client.as_ref().map_err(Failure::clone)?.request(request));
        };
        let client = pools.tunnelled.get_or_init(|| {
            let mut tunnel = Tunnel::new(proxy.uri().clone(), tcp());
            if let Some(login) = proxy.basic_auth() {
                tunnel = tunnel.with_auth(login.clone());
            }
            Ok(pool(HttpsConnector::from((tunnel, self.tls()?))))
        });
        Ok(client.as_ref().map_err(Failure::clone)?.request(request))
    }

    fn tls(&self) -> Result<ClientConfig, Failure> {
        let certificates = match &self.0.ca_bundle {
            None => rustls_native_certs::load_native_certs().certs,
            Some(path) => CertificateDer::pem_file_iter(path)
                .and_then(|all| all.collect::<Result<Vec<_>, _>>())
                .map_err(|error| Failure::Tls(format!("failed to read $AWS_CA_BUNDLE: {error}")))?,
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates);
        if roots.is_empty() {
            return Err(Failure::Tls(
                "no CA certificates found: set $AWS_CA_BUNDLE to a PEM file".to_owned(),
            ));
        }
        let provider = Arc::new(tls_provider());
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| Failure::Tls(error.to_string()))?;
        Ok(builder.with_root_certificates(roots).with_no_client_auth())
    }

    /// Reads the whole response. Any status but success is a failure, which keeps the server's error code.
    pub async fn send(&self, request: HttpRequest) -> Result<HttpResponse, Failure> {
        let authority = request.uri().authority();
        let server = authority.map(ToString::to_string).unwrap_or_default();
        let is_bulk_delete = request.uri().query() == Some("delete");
        let query = request.uri().query().unwrap_or_default();
        let is_completion = request.method() == Method::POST && query.starts_with("uploadId=");
        let is_listing = query.split('&').any(|pair| pair == "list-type=2");
        let prefix_bytes = requested_prefix(request.headers());
        let response = self.start(request)?.await;
        let (mut head, body) = response
            .map_err(|error| connection_failure(&server, &error))?
            .into_parts();
        let body = Limited::new(body, MAX_RESPONSE_BYTES).collect().await;
        let mut body = body
            .map_err(|error| connection_failure(&server, &*error))?
            .to_bytes();
        if !head.status.is_success() {
            let region = head.headers.get("x-amz-bucket-region");
            let region = region.and_then(|value| value.to_str().ok());
            return Err(Failure::response(head.status.as_u16(), &body, region));
        }
        // DeleteObjects reports the failure of a key in a successful response.
        let failure = is_bulk_delete.then(|| Failure::response(head.status.as_u16(), &body, None));
        if let Some(failure) = failure.filter(Failure::is_transient) {
            return Err(failure);
        }
        // CompleteMultipartUpload sends its status before it knows the result.
        let failure = is_completion.then(|| Failure::response(head.status.as_u16(), &body, None));
        if let Some(failure) = failure.filter(|failure| !failure.code().is_empty()) {
            return Err(failure);
        }
        if is_listing {
            let (facts, page) = read_page(&String::from_utf8_lossy(&body));
            head.extensions.insert(facts);
            body = page.into();
        }
        if head.status == StatusCode::OK && prefix_bytes.is_some_and(|bytes| bytes >= body.len()) {
            mark_as_range(&mut head, body.len())?;
        }
        head.extensions.insert(ServerTimes {
            now: time(&head.headers, DATE),
            modified: time(&head.headers, LAST_MODIFIED),
        });
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

/// The length of the requested range, if that starts with the object.
fn requested_prefix(headers: &HeaderMap) -> Option<usize> {
    let last = headers
        .get(RANGE)?
        .to_str()
        .ok()?
        .strip_prefix("bytes=0-")?;
    last.parse::<usize>().ok()?.checked_add(1)
}

/// A server may answer a range that covers the object as if there were none, which `object_store` refuses.
fn mark_as_range(head: &mut Parts, size: usize) -> Result<(), Failure> {
    let last = size.checked_sub(1);
    let last = last.ok_or_else(|| Failure::response(416, b"", None))?;
    let range = HeaderValue::try_from(format!("bytes 0-{last}/{size}"));
    let range = range.map_err(|error| Failure::Other(error.to_string()))?;
    head.status = StatusCode::PARTIAL_CONTENT;
    head.headers.insert(CONTENT_RANGE, range);
    head.headers.insert(CONTENT_LENGTH, size.into());
    Ok(())
}

fn tcp() -> Tcp {
    let mut connector = Tcp::new();
    connector.enforce_http(false);
    connector.set_nodelay(true);
    connector
}

fn pool<C: Connect + Clone>(connector: C) -> Client<C, MeteredBody> {
    Client::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(IDLE_TIMEOUT)
        .build(connector)
}

fn time(headers: &HeaderMap, name: HeaderName) -> Option<i64> {
    let time = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(headers.get(name)?);
    Some(time.ok()?.as_second())
}

fn connection_failure(server: &str, error: &(dyn std::error::Error + 'static)) -> Failure {
    let text = format!("{server}: {}", root_cause(error));
    if causes(error).any(is_tls_error) {
        Failure::Tls(text)
    } else {
        Failure::Network(text)
    }
}

/// `io::Error::source` skips the error that it wraps.
fn is_tls_error(error: &(dyn std::error::Error + 'static)) -> bool {
    let wrapped = error.downcast_ref().and_then(io::Error::get_ref);
    error.is::<rustls::Error>() || wrapped.is_some_and(|inner| is_tls_error(inner))
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let response = self.send(request).await;
        response.map_err(|failure| HttpError::new(HttpErrorKind::Unknown, failure))
    }
}
