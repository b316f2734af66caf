//! A client that reloads its kubeconfig and credentials when they expire or a request fails. Every clone of the
//! client recovers with it, including those of watches and of the evidence writer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use ::kube::client::Body;
use ::kube::core::Status;
use ::kube::{Client, Error};
use bytes::Bytes;
use futures_util::FutureExt as _;
use http_body_util::BodyExt as _;
use hyper::{Request, Response, StatusCode};
use jiff::{SignedDuration, Timestamp};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

use super::client::describe;
use super::nesting::DepthFilter;
use super::{credentials, kubeconfig};

/// The minimum time between two reloads, each of which may run a plugin.
const RELOAD_INTERVAL: Duration = Duration::from_secs(2);
const EXPIRY_MARGIN: SignedDuration = SignedDuration::from_secs(10);

/// A client with fixed credentials.
#[derive(Clone)]
pub(super) struct Connection {
    pub(super) client: Client,
    /// The host and port of the API server.
    pub(super) server: String,
    /// `None` for a pod's service account.
    pub(super) context: Option<String>,
    expiry: Option<Timestamp>,
}

impl Connection {
    /// Returns a connection whose client renews itself.
    pub(super) async fn open(context: Option<String>) -> Result<Self, String> {
        let first = spawn_blocking(move || Self::load(context.as_deref()))
            .await
            .map_err(|error| error.to_string())??;
        let shared = Shared {
            state: Arc::new(Mutex::new(State {
                connection: first.clone(),
                loaded_at: Instant::now(),
                reload_error: None,
            })),
            has_failed: Arc::default(),
        };
        let service = tower::service_fn(move |request: Request<Body>| {
            let shared = shared.clone();
            async move {
                let mut filter = DepthFilter::default();
                let response = shared.send(request).await?;
                Ok::<_, Error>(response.map(|body| {
                    body.map_frame(move |frame| {
                        frame.map_data(|data: Bytes| Bytes::from(filter.filter(&data)))
                    })
                    .boxed_unsync()
                }))
            }
            .boxed()
        });
        let client = Client::new(service, first.client.default_namespace());
        Ok(Self { client, ..first })
    }

    fn load(context: Option<&str>) -> Result<Self, String> {
        let (mut config, context) = kubeconfig::load(context)?;
        let expiry = credentials::resolve(&mut config.auth_info)?;
        // Callers have their own deadlines and count their own attempts.
        config.default_retry = false;
        let authority = config.cluster_url.authority().map_or("", |a| a.as_str());
        let server = authority.rsplit('@').next().unwrap_or_default().to_owned();
        Ok(Self {
            client: Client::try_from(config).map_err(|error| describe(&error))?,
            server,
            context,
            expiry,
        })
    }

    fn is_expiring(&self) -> bool {
        self.expiry
            .is_some_and(|expiry| Timestamp::now().duration_until(expiry) < EXPIRY_MARGIN)
    }
}

struct State {
    connection: Connection,
    loaded_at: Instant,
    reload_error: Option<String>,
}

impl State {
    /// Stays with the same context, even if another one has become current, and keeps the client after an error.
    fn reload(&mut self) {
        let loaded = Connection::load(self.connection.context.as_deref());
        self.reload_error = loaded.map(|loaded| self.connection = loaded).err();
        self.loaded_at = Instant::now();
    }
}

#[derive(Clone)]
struct Shared {
    state: Arc<Mutex<State>>,
    /// Whether a request has failed since the last reload.
    has_failed: Arc<AtomicBool>,
}

impl Shared {
    async fn send(&self, request: Request<Body>) -> Result<Response<Body>, Error> {
        let (client, reload_error) = self.current().await?;
        let mut outcome = Outcome {
            has_failed: &self.has_failed,
            is_failure: true,
        };
        let response = client.send(request).await?;
        let status = response.status();
        outcome.is_failure = matches!(status.as_u16(), 401 | 403 | 500..);
        match reload_error.filter(|_| status == StatusCode::UNAUTHORIZED) {
            Some(cause) => {
                let message = format!("failed to renew the credentials: {cause}");
                let status = Status::failure(&message, "Unauthorized").with_code(401);
                Err(Error::Api(status.boxed()))
            }
            None => Ok(response),
        }
    }

    async fn current(&self) -> Result<(Client, Option<String>), Error> {
        let mut state = Arc::clone(&self.state).lock_owned().await;
        if state.loaded_at.elapsed() >= RELOAD_INTERVAL
            && (self.has_failed.swap(false, Ordering::Relaxed) || state.connection.is_expiring())
        {
            // The task holds the lock, so a slow plugin finishes even if this request times out.
            let reload = spawn_blocking(move || {
                state.reload();
                state
            });
            state = reload
                .await
                .map_err(|error| Error::Service(Box::new(error)))?;
        }
        Ok((state.connection.client.clone(), state.reload_error.clone()))
    }
}

/// Records a failure when it is dropped, which includes a request that its caller's timeout cancels.
struct Outcome<'a> {
    has_failed: &'a AtomicBool,
    is_failure: bool,
}

impl Drop for Outcome<'_> {
    fn drop(&mut self) {
        self.has_failed.fetch_or(self.is_failure, Ordering::Relaxed);
    }
}
