//! Handlers for `GET` and `HEAD /v1/site/signals` and `POST /v1/site/signals/ingest`.
//!
//! A caller is identified only by its certificate. The certificate is verified again after each configuration reload,
//! so revoking trust also affects open connections.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use http_body_util::{BodyExt as _, Full};
use hyper::body::{Body as _, Bytes, Incoming};
use hyper::header::{AGE, ALLOW, CONNECTION, CONTENT_TYPE, DATE, HOST, HeaderName, HeaderValue};
use hyper::{Method, Request, Response, StatusCode, Version};
use rustls::pki_types::{CertificateDer, UnixTime};

use super::report_writer::ReportQueue;
use crate::evidence::headers::{self, Header};
use crate::evidence::{Answer, Event, Protocol, Report, ReportError, Submission, Verdict};
use crate::signals::query::Query;
use crate::signals::response;
use crate::site::cache::{Page, PageOptions};
use crate::site::clock::now;
use crate::site::metrics::{Counter, Metrics};
use crate::site::outcomes::Outcomes;
use crate::site::shared::Shared;
use crate::site::tls::credentials::Credentials;
use crate::site::tls::trust::{Caller, CertRejection, TrustStore};
use crate::site::{INGEST_PATH, SIGNALS_PATH};
use crate::types::sync::MutexExt as _;

pub type Reply = Response<Full<Bytes>>;

/// The authenticated caller of one connection.
#[derive(Debug)]
pub struct Session {
    credentials: Arc<Credentials>,
    leaf: CertificateDer<'static>,
    pub caller: Caller,
    /// The trust store against which the certificate was last verified.
    verified_with: Mutex<Arc<TrustStore>>,
}

impl Session {
    /// Identifies the caller by its certificate. Fails if the certificate is untrusted.
    pub fn begin(
        credentials: &Arc<Credentials>,
        leaf: CertificateDer<'static>,
    ) -> Result<Self, CertRejection> {
        let trust_store = credentials.trust_store();
        let caller = trust_store.caller(&leaf, UnixTime::now())?;
        Ok(Self {
            credentials: Arc::clone(credentials),
            leaf,
            caller,
            verified_with: Mutex::new(trust_store),
        })
    }

    /// Whether the certificate still identifies the same caller.
    fn is_trusted(&self) -> bool {
        let trust_store = self.credentials.trust_store();
        let mut verified_with = self.verified_with.locked();
        if Arc::ptr_eq(&trust_store, &verified_with) {
            return true;
        }
        let is_trusted =
            trust_store.caller(&self.leaf, UnixTime::now()).as_ref() == Ok(&self.caller);
        if is_trusted {
            *verified_with = trust_store;
        }
        is_trusted
    }
}

/// The conventional code for a request whose client closed the connection before the response.
const ABANDONED: u16 = 499;

/// Counts a report when dropped, because hyper cancels the handler of a closed connection.
struct ReportCounter<'a> {
    metrics: &'a Metrics,
    code: u16,
}

impl ReportCounter<'_> {
    fn record(&mut self, reply: &Reply) {
        self.code = reply.status().as_u16();
    }
}

impl Drop for ReportCounter<'_> {
    fn drop(&mut self) {
        self.metrics
            .count(Counter::Reports, [&self.code.to_string()]);
    }
}

/// State shared by the request handlers.
pub struct Handler {
    pub shared: Arc<Shared>,
    /// Maximum size of a response to a peer.
    pub to_peer: usize,
    /// Whether the last unfiltered responses were truncated.
    pub last: Outcomes,
    pub ingest: ReportQueue,
    /// Timeout for reading and persisting a report.
    pub budget: Duration,
}

impl Handler {
    /// Handles a request. Fails, which closes the connection, if the caller is no longer trusted.
    pub async fn handle(
        &self,
        session: &Session,
        request: Request<Incoming>,
    ) -> Result<Reply, CertRejection> {
        if !session.is_trusted() {
            return Err(CertRejection::Unpinned);
        }
        let caller = &session.caller;
        let reply = match (request.method(), request.uri().path()) {
            _ if !has_valid_host(&request) => text(
                StatusCode::BAD_REQUEST,
                "exactly one Host header is required\n",
            ),
            // hyper omits the body for HEAD.
            (&Method::GET | &Method::HEAD, SIGNALS_PATH) => {
                self.signals(caller, request.uri().query())
            }
            (&Method::POST, INGEST_PATH) => {
                let mut counter = ReportCounter {
                    metrics: &self.shared.metrics,
                    code: ABANDONED,
                };
                let reply = self.ingest(caller, request).await;
                counter.record(&reply);
                reply
            }
            (_, SIGNALS_PATH) => not_allowed("GET, HEAD"),
            (_, INGEST_PATH) => not_allowed("POST"),
            _ => text(StatusCode::NOT_FOUND, "not found\n"),
        };
        self.shared.metrics.request(reply.status().as_u16());
        Ok(reply)
    }

    fn signals(&self, caller: &Caller, query: Option<&str>) -> Reply {
        let query = match query.map(Query::parse).transpose() {
            Ok(query) => query,
            Err(error) => return text(StatusCode::BAD_REQUEST, &format!("{error}\n")),
        };
        let loaded = self.shared.config();
        let options = PageOptions {
            accepted: &loaded.accepted,
            to_peer: self.to_peer,
        };
        let restrictions = &loaded.providers.file.restrictions;
        let page =
            self.shared
                .cache
                .permitted_page(caller, restrictions, query.as_ref(), options, now());
        if page.left_out > 0 {
            self.shared.metrics.add(Counter::LeftOut, [], page.left_out);
        }
        if query.is_none() {
            self.log_truncation(caller, &page);
        }
        let mut reply = Response::new(Full::new(page.body));
        let headers = reply.headers_mut();
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static(response::CONTENT_TYPE),
        );
        if let Some(age) = page.age {
            headers.insert(AGE, age.into());
        }
        if let Ok(date) = HeaderValue::try_from(page.date) {
            headers.insert(DATE, date);
        }
        reply
    }

    /// Warns once when unfiltered responses start being truncated.
    fn log_truncation(&self, caller: &Caller, page: &Page) {
        let to = match caller {
            Caller::Local => "gateways",
            Caller::Peer(_) => "peers",
        };
        let outcome = if page.left_out > 0 { "cut" } else { "success" };
        if self.last.record_change(to, outcome) && page.left_out > 0 {
            tracing::warn!(
                to,
                left_out = page.left_out,
                bytes = page.body.len(),
                "signals response truncated: too many samples; metrics that peers accept are sent first"
            );
        }
    }

    async fn ingest(&self, caller: &Caller, request: Request<Incoming>) -> Reply {
        let until = Instant::now() + self.budget;
        if *caller != Caller::Local {
            self.shared.metrics.feedback(Event::Unauthorized);
            return text(
                StatusCode::FORBIDDEN,
                "only the site's own gateways may send reports\n",
            );
        }
        let (head, mut body) = request.into_parts();
        let read = tokio::time::timeout_at(until.into(), is_empty(&mut body)).await;
        match read {
            Err(_) => {
                return closing(
                    StatusCode::SERVICE_UNAVAILABLE,
                    "timed out reading the request\n",
                );
            }
            Ok(Err(error)) => return body_error(&error),
            Ok(Ok(false)) => {
                let why = format!("{}\n", ReportError::Body);
                return closing(StatusCode::PAYLOAD_TOO_LARGE, &why);
            }
            Ok(Ok(true)) => {}
        }
        let lines = head.headers.iter();
        let lines: Vec<_> = lines
            .map(|(name, value)| (name.as_str(), value.as_bytes()))
            .collect();
        let Submission {
            report: sent,
            protocol,
        } = match Submission::parse(&lines) {
            Ok(submission) => submission,
            Err(error) => {
                let status = StatusCode::from_u16(error.status());
                return text(
                    status.unwrap_or(StatusCode::BAD_REQUEST),
                    &format!("{error}\n"),
                );
            }
        };
        let Some(report) = self.ingest.storable(&sent) else {
            return text(
                StatusCode::BAD_REQUEST,
                "this site stores sequences from 1 and numbers below 2^63-1 only\n",
            );
        };
        let answer = self
            .ingest
            .submit(Submission { report, protocol }, until)
            .await;
        ingest_reply(answer, protocol, &sent)
    }
}

/// The response to an unreadable body, by the `io::ErrorKind` from hyper's chunk decoder.
///
/// Sending both `Content-Length` and `Transfer-Encoding` is not an error here. To prevent request smuggling, hyper
/// drops the former and closes the connection after responding (RFC 9112, section 6.1).
fn body_error(error: &hyper::Error) -> Reply {
    let cause = std::error::Error::source(error).and_then(|cause| cause.downcast_ref());
    match cause.map(io::Error::kind) {
        Some(io::ErrorKind::InvalidInput) => closing(
            StatusCode::BAD_REQUEST,
            "invalid chunked encoding in the request body\n",
        ),
        Some(io::ErrorKind::InvalidData) => closing(
            StatusCode::PAYLOAD_TOO_LARGE,
            "chunk sizes, extensions or trailers are too large\n",
        ),
        _ => closing(StatusCode::SERVICE_UNAVAILABLE, "incomplete request body\n"),
    }
}

async fn is_empty(body: &mut Incoming) -> Result<bool, hyper::Error> {
    if body.size_hint().lower() > 0 {
        return Ok(false);
    }
    while let Some(frame) = body.frame().await {
        if frame?.data_ref().is_some_and(|data| !data.is_empty()) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether the request has exactly one `Host` header (RFC 9112, section 3.2). HTTP/1.0 may omit it.
fn has_valid_host<B>(request: &Request<B>) -> bool {
    let hosts = request.headers().get_all(HOST).iter().count();
    hosts == 1 || (hosts == 0 && request.version() < Version::HTTP_11)
}

fn ingest_reply(answer: Answer, protocol: Protocol, report: &Report) -> Reply {
    let status =
        StatusCode::from_u16(protocol.status(answer)).unwrap_or(StatusCode::SERVICE_UNAVAILABLE);
    let mut reply = match answer {
        Answer::Known(Verdict::Accepted { .. } | Verdict::Identical) => {
            Response::new(Full::default())
        }
        Answer::Known(Verdict::Conflict { .. }) => text(
            status,
            "report conflicts with the stored report for its epoch\n",
        ),
        Answer::Known(Verdict::Overflow) if protocol == Protocol::Standard => text(
            status,
            "reporter limit reached, and no stored reporter is clean\n",
        ),
        Answer::Known(Verdict::Overflow) => text(
            status,
            "reporter limit reached, and no stored reporter is both stale and clean\n",
        ),
        Answer::Unknown => {
            return text(
                StatusCode::SERVICE_UNAVAILABLE,
                "report may not have been persisted: retry the same report\n",
            );
        }
    };
    *reply.status_mut() = status;
    if status == StatusCode::NO_CONTENT {
        for (header, value) in headers::write(report) {
            if matches!(header, Header::Epoch | Header::Sequence)
                && let Ok(value) = HeaderValue::try_from(value)
            {
                let name = HeaderName::from_static(header.name());
                reply.headers_mut().insert(name, value);
            }
        }
    }
    reply
}

/// A text response that closes the connection.
pub fn closing(status: StatusCode, body: &str) -> Reply {
    let mut reply = text(status, body);
    reply
        .headers_mut()
        .insert(CONNECTION, HeaderValue::from_static("close"));
    reply
}

fn not_allowed(method: &'static str) -> Reply {
    let mut reply = text(StatusCode::METHOD_NOT_ALLOWED, "method not allowed\n");
    reply
        .headers_mut()
        .insert(ALLOW, HeaderValue::from_static(method));
    reply
}

/// Builds a plain-text response.
pub fn text(status: StatusCode, body: &str) -> Reply {
    let mut reply = Response::new(Full::new(Bytes::copy_from_slice(body.as_bytes())));
    *reply.status_mut() = status;
    reply.headers_mut().insert(
        CONTENT_TYPE,
        HeaderValue::from_static("text/plain; charset=utf-8"),
    );
    reply
}
