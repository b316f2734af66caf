//! Fetches a member's `/metrics`, which etcd serves on its client port to any user.

use std::future::poll_fn;

use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::body::{Body, Bytes};
use hyper::header::HOST;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tonic::client::GrpcService;
use tonic::transport::Channel;

const PATH: &str = "/metrics";
const MAX_BYTES: usize = 8 * 1024 * 1024;

/// With TLS, etcd tells gRPC from other requests by their content type, so the gRPC connection serves both.
pub(super) async fn fetch_over_tls(mut channel: Channel) -> Option<String> {
    let request = Request::get(PATH).body(tonic::body::Body::empty()).ok()?;
    poll_fn(|context| GrpcService::<tonic::body::Body>::poll_ready(&mut channel, context))
        .await
        .ok()?;
    let response = GrpcService::call(&mut channel, request).await.ok()?;
    text(response).await
}

/// Without TLS, etcd takes every HTTP/2 connection for gRPC.
pub(super) async fn fetch_plain(address: &str) -> Option<String> {
    let stream = TokioIo::new(TcpStream::connect(address).await.ok()?);
    let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await.ok()?;
    let mut driver = JoinSet::new();
    driver.spawn(connection);
    let request = Request::get(PATH).header(HOST, address);
    let request = request.body(Empty::<Bytes>::new()).ok()?;
    let response = sender.send_request(request).await.ok()?;
    text(response).await
}

async fn text<B, E>(response: Response<B>) -> Option<String>
where
    B: Body<Data = Bytes, Error = E>,
    E: std::error::Error + Send + Sync + 'static,
{
    if !response.status().is_success() {
        return None;
    }
    let body = Limited::new(response.into_body(), MAX_BYTES);
    let bytes = body.collect().await.ok()?.to_bytes();
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// The value of a gauge without labels. etcd prints large integers with an exponent.
pub(super) fn gauge(metrics: &str, name: &str) -> Option<i64> {
    let mut lines = metrics.lines();
    let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
    let value: f64 = value.trim().parse().ok()?;
    format!("{value:.0}").parse().ok()
}
