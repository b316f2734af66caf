//! A blocking etcd client with deadlines and failover. It retries every request, so requests must be idempotent.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, OnceLock};
use std::time::Duration;
use std::{fmt, io};

use futures_util::future::try_join_all;
use hyper::http::uri::PathAndQuery;
use tokio::runtime::Runtime;
use tokio::time::{Instant, sleep, timeout};
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;

use super::layout::Layout;
use super::metrics;
use super::proto::{Authenticate, Call};
use super::settings::Settings;
use crate::store::error::root_cause;
use crate::store::journal::clean;
use crate::store::{BackendError, StoreError};
use crate::types::EtcdUrl;
use crate::types::runtime;
use crate::types::sync::MutexExt as _;

pub(super) const MAX_RESPONSE_BYTES: usize = 16 * 1024 * 1024;
/// The time that a member gets before the next is tried. It doubles with each pass over the members.
const FIRST_ATTEMPT: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Pings detect a member that stops during a slow request. etcd disconnects clients that ping more often than every 5 s.
const PING_INTERVAL: Duration = Duration::from_secs(10);
const METRICS_TIMEOUT: Duration = Duration::from_secs(5);

/// Separate from any runtime of the caller, so that leases are renewed while the caller blocks.
static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| runtime::background("etcd"));

/// The result of a request to one member.
pub(super) enum MemberReply {
    Done,
    Learner,
    /// The member's address and the cause.
    Failed(String),
}

struct Member {
    address: String,
    channel: Channel,
    token: Mutex<Option<AsciiMetadataValue>>,
}

/// The connections to one cluster, for one store.
pub(crate) struct Client {
    /// The URL, in the form that errors take.
    pub(in crate::store) path: PathBuf,
    pub(super) layout: Layout,
    pub(super) settings: Settings,
    pub(super) runtime: &'static Runtime,
    members: Vec<Member>,
    preferred: AtomicUsize,
    has_connected: AtomicBool,
    /// Fails all later requests, so that a command waits for the deadline only once.
    outage: OnceLock<BackendError>,
}

// All mutable state consists of single values that are replaced whole.
impl std::panic::RefUnwindSafe for Client {}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Client({})", self.path.display())
    }
}

impl Client {
    /// Reads the settings from the environment. The first request connects.
    pub(in crate::store) fn new(url: &EtcdUrl) -> Result<Arc<Self>, StoreError> {
        let path = PathBuf::from(url.to_string());
        let invalid = |why: String| BackendError::Other(why).at(&path);
        let settings = Settings::from_env(url).map_err(invalid)?;
        let runtime = RUNTIME
            .as_ref()
            .map_err(|error| invalid(format!("failed to start a thread: {error}")))?;
        let _entered = runtime.enter();
        let mut members = Vec::new();
        for address in &url.endpoints {
            let endpoint = match &settings.tls {
                Some(tls) => {
                    Endpoint::from_shared(format!("https://{address}")).and_then(|endpoint| {
                        endpoint.tls_config(tls.clone().domain_name(&address.host))
                    })
                }
                None => Endpoint::from_shared(format!("http://{address}")),
            };
            let endpoint = endpoint.map_err(|error| {
                invalid(format!("invalid TLS settings: {}", root_cause(&error)))
            })?;
            members.push(Member {
                address: address.to_string(),
                channel: endpoint
                    .connect_timeout(settings.timeout)
                    .http2_keep_alive_interval(PING_INTERVAL)
                    .keep_alive_timeout(settings.timeout)
                    .connect_lazy(),
                token: Mutex::default(),
            });
        }
        Ok(Arc::new(Self {
            path,
            layout: Layout::new(&url.prefix),
            settings,
            runtime,
            members,
            preferred: AtomicUsize::new(0),
            has_connected: AtomicBool::new(false),
            outage: OnceLock::new(),
        }))
    }

    pub(super) fn call<R: Call>(self: &Arc<Self>, request: R) -> Result<R::Response, StoreError> {
        let client = Arc::clone(self);
        self.wait(async move { client.send(request, FIRST_ATTEMPT).await })
    }

    /// Sends the requests concurrently.
    pub(super) fn call_all<R: Call>(
        self: &Arc<Self>,
        requests: Vec<R>,
    ) -> Result<Vec<R::Response>, StoreError> {
        let client = Arc::clone(self);
        self.wait(async move {
            try_join_all(
                requests
                    .into_iter()
                    .map(|request| client.send(request, FIRST_ATTEMPT)),
            )
            .await
        })
    }

    pub(super) fn member_count(&self) -> usize {
        self.members.len()
    }

    /// The member that answered last.
    pub(super) fn preferred_member(&self) -> usize {
        self.preferred.load(Ordering::Relaxed)
    }

    /// Sends a request to one member, which may take `limit`. Only a rejection is an error.
    pub(super) fn call_member<R: Call>(
        self: &Arc<Self>,
        index: usize,
        request: R,
        limit: Duration,
    ) -> Result<MemberReply, StoreError> {
        let client = Arc::clone(self);
        self.wait(async move {
            let Some(member) = client.members.get(index) else {
                return Ok(MemberReply::Done);
            };
            let mut result = client.attempt(member, request.clone(), limit).await.err();
            if result.as_ref().is_some_and(is_expired_token) {
                result = client.attempt(member, request, limit).await.err();
            }
            match result {
                None => Ok(MemberReply::Done),
                Some(status) if is_from_learner(&status) => Ok(MemberReply::Learner),
                Some(status) => match rejection(&status) {
                    Some(error) => Err(error),
                    None => Ok(MemberReply::Failed(format!(
                        "{}: {}",
                        member.address,
                        describe(&status)
                    ))),
                },
            }
        })
    }

    /// The metrics of the member that answered last, unless it serves them on another port.
    pub(super) fn metrics(self: &Arc<Self>) -> Option<String> {
        let member = self.members.get(self.preferred_member())?;
        let (address, channel) = (member.address.clone(), member.channel.clone());
        let uses_tls = self.settings.tls.is_some();
        let fetch = async move {
            if uses_tls {
                metrics::fetch_over_tls(channel).await
            } else {
                metrics::fetch_plain(&address).await
            }
        };
        let fetched = self.wait(async move { Ok(timeout(METRICS_TIMEOUT, fetch).await.ok()) });
        fetched.ok()??
    }

    /// Unlike `block_on`, this also works on a thread of another runtime.
    fn wait<T: Send + 'static>(
        &self,
        future: impl Future<Output = Result<T, BackendError>> + Send + 'static,
    ) -> Result<T, StoreError> {
        if let Some(outage) = self.outage.get() {
            return Err(outage.clone().at(&self.path));
        }
        let result = runtime::wait(self.runtime, future)
            .unwrap_or_else(|| Err(BackendError::Other("the etcd client stopped".to_owned())));
        if let Err(error @ (BackendError::Unreachable(_) | BackendError::NoQuorum(_))) = &result {
            let _ = self.outage.set(error.clone());
        }
        result.map_err(|error| error.at(&self.path))
    }

    /// Tries the members in turn until one answers or the deadline passes. Each gets at most `limit` at first.
    pub(super) async fn send<R: Call>(
        &self,
        request: R,
        limit: Duration,
    ) -> Result<R::Response, BackendError> {
        let count = u32::try_from(self.members.len()).unwrap_or(1);
        let deadline = Instant::now() + self.settings.timeout;
        let mut limit = limit.min(FIRST_ATTEMPT).min(self.settings.timeout / count);
        let mut failures = BTreeMap::new();
        loop {
            let mut may_recover = self.has_connected.load(Ordering::Relaxed);
            let first = self.preferred.load(Ordering::Relaxed);
            for (index, member) in self
                .members
                .iter()
                .enumerate()
                .cycle()
                .skip(first)
                .take(self.members.len())
            {
                let left = deadline.saturating_duration_since(Instant::now());
                let status = match self
                    .attempt(member, request.clone(), limit.min(left.max(RETRY_DELAY)))
                    .await
                {
                    Ok(response) => {
                        self.preferred.store(index, Ordering::Relaxed);
                        self.has_connected.store(true, Ordering::Relaxed);
                        return Ok(response);
                    }
                    Err(status) => status,
                };
                if let Some(error) = rejection(&status) {
                    return Err(error);
                }
                // A cluster that refuses every first connection is down or misconfigured, and waiting rarely helps.
                may_recover |= status.source().is_none() && !is_from_learner(&status);
                failures.insert(member.address.as_str(), describe(&status));
            }
            if !may_recover || Instant::now() + RETRY_DELAY >= deadline {
                return Err(self.outage_of(&failures));
            }
            sleep(RETRY_DELAY).await;
            limit = limit.saturating_mul(2).min(self.settings.timeout / 2);
        }
    }

    fn outage_of(&self, failures: &BTreeMap<&str, String>) -> BackendError {
        let causes: Vec<String> = failures
            .iter()
            .map(|(address, cause)| format!("{address}: {cause}"))
            .collect();
        let causes = causes.join("; ");
        // In TLS 1.3, a server rejects a client certificate after the handshake, and its alert can be lost in the reset.
        let is_closed = |text: &str| {
            ["closed", "reset", "pipe"]
                .iter()
                .any(|word| text.contains(word))
        };
        let is_first_tls =
            self.settings.tls.is_some() && !self.has_connected.load(Ordering::Relaxed);
        if causes.contains("no leader") {
            BackendError::NoQuorum(causes)
        } else if causes.contains("invalid peer certificate") {
            BackendError::ServerCertificate(causes)
        } else if is_first_tls
            && failures
                .values()
                .any(|cause| cause.contains("fatal alert") || is_closed(cause))
        {
            BackendError::TlsRejected(causes)
        } else {
            BackendError::Unreachable(causes)
        }
    }

    async fn attempt<R: Call>(
        &self,
        member: &Member,
        request: R,
        limit: Duration,
    ) -> Result<R::Response, Status> {
        let result = timeout(limit, async {
            unary(member, request, self.token(member).await?).await
        })
        .await;
        let result = result.unwrap_or_else(|_| Err(Status::deadline_exceeded("timed out")));
        if result.as_ref().is_err_and(is_expired_token) {
            *member.token.locked() = None;
        }
        result
    }

    async fn token(&self, member: &Member) -> Result<Option<AsciiMetadataValue>, Status> {
        let cached = member.token.locked().clone();
        let (None, Some((name, password))) = (&cached, &self.settings.login) else {
            return Ok(cached);
        };
        let request = Authenticate {
            name: name.clone(),
            password: password.expose().to_owned(),
        };
        let token = match unary(member, request, None).await {
            Err(status) if status.message().ends_with("authentication is not enabled") => {
                return Ok(None);
            }
            response => response?.token.parse().ok(),
        };
        member.token.locked().clone_from(&token);
        Ok(token)
    }
}

async fn unary<R: Call>(
    member: &Member,
    message: R,
    token: Option<AsciiMetadataValue>,
) -> Result<R::Response, Status> {
    let mut request = Request::new(message);
    // Makes a member without a leader fail at once instead of blocking.
    request
        .metadata_mut()
        .insert("hasleader", AsciiMetadataValue::from_static("true"));
    if let Some(token) = token {
        request.metadata_mut().insert("token", token);
    }
    let mut grpc = tonic::client::Grpc::new(member.channel.clone())
        .max_decoding_message_size(MAX_RESPONSE_BYTES);
    grpc.ready()
        .await
        .map_err(|error| Status::from_error(Box::new(error)))?;
    let codec = ProstCodec::<R, R::Response>::default();
    let response = grpc
        .unary(request, PathAndQuery::from_static(R::PATH), codec)
        .await?;
    Ok(response.into_inner())
}

fn is_expired_token(status: &Status) -> bool {
    let message = status.message();
    message.ends_with("invalid auth token")
        || message.ends_with("auth store is old")
        || message.ends_with("header is old")
}

/// A learner has no vote yet and serves almost no request. The status code depends on etcd's version.
fn is_from_learner(status: &Status) -> bool {
    status.message().ends_with("not supported for learner")
}

/// The error for a status that no retry can change. etcd's clients identify errors by their text, so that is stable.
fn rejection(status: &Status) -> Option<BackendError> {
    if status.source().is_some() || is_expired_token(status) {
        return None;
    }
    let message = describe(status);
    let says = |text| message.contains(text);
    Some(match status.code() {
        _ if says("database space exceeded") => BackendError::NoSpace,
        _ if says("has been compacted") => BackendError::Compacted,
        _ if says("lease not found") => BackendError::LockLost,
        _ if says("message length too large") => BackendError::ResponseTooLarge,
        _ if says("user name is empty") => {
            BackendError::Authentication("no user was given".to_owned())
        }
        _ if says("authentication failed") => {
            BackendError::Authentication("invalid user or password".to_owned())
        }
        _ if says("permission denied") => BackendError::PermissionDenied,
        _ if says("too many requests") || is_from_learner(status) => return None,
        Code::Unavailable
        | Code::DeadlineExceeded
        | Code::Cancelled
        | Code::Unknown
        | Code::Internal => return None,
        code => BackendError::Other(format!("etcd rejected a request ({code:?}): {message}")),
    })
}

fn describe(status: &Status) -> String {
    match status.source() {
        Some(source) => root_cause(source),
        None => clean(status.message().trim_start_matches("etcdserver: ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_learner_causes_failover_with_either_status_code() {
        for code in [Code::Unavailable, Code::FailedPrecondition] {
            let status = Status::new(code, "etcdserver: rpc not supported for learner");
            assert_eq!(rejection(&status), None);
        }
        let other = Status::failed_precondition("etcdserver: lease already exists");
        assert!(rejection(&other).is_some());
    }
}
