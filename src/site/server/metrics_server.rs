//! Serves the daemon's own metrics and its readiness over plain HTTP on loopback.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use hyper::service::service_fn;
use hyper::{Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::accept::accept_loop;
use super::handler::text;
use crate::site::admission::Admission;
use crate::site::shared::Shared;
use crate::types::sync::MutexExt as _;

const MAX_CONNECTIONS: usize = 64;

/// Maximum lifetime of a connection.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);

pub struct MetricsServer {
    pub shared: Arc<Shared>,
    pub admission: Admission,
}

impl MetricsServer {
    /// Runs until the task is aborted.
    pub async fn run(self, socket: TcpListener) {
        let metrics_server = Arc::new(self);
        accept_loop(socket, MAX_CONNECTIONS, |stream| {
            let metrics_server = Arc::clone(&metrics_server);
            async move {
                let service = service_fn(|request: Request<hyper::body::Incoming>| {
                    let reply = match request.uri().path() {
                        "/metrics" => text(StatusCode::OK, &metrics_server.text()),
                        "/ready" => match &*metrics_server.shared.unready.locked() {
                            None => text(StatusCode::OK, "ready\n"),
                            Some(why) => text(StatusCode::SERVICE_UNAVAILABLE, &format!("{why}\n")),
                        },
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
            }
        })
        .await;
    }

    fn text(&self) -> String {
        let peers = self.shared.members.alive().len();
        self.shared.metrics.text(self.admission.held(), peers)
    }
}
