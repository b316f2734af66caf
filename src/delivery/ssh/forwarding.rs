//! TCP connections that the SSH server opens for the controller (`direct-tcpip`), which threads may use in parallel.

use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::BorrowedFd;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use ssh2::{BlockDirections, Channel, Session};

use crate::types::sync::MutexExt as _;

/// Another thread may take this one's packet from the socket, so no poll lasts longer.
const POLL_INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 2_000_000,
};

/// The state that the forwarded connections of a session share.
#[derive(Default)]
pub(super) struct ForwardingState {
    /// Held while a channel opens, since libssh2 opens one at a time. It would also return an abandoned channel for the
    /// next request, so a failure is final.
    has_failed: Mutex<bool>,
    /// libssh2 must finish a partly sent packet before it sends another.
    turn: Mutex<()>,
}

#[derive(Clone, Copy)]
pub(in crate::delivery) struct Forwarder<'a> {
    pub(super) session: &'a Session,
    pub(super) socket: BorrowedFd<'a>,
    pub(super) state: &'a ForwardingState,
}

impl<'a> Forwarder<'a> {
    /// The key of the server that forwards, as in its `.pub` file.
    pub fn host_key(self) -> Option<String> {
        self.session.host_key().map(|(key, _)| STANDARD.encode(key))
    }

    /// Gives no cause for a failure: not every server tells a forbidden connection from a refused one.
    /// The connection lasts `lifetime` at most.
    pub fn connect(
        self,
        (host, port): (&str, u16),
        timeout: Duration,
        lifetime: Duration,
    ) -> Option<ForwardedStream<'a>> {
        let mut has_failed = self.state.has_failed.locked();
        if *has_failed {
            return None;
        }
        let open = || Ok(self.session.channel_direct_tcpip(host, port, None)?);
        let channel = self.drive(Instant::now() + timeout, open).ok();
        *has_failed = channel.is_none();
        Some(ForwardedStream {
            forwarder: self,
            channel: channel?,
            deadline: Instant::now() + lifetime,
        })
    }

    /// Retries `step` while it would block, until `deadline`.
    fn drive<T>(self, deadline: Instant, mut step: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        let mut turn = None;
        loop {
            turn.get_or_insert_with(|| self.state.turn.locked());
            match step() {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                result => return result,
            }
            let flags = match self.session.block_directions() {
                BlockDirections::Outbound | BlockDirections::Both => PollFlags::OUT,
                BlockDirections::Inbound | BlockDirections::None => {
                    turn = None;
                    PollFlags::IN
                }
            };
            if Instant::now() >= deadline {
                return Err(ErrorKind::TimedOut.into());
            }
            #[cfg(target_os = "linux")]
            let _ = rustix::net::sockopt::set_tcp_quickack(self.socket, true);
            // The next step reports a broken socket.
            let _ = poll(
                &mut [PollFd::new(&self.socket, flags)],
                Some(&POLL_INTERVAL),
            );
        }
    }
}

pub(in crate::delivery) struct ForwardedStream<'a> {
    forwarder: Forwarder<'a>,
    channel: Channel,
    deadline: Instant,
}

impl Read for ForwardedStream<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        (self.forwarder).drive(self.deadline, || self.channel.read(buffer))
    }
}

impl Write for ForwardedStream<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        (self.forwarder).drive(self.deadline, || self.channel.write(bytes))
    }

    /// A channel's own `flush` would discard its unread input.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for ForwardedStream<'_> {
    /// Waiting for the server's confirmation would cost a round trip. The session frees the channel at its end.
    fn drop(&mut self) {
        let _turn = self.forwarder.state.turn.locked();
        let _ = self.channel.close();
    }
}
