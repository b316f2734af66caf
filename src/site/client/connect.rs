//! DNS resolution and TCP connection with Happy Eyeballs (RFC 8305).
//!
//! The system resolver blocks a thread and cannot be cancelled, so a lookup can outlive its caller's timeout. Limiting
//! concurrent lookups keeps blocking threads free for file reads and parsing.

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// Maximum number of addresses tried per attempt.
const MAX_ADDRESSES: usize = 8;

/// Delay before the next address is tried in parallel.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// The resolver for peers.
pub(crate) static PEERS: Resolver = Resolver::new(16);
/// A separate resolver for providers, so that hanging peer lookups do not delay scrapes.
pub(crate) static PROVIDERS: Resolver = Resolver::new(16);
/// The resolver for SWIM seeds and members.
pub(crate) static SWIM: Resolver = Resolver::new(8);

/// A resolver with a limit on concurrent lookups.
pub(crate) struct Resolver(Semaphore);

impl Resolver {
    const fn new(max_lookups: usize) -> Self {
        Self(Semaphore::const_new(max_lookups))
    }

    /// Resolves a host name or IP address to socket addresses, in the order in which to try them.
    pub async fn addresses(&'static self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = host.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(address, port)]);
        }
        let name = host.to_owned();
        let found = self
            .run(move || (name.as_str(), port).to_socket_addrs())
            .await??;
        Ok(interleave(found.collect()))
    }

    /// Runs a blocking call. The permit is held until the call returns, even if the future is dropped.
    async fn run<T: Send + 'static>(
        &'static self,
        call: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let permit = self.0.acquire().await.map_err(io::Error::other)?;
        let task = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            call()
        });
        task.await.map_err(io::Error::other)
    }
}

/// Alternates IPv4 and IPv6, starting with the system's preference, so a blocked family cannot use up the timeout.
fn interleave(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let prefers_ipv4 = addresses.first().is_some_and(SocketAddr::is_ipv4);
    let (preferred, other): (Vec<_>, Vec<_>) = addresses
        .into_iter()
        .partition(|address| address.is_ipv4() == prefers_ipv4);
    let (mut preferred, mut other) = (preferred.into_iter(), other.into_iter());
    let mut ordered = Vec::new();
    while ordered.len() < MAX_ADDRESSES {
        let pair = [preferred.next(), other.next()];
        if pair == [None, None] {
            break;
        }
        ordered.extend(pair.into_iter().flatten());
    }
    ordered
}

/// Connects to the first address that responds, or returns the last error. Each address is tried once the previous
/// one fails or [`ATTEMPT_DELAY`] elapses. The caller must apply a timeout; dropping the future cancels all attempts.
pub(crate) async fn connect_any(addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let mut failed = io::Error::other("host name resolved to no addresses");
    let mut left = addresses.into_iter();
    let mut trying = JoinSet::new();
    loop {
        if let Some(address) = left.next() {
            trying.spawn(TcpStream::connect(address));
        }
        let ended = if left.len() == 0 {
            trying.join_next().await
        } else {
            match tokio::time::timeout(ATTEMPT_DELAY, trying.join_next()).await {
                Ok(ended) => ended,
                Err(_) => continue,
            }
        };
        match ended {
            Some(Ok(Ok(stream))) => {
                let _ = stream.set_nodelay(true);
                return Ok(stream);
            }
            Some(Ok(Err(error))) => failed = error,
            Some(Err(error)) => failed = io::Error::other(error),
            None => return Err(failed),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::net::{TcpListener, TcpSocket};
    use tokio::time::timeout;

    use super::*;

    const LONG: Duration = Duration::from_secs(20);

    /// An address to which connections hang, because its accept queue is full.
    async fn silent() -> (SocketAddr, impl Sized) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = socket.listen(0).unwrap();
        let address = listener.local_addr().unwrap();
        let mut held = Vec::new();
        while let Ok(stream) = timeout(ATTEMPT_DELAY, TcpStream::connect(address)).await {
            held.push(stream.unwrap());
        }
        (address, (listener, held))
    }

    /// A firewall may drop the packets to a peer's IPv6 address.
    #[tokio::test]
    async fn unresponsive_address_does_not_block_next_address() {
        let (silent, _held) = silent().await;
        let answers = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let answers = answers.local_addr().unwrap();
        let refuses = "127.0.0.1:1".parse().unwrap();
        for addresses in [vec![silent, refuses, silent, answers], vec![answers]] {
            let stream = timeout(LONG, connect_any(addresses))
                .await
                .unwrap()
                .unwrap();
            assert_eq!(stream.peer_addr().unwrap(), answers);
        }
        let refused = timeout(LONG, connect_any(vec![refuses, refuses]))
            .await
            .unwrap();
        assert_eq!(
            refused.unwrap_err().kind(),
            io::ErrorKind::ConnectionRefused
        );
        assert!(connect_any(Vec::new()).await.is_err());
    }

    #[test]
    fn ipv4_and_ipv6_addresses_are_interleaved() {
        let v6 = |n: u16| SocketAddr::new([0xfd00, 0, 0, 0, 0, 0, 0, n].into(), 1);
        let v4 = |n: u8| SocketAddr::new([10, 0, 0, n].into(), 1);
        let many = (0..20).map(v6).chain([v4(1), v4(2)]).collect();
        let expected = [v6(0), v4(1), v6(1), v4(2), v6(2), v6(3), v6(4), v6(5)];
        assert_eq!(interleave(many), expected);
        assert_eq!(interleave(vec![v4(1), v4(2), v6(1)]), [v4(1), v6(1), v4(2)]);
    }

    #[tokio::test]
    async fn cancelled_lookup_holds_permit_until_resolver_thread_ends() {
        static TWO: Resolver = Resolver::new(2);
        let short = Duration::from_millis(50);
        let mut ends = Vec::new();
        for _ in 0..2 {
            let (end, ended) = mpsc::channel::<()>();
            ends.push(end);
            let hangs = TWO.run(move || ended.recv());
            assert!(timeout(short, hangs).await.is_err());
        }
        assert!(timeout(short, TWO.run(|| ())).await.is_err());
        drop(ends);
        assert!(timeout(LONG, TWO.run(|| ())).await.unwrap().is_ok());
        // An IP address needs no permit.
        static NONE: Resolver = Resolver::new(0);
        let address = NONE.addresses("::1", 9191).await.unwrap();
        assert_eq!(address, ["[::1]:9191".parse().unwrap()]);
    }
}
