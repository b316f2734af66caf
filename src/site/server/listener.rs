//! The mutual TLS listener, which runs only in poll mode.
//!
//! Clients are untrusted: a connection needs a slot before any of its data is read, must authenticate in the handshake,
//! and has a timeout at every stage.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustls::pki_types::CertificateDer;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::handler::{Handler, Session, closing};
use super::write_timeout::WriteTimeout;
use crate::site::admission::{Admission, LimitExceeded, STALL_AGE, Slot};
use crate::site::metrics::{Counter, Metrics};
use crate::site::tls::credentials::Credentials;
use crate::types::Settings;

/// Length of the kernel's accept queue.
const BACKLOG: u32 = 1024;

/// Maximum size of the request headers. hyper returns 431 for larger ones.
const MAX_HEADER_BYTES: usize = 16 * 1024;

const MAX_HEADERS: usize = 64;

/// Interval at which a full listener checks for stalled handshakes.
const STALL_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Delay after a failed accept, such as when file descriptors run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Time allowed for a connection to close gracefully.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(6);

/// Binds the listening socket. `::` is dual-stack, and falls back to `0.0.0.0` if IPv6 is unavailable.
pub fn bind(address: IpAddr, port: u16) -> io::Result<TcpListener> {
    let bound = open(address, port);
    let has_no_ipv6 = |error: &io::Error| {
        use io::ErrorKind::{AddrNotAvailable, Unsupported};
        matches!(error.kind(), AddrNotAvailable | Unsupported)
            || error.raw_os_error() == Some(rustix::io::Errno::AFNOSUPPORT.raw_os_error())
    };
    match bound {
        Err(error) if address.is_ipv6() && address.is_unspecified() && has_no_ipv6(&error) => {
            open(Ipv4Addr::UNSPECIFIED.into(), port)
        }
        bound => bound,
    }
}

fn open(address: IpAddr, port: u16) -> io::Result<TcpListener> {
    let socket = match address {
        IpAddr::V4(_) => TcpSocket::new_v4()?,
        IpAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if address.is_ipv6() && address.is_unspecified() {
        rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
    }
    socket.set_reuseaddr(true)?; // a restart does not wait for old connections
    socket.bind(SocketAddr::new(address, port))?;
    socket.listen(BACKLOG)
}

/// State shared by all connections.
pub struct Listener {
    pub credentials: Arc<Credentials>,
    pub admission: Admission,
    pub settings: Settings,
    pub handler: Arc<Handler>,
    pub metrics: Arc<Metrics>,
}

impl Listener {
    /// Accepts connections until `shutdown` is set, then drains them. Fails if TLS cannot be configured.
    pub async fn run(
        self: Arc<Self>,
        socket: TcpListener,
        mut shutdown: watch::Receiver<bool>,
    ) -> Result<(), rustls::Error> {
        let acceptor = TlsAcceptor::from(Arc::new(self.credentials.server()?));
        let mut connections = JoinSet::new();
        let mut congested_since = None;
        loop {
            congested_since = congested_since.filter(|_| has_backlog(&socket));
            let next = async {
                self.wait_for_capacity(&socket, &mut connections).await;
                socket.accept().await
            };
            let accepted = tokio::select! {
                accepted = next => accepted,
                _ = shutdown.wait_for(|stop| *stop) => break,
            };
            let (stream, from) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::debug!(%error, "failed to accept a connection");
                    if !matches!(
                        error.kind(),
                        io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset
                    ) {
                        tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                    }
                    continue;
                }
            };
            let is_own = is_own(&stream, from);
            match self.admit(from.ip(), is_own, &mut congested_since).await {
                Ok((slot, evicted)) => {
                    let connection = Connection {
                        listener: Arc::clone(&self),
                        slot,
                        shutdown: shutdown.clone(),
                    };
                    connections.spawn(connection.run(acceptor.clone(), stream, evicted));
                }
                Err(refused) => self.metrics.connection(refused),
            }
        }
        drop(socket);
        let all = async { while connections.join_next().await.is_some() {} };
        let _ = timeout(SHUTDOWN_TIMEOUT, all).await;
        Ok(())
    }

    /// Waits until one more socket may be open. Meanwhile new callers stay in the kernel's backlog.
    async fn wait_for_capacity(&self, socket: &TcpListener, connections: &mut JoinSet<()>) {
        let mut blocked_since = None;
        loop {
            while connections.try_join_next().is_some() {}
            // Each task owns one socket. An evicted connection has lost its slot but is open until its task ends.
            let is_closing = connections.len() > self.admission.held().all() as usize;
            if !is_closing {
                if connections.len() < self.settings.connections.max(1) as usize {
                    return;
                }
                if has_backlog(socket) && !self.admission.evict_stalled(now()) {
                    let blocked = blocked_since.get_or_insert_with(Instant::now).elapsed();
                    if blocked >= self.settings.handshake_ms.duration() {
                        self.metrics.connection(LimitExceeded::Full);
                        blocked_since = None;
                    }
                }
            }
            let _ = timeout(STALL_CHECK_INTERVAL, connections.join_next()).await;
        }
    }

    /// Finds a slot for an accepted connection. A caller from an own address waits for one, which delays the whole
    /// backlog, so all callers share one deadline until the backlog is empty again.
    async fn admit(
        &self,
        from: IpAddr,
        is_own: bool,
        congested_since: &mut Option<Instant>,
    ) -> Result<(Slot, oneshot::Receiver<()>), LimitExceeded> {
        loop {
            match self.admission.acquire(from, is_own, now()) {
                Err(LimitExceeded::Full) if is_own => {}
                result => return result,
            }
            if congested_since.get_or_insert_with(Instant::now).elapsed() >= STALL_AGE {
                // `force_acquire` fails if a slot was freed just now.
                let forced = self.admission.force_acquire(from, now());
                return forced.or_else(|_| self.admission.acquire(from, true, now()));
            }
            let _ = timeout(STALL_CHECK_INTERVAL, self.admission.freed.notified()).await;
        }
    }
}

/// Whether a connection is waiting to be accepted.
fn has_backlog(socket: &TcpListener) -> bool {
    let mut sockets = [PollFd::new(socket, PollFlags::IN)];
    poll(&mut sockets, Some(&Timespec::default())).is_ok_and(|ready| ready > 0)
}

/// Whether a connection comes from this machine: from loopback, or with the same address at both ends.
fn is_own(stream: &TcpStream, from: SocketAddr) -> bool {
    let from = from.ip().to_canonical();
    let here = stream
        .local_addr()
        .map(|address| address.ip().to_canonical());
    from.is_loopback() || here.is_ok_and(|here| here == from)
}

fn now() -> std::time::Instant {
    std::time::Instant::now()
}

struct Connection {
    listener: Arc<Listener>,
    slot: Slot,
    shutdown: watch::Receiver<bool>,
}

impl Connection {
    async fn run(
        mut self,
        acceptor: TlsAcceptor,
        stream: TcpStream,
        mut evicted: oneshot::Receiver<()>,
    ) {
        let started = Instant::now();
        let settings = &self.listener.settings;
        let until = started + settings.handshake_ms.duration();
        let metrics = &self.listener.metrics;
        let _ = stream.set_nodelay(true);
        let handshake = tokio::select! {
            handshake = timeout_at(until, acceptor.accept(stream)) => handshake,
            Ok(()) = &mut evicted => {
                metrics.count(Counter::Handshakes, ["evicted"]);
                return;
            }
            // Pending handshakes must not delay a restart.
            _ = self.shutdown.wait_for(|stop| *stop) => return,
        };
        let stream = match handshake {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => {
                tracing::debug!(%error, "TLS handshake failed");
                metrics.count(Counter::Handshakes, ["failed"]);
                return;
            }
            Err(_) => {
                metrics.count(Counter::Handshakes, ["timeout"]);
                return;
            }
        };
        let Some(leaf) = leaf(&stream) else {
            return;
        };
        let Ok(session) = Session::begin(&self.listener.credentials, leaf) else {
            return;
        };
        match self.slot.identify(&session.caller) {
            Ok(()) => self.serve(stream, session, started).await,
            Err(refused) => {
                metrics.connection(refused);
                if refused == LimitExceeded::Share {
                    let limit = settings.handshake_ms.duration();
                    tokio::select! {
                        _ = timeout(limit, over_share(stream, metrics)) => {}
                        _ = evicted => {}
                    }
                }
            }
        }
    }

    async fn serve(mut self, stream: TlsStream<TcpStream>, session: Session, started: Instant) {
        let settings = &self.listener.settings;
        let stream = WriteTimeout::new(stream, settings.write_ms.duration());
        let session = Arc::new(session);
        let service = service_fn(|request: Request<Incoming>| {
            let (handler, session) = (Arc::clone(&self.listener.handler), Arc::clone(&session));
            async move { handler.handle(&session, request).await }
        });
        let connection =
            http(settings.head_ms.duration()).serve_connection(TokioIo::new(stream), service);
        let mut connection = std::pin::pin!(connection);
        let age = started + settings.connection_ms.duration();
        tokio::select! {
            ended = connection.as_mut() => {
                if let Err(error) = ended {
                    tracing::debug!(%error, "connection closed with an error");
                }
                return;
            }
            () = tokio::time::sleep_until(age) => {}
            _ = self.shutdown.wait_for(|stop| *stop) => {}
        }
        connection.as_mut().graceful_shutdown();
        let _ = timeout(SHUTDOWN_TIMEOUT, connection).await;
    }
}

fn http(head: Duration) -> hyper::server::conn::http1::Builder {
    let mut builder = hyper::server::conn::http1::Builder::new();
    builder
        .timer(TokioTimer::new())
        .header_read_timeout(head)
        .max_buf_size(MAX_HEADER_BYTES)
        .max_headers(MAX_HEADERS);
    builder
}

/// Responds with 503 to one request from a peer that is over its connection limit.
async fn over_share(stream: TlsStream<TcpStream>, metrics: &Metrics) {
    let service = service_fn(|_: Request<Incoming>| async {
        metrics.request(503);
        let why = "too many connections from this site\n";
        Ok::<_, std::convert::Infallible>(closing(StatusCode::SERVICE_UNAVAILABLE, why))
    });
    let mut builder = hyper::server::conn::http1::Builder::new();
    builder.keep_alive(false).max_buf_size(MAX_HEADER_BYTES);
    let _ = builder
        .serve_connection(TokioIo::new(stream), service)
        .await;
}

fn leaf(stream: &TlsStream<TcpStream>) -> Option<CertificateDer<'static>> {
    let certificates = stream.get_ref().1.peer_certificates();
    certificates?.first().map(|leaf| leaf.clone().into_owned())
}
