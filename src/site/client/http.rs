//! A minimal HTTP client: one request per connection, with a size limit on the response.

use http_body_util::{BodyExt as _, Empty};
use hyper::body::{Body as _, Bytes};
use hyper::header::{ACCEPT, CONNECTION, DATE, HOST, USER_AGENT};
use hyper::http::{request, response};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;

/// The `Accept` header for the Prometheus text format.
pub const TEXT_FORMAT: &str = "text/plain;version=0.0.4";

/// Maximum size of the response headers.
const MAX_HEADER_BYTES: usize = 64 * 1024;

/// A complete HTTP response.
#[derive(Debug)]
pub struct HttpResponse {
    pub status: StatusCode,
    /// The `Date` header, if there is exactly one.
    pub date: Option<String>,
    pub body: Vec<u8>,
}

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    #[error("response is larger than {0} bytes")]
    TooLarge(usize),
    #[error("failed to build the request: {0}")]
    Request(#[from] hyper::http::Error),
    #[error("{0}")]
    Transport(#[from] hyper::Error),
}

/// Sends a GET request for `path` using [`exchange`].
pub async fn get<S>(
    stream: S,
    authority: &str,
    path: &str,
    max_bytes: usize,
) -> Result<HttpResponse, FetchError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let request = request_builder(Method::GET, authority, path)
        .header(ACCEPT, TEXT_FORMAT)
        .body(Empty::new())?;
    let (head, body) = exchange(stream, request, max_bytes).await?;
    let mut dates = head.headers.get_all(DATE).iter();
    let date = match (dates.next(), dates.next()) {
        (Some(date), None) => date.to_str().ok().map(str::to_owned),
        _ => None,
    };
    Ok(HttpResponse {
        status: head.status,
        date,
        body,
    })
}

/// Starts a request with `Connection: close`.
pub fn request_builder(method: Method, authority: &str, path: &str) -> request::Builder {
    Request::builder()
        .method(method)
        .uri(path)
        .header(HOST, authority)
        .header(CONNECTION, "close")
        .header(USER_AGENT, concat!("grid/", env!("CARGO_PKG_VERSION")))
}

/// Sends a request without a body and reads a response body of at most `max_bytes`. The caller must apply a timeout.
/// Dropping the future closes the connection.
pub async fn exchange<S>(
    stream: S,
    request: Request<Empty<Bytes>>,
    max_bytes: usize,
) -> Result<(response::Parts, Vec<u8>), FetchError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (mut sender, connection) = hyper::client::conn::http1::Builder::new()
        .max_buf_size(MAX_HEADER_BYTES)
        .handshake(TokioIo::new(stream))
        .await?;
    let mut driver = JoinSet::new();
    driver.spawn(connection);
    let response = sender.send_request(request).await?;
    let (head, mut body) = response.into_parts();
    let length = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
    if length > max_bytes {
        return Err(FetchError::TooLarge(max_bytes));
    }
    let mut bytes = Vec::with_capacity(length);
    while let Some(frame) = body.frame().await {
        if let Some(data) = frame?.data_ref() {
            if bytes.len().saturating_add(data.len()) > max_bytes {
                return Err(FetchError::TooLarge(max_bytes));
            }
            bytes.extend_from_slice(data);
        }
    }
    Ok((head, bytes))
}
