//! Answers HAProxy agent checks: the client sends the line `SITE/PROVIDER` and receives a weight such as `75%`.
//!
//! With the second line `service`, the weight is relative to that service alone. A daemon up to 0.1.6 ignores that line,
//! so a new route also works with an old `binary`.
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
use crate::signals::weights::{WeightTable, neutral_weight};
use crate::site::metrics::{Counter, Metrics};
use crate::site::routing::Weights;

const MAX_CONNECTIONS: usize = 256;
const MAX_REQUEST_BYTES: u64 = 512;
const TIMEOUT: Duration = Duration::from_secs(2);

struct Request {
    placement: Placement,
    is_within_service: bool,
}

/// Runs until the task is aborted.
pub async fn run(socket: TcpListener, weights: watch::Receiver<Weights>, metrics: Arc<Metrics>) {
    accept_loop(socket, MAX_CONNECTIONS, |stream| {
        answer(stream, weights.clone(), Arc::clone(&metrics))
    })
    .await;
}

async fn answer(mut stream: TcpStream, weights: watch::Receiver<Weights>, metrics: Arc<Metrics>) {
    let Ok(Some(request)) = timeout(TIMEOUT, read_request(&mut stream)).await else {
        static WARNING: Once = Once::new();
        WARNING.call_once(|| {
            tracing::warn!("invalid agent check: expected SITE/PROVIDER and a newline")
        });
        metrics.count(Counter::AgentChecks, ["invalid"]);
        return;
    };
    let weight = look_up(&weights.borrow(), &request, &metrics);
    let reply = format!("{weight}%\n");
    let _ = timeout(TIMEOUT, stream.write_all(reply.as_bytes())).await;
}

fn look_up(weights: &Weights, request: &Request, metrics: &Metrics) -> u8 {
    let (_, service) = &request.placement;
    let empty = WeightTable::new();
    let table = if request.is_within_service {
        weights.by_service.get(service).unwrap_or(&empty)
    } else {
        &weights.overall
    };
    let weight = table.get(&request.placement).copied();
    metrics.count(
        Counter::AgentChecks,
        [weight.map_or("unknown", |_| "success")],
    );
    weight.unwrap_or_else(|| neutral_weight(table.values().copied()))
}

async fn read_request(stream: &mut TcpStream) -> Option<Request> {
    let mut line = String::new();
    let mut reader = BufReader::new(stream.take(MAX_REQUEST_BYTES));
    reader.read_line(&mut line).await.ok()?;
    let (site, provider) = line.strip_suffix('\n')?.trim().split_once('/')?;
    Some(Request {
        placement: (site.parse().ok()?, provider.parse().ok()?),
        // HAProxy sends both lines at once. Waiting for a second one would stall the requests that have none.
        is_within_service: reader.buffer() == b"service\n",
    })
}
