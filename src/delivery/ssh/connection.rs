//! A non-blocking libssh2 session with deadlines and keepalives.
//!
//! `TCP_QUICKACK` is set before each poll. Otherwise delayed ACKs and Nagle's algorithm on the server cause 40 ms
//! stalls.

use std::cell::Cell;
use std::fmt;
use std::io;
use std::net::TcpStream;
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use super::proxy::ProxyProcess;
use super::route::Route;
use crate::delivery::protocol::message::sanitize;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use ssh2::{BlockDirections, ErrorCode, Session};

/// `LIBSSH2_ERROR_EAGAIN`.
const AGAIN: ErrorCode = ErrorCode::Session(-37);
/// libssh2's message when the peer sends no SSH banner.
const NO_BANNER: &str = "Failed getting banner";
const MAX_REPLY_CHARS: usize = 200;
/// The default keepalive interval, which stops firewalls from dropping an idle connection.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// The default number of unanswered keepalives before a disconnect.
const MAX_UNANSWERED: u32 = 3;

#[derive(Debug)]
pub(super) enum SessionError {
    /// libssh2 returned an error.
    Refused(ssh2::Error),
    TimedOut,
    /// Keepalives went unanswered for this long.
    KeepaliveTimeout(Duration),
    /// Polling the socket failed.
    Socket(io::Error),
}

impl fmt::Display for SessionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(error) if error.message() == NO_BANNER => {
                f.write_str("no SSH banner was received")
            }
            Self::Refused(error) => f.write_str(error.message()),
            Self::TimedOut => f.write_str("timed out"),
            Self::KeepaliveTimeout(silence) => {
                write!(f, "no response to keepalives for {} s", silence.as_secs())
            }
            Self::Socket(error) => error.fmt(f),
        }
    }
}

impl From<SessionError> for io::Error {
    fn from(stop: SessionError) -> Self {
        match stop {
            SessionError::Refused(error) => error.into(),
            SessionError::TimedOut => io::ErrorKind::TimedOut.into(),
            stop @ SessionError::KeepaliveTimeout(_) => io::Error::other(stop.to_string()),
            SessionError::Socket(error) => error,
        }
    }
}

/// A session and its socket.
pub(super) struct Connection {
    pub session: Session,
    socket: Socket,
    keepalive: Duration,
    max_unanswered: u32,
    /// The number of consecutive unanswered keepalives.
    unanswered: Cell<u32>,
}

pub(super) enum Socket {
    Tcp(TcpStream),
    Proxied(UnixStream, ProxyProcess),
}

impl Socket {
    fn fd(&self) -> BorrowedFd<'_> {
        match self {
            Self::Tcp(socket) => socket.as_fd(),
            Self::Proxied(socket, _) => socket.as_fd(),
        }
    }
}

impl Connection {
    /// Creates a session over `socket`, without the handshake.
    pub(super) fn new(socket: Socket, route: &Route) -> io::Result<Self> {
        let mut session = Session::new()?;
        session.set_blocking(false);
        match &socket {
            Socket::Tcp(tcp) => {
                tcp.set_nodelay(true)?;
                tcp.set_nonblocking(true)?;
                session.set_tcp_stream(tcp.try_clone()?);
            }
            Socket::Proxied(stream, _) => {
                stream.set_nonblocking(true)?;
                session.set_tcp_stream(stream.try_clone()?);
            }
        }
        // Zero disables keepalives in `ssh`, but then a dead connection would stall the push.
        let keepalive = route
            .keepalive
            .filter(|keepalive| !keepalive.is_zero())
            .unwrap_or(KEEPALIVE_INTERVAL);
        session.set_keepalive(true, u32::try_from(keepalive.as_secs()).unwrap_or(u32::MAX));
        Ok(Self {
            session,
            socket,
            keepalive,
            max_unanswered: route.max_unanswered.unwrap_or(MAX_UNANSWERED).max(1),
            unanswered: Cell::new(0),
        })
    }

    pub(super) fn fd(&self) -> BorrowedFd<'_> {
        self.socket.fd()
    }

    /// Duplicates the socket, so that it can be shut down while another thread owns the session.
    pub(super) fn clone_socket(&self) -> Option<OwnedFd> {
        self.socket.fd().try_clone_to_owned().ok()
    }

    /// Makes further I/O fail instead of block. libssh2 does not free a channel or session that would block.
    pub(super) fn shut_down(&self) {
        let _ = rustix::net::shutdown(self.socket.fd(), rustix::net::Shutdown::Both);
    }

    /// The proxy's error output as a message suffix.
    pub(super) fn proxy_error_suffix(&self) -> String {
        let Socket::Proxied(_, proxy) = &self.socket else {
            return String::new();
        };
        let suffix = |stderr| format!("; the proxy reported: {stderr}");
        proxy.stderr().map(suffix).unwrap_or_default()
    }

    /// The server's last line, unless that is an SSH banner.
    pub(super) fn reply_without_banner(&self) -> Option<String> {
        let line = self
            .session
            .banner()
            .filter(|line| !line.starts_with("SSH-"))?;
        Some(sanitize(
            &line.chars().take(MAX_REPLY_CHARS).collect::<String>(),
        ))
    }

    /// Whether the last operation stopped in the middle of an outgoing packet.
    pub(super) fn is_sending(&self) -> bool {
        matches!(
            self.session.block_directions(),
            BlockDirections::Outbound | BlockDirections::Both
        )
    }

    /// Retries `step` while it would block, until `deadline`.
    pub(super) fn drive<T>(
        &self,
        deadline: Instant,
        mut step: impl FnMut() -> Result<T, ssh2::Error>,
    ) -> Result<T, SessionError> {
        loop {
            match step() {
                Err(error) if error.code() == AGAIN => self.wait(deadline)?,
                other => return other.map_err(SessionError::Refused),
            }
        }
    }

    /// [`Self::drive`] for I/O operations.
    pub(super) fn drive_io<T>(
        &self,
        deadline: Instant,
        mut step: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        loop {
            match step() {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.wait(deadline)?,
                other => return other,
            }
        }
    }

    /// Waits until the session can go on. The answer to a keepalive is awaited here too: libssh2 would consume it unseen.
    fn wait(&self, deadline: Instant) -> Result<(), SessionError> {
        let flags = match self.session.block_directions() {
            BlockDirections::Outbound => PollFlags::OUT,
            BlockDirections::Both => PollFlags::IN | PollFlags::OUT,
            BlockDirections::Inbound | BlockDirections::None => PollFlags::IN,
        };
        while self.stays_silent(flags, deadline)? {
            let unanswered = self.unanswered.get();
            if unanswered >= self.max_unanswered {
                return Err(SessionError::KeepaliveTimeout(
                    self.keepalive.saturating_mul(unanswered.saturating_add(1)),
                ));
            }
            self.unanswered.set(unanswered.saturating_add(1));
            // A failure is retried after the next interval.
            let _ = self.session.keepalive_send();
        }
        Ok(())
    }

    /// Polls the socket. Returns whether a keepalive is due.
    fn stays_silent(&self, flags: PollFlags, deadline: Instant) -> Result<bool, SessionError> {
        #[cfg(target_os = "linux")]
        if let Socket::Tcp(tcp) = &self.socket {
            let _ = rustix::net::sockopt::set_tcp_quickack(tcp, true);
        }
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(SessionError::TimedOut);
        }
        let wait = left.min(self.keepalive);
        let timeout = Timespec {
            tv_sec: i64::try_from(wait.as_secs()).unwrap_or(1),
            tv_nsec: i64::from(wait.subsec_nanos()),
        };
        let fd = self.socket.fd();
        let mut sockets = [PollFd::new(&fd, flags)];
        match poll(&mut sockets, Some(&timeout)) {
            Ok(0) => Ok(self.session.authenticated() && wait == self.keepalive),
            Err(rustix::io::Errno::INTR) => Ok(false),
            Ok(_) => {
                self.unanswered.set(0);
                Ok(false)
            }
            Err(error) => Err(SessionError::Socket(error.into())),
        }
    }
}
