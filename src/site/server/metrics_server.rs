//! Serves the daemon's own metrics over plain HTTP on loopback.
//!
//! Any local user can open idle connections. At the limit the oldest connection is closed, which does not affect real
//! clients because they finish within milliseconds.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use hyper::service::service_fn;
use hyper::{Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpListener;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout;

use super::handler::text;
use crate::site::admission::Admission;
use crate::site::membership::Membership;
use crate::site::metrics::{Gauges, Metrics};

const MAX_CONNECTIONS: usize = 64;

/// Maximum lifetime of a connection.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay after a failed accept, such as when file descriptors run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

pub struct MetricsServer {
    pub metrics: Arc<Metrics>,
    pub admission: Admission,
    pub members: Arc<dyn Membership>,
}

impl MetricsServer {
    /// Runs until the task is aborted.
    pub async fn run(self, socket: TcpListener) {
        let metrics_server = Arc::new(self);
        let mut readers = JoinSet::new();
        let mut oldest_first = VecDeque::new();
        loop {
            let Ok((stream, _)) = socket.accept().await else {
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            };
            while readers.try_join_next().is_some() {}
            oldest_first.retain(|reader: &AbortHandle| !reader.is_finished());
            if oldest_first.len() >= MAX_CONNECTIONS
                && let Some(oldest) = oldest_first.pop_front()
            {
                oldest.abort();
            }
            let metrics_server = Arc::clone(&metrics_server);
            let reader = readers.spawn(async move {
                let service = service_fn(|request: Request<hyper::body::Incoming>| {
                    let reply = match request.uri().path() {
                        "/metrics" => text(StatusCode::OK, &metrics_server.text()),
                        _ => text(
                            StatusCode::NOT_FOUND,
                            "not found: metrics are at /metrics\n",
                        ),
                    };
                    async move { Ok::<_, Infallible>(reply) }
                });
                let mut http = hyper::server::conn::http1::Builder::new();
                http.timer(TokioTimer::new())
                    .header_read_timeout(CONNECTION_TIMEOUT);
                let serving = http
                    .keep_alive(false)
                    .serve_connection(TokioIo::new(stream), service);
                let _ = timeout(CONNECTION_TIMEOUT, serving).await;
            });
            oldest_first.push_back(reader);
        }
    }

    fn text(&self) -> String {
        self.metrics.text(Gauges {
            held: self.admission.held(),
            peers: self.members.alive().len(),
        })
    }
}
