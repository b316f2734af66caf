//! Answers HAProxy agent checks: the client sends the line `SITE/PROVIDER` and receives a weight such as `75%`.
//!
//! Replies never change a server's state, which would override health checks or an operator's maintenance mode, and
//! would outlast the daemon.

use std::sync::{Arc, Once};
use std::time::Duration;

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::timeout;

use super::accept::accept_loop;
use crate::signals::ranking::Placement;
use crate::signals::weights::neutral_weight;
use crate::site::metrics::{Counter, Metrics};
use crate::site::routing::Weights;

const MAX_CONNECTIONS: usize = 256;
const MAX_REQUEST_BYTES: u64 = 512;
const TIMEOUT: Duration = Duration::from_secs(2);

/// Runs until the task is aborted.
pub async fn run(socket: TcpListener, weights: watch::Receiver<Weights>, metrics: Arc<Metrics>) {
    accept_loop(socket, MAX_CONNECTIONS, |stream| {
        answer(stream, weights.clone(), Arc::clone(&metrics))
    })
    .await;
}

async fn answer(mut stream: TcpStream, weights: watch::Receiver<Weights>, metrics: Arc<Metrics>) {
    let Ok(Some(placement)) = timeout(TIMEOUT, read_request(&mut stream)).await else {
        static WARNING: Once = Once::new();
        WARNING.call_once(|| {
            tracing::warn!("invalid agent check: expected SITE/PROVIDER and a newline")
        });
        metrics.count(Counter::AgentChecks, ["invalid"]);
        return;
    };
    let weight = weights.borrow().get(&placement).copied();
    metrics.count(
        Counter::AgentChecks,
        [weight.map_or("unknown", |_| "success")],
    );
    let weight = weight.unwrap_or_else(|| neutral_weight(weights.borrow().values().copied()));
    let reply = format!("{weight}%\n");
    let _ = timeout(TIMEOUT, stream.write_all(reply.as_bytes())).await;
}

async fn read_request(stream: &mut TcpStream) -> Option<Placement> {
    let mut line = String::new();
    let mut reader = BufReader::new(stream.take(MAX_REQUEST_BYTES));
    reader.read_line(&mut line).await.ok()?;
    let (site, provider) = line.strip_suffix('\n')?.trim().split_once('/')?;
    Some((site.parse().ok()?, provider.parse().ok()?))
}
