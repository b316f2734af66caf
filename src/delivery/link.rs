//! The transport interface that couriers implement.

use std::io;
use std::time::Instant;

use super::courier::Target;
use super::error::DeliveryError;
use super::receipt::Failure;
use super::script::{Launch, framed};
use super::ssh::Forwarder;

pub(super) const MAX_STDERR_BYTES: usize = 4096;

/// The limit on consecutive reads of standard error, so that a flood cannot starve standard output.
pub(super) const MAX_STDERR_READS: usize = 64;

/// The standard streams of a remote script. Standard error comes from the login shell or sudo at any time, and is kept
/// separate so that it cannot forge a message.
pub(super) trait Link {
    /// Returns 0 at the end of the stream, and [`io::ErrorKind::TimedOut`] after the deadline.
    fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize>;

    /// The last [`MAX_STDERR_BYTES`] bytes of standard error.
    fn stderr(&self) -> &[u8];

    /// Writes all bytes. Returns [`io::ErrorKind::TimedOut`] after the deadline.
    fn write(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<()>;

    /// Writes as much as the script's input has room for, which may be nothing. Unlike [`Self::write`], it cannot deadlock
    /// with a script that is printing.
    fn write_some(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<usize> {
        self.write(bytes, deadline).map(|()| bytes.len())
    }

    /// Waits for the exit status and describes it; `None` if it is unknown.
    fn exit_status(&mut self, deadline: Instant) -> Option<String>;

    /// A failure of the transport that is only known after it exits. The script did not start in that case.
    fn transport_failure(&mut self) -> Option<Failure> {
        None
    }

    /// The cause, if the transport exited without connecting. A retry is then safe.
    fn connect_failure(&mut self) -> Option<String> {
        None
    }

    /// Opens TCP connections from the machine, if the transport can do that beside the script.
    fn forwarder(&self) -> Option<Forwarder<'_>> {
        None
    }
}

/// Appends `bytes`, keeping the last [`MAX_STDERR_BYTES`].
pub(super) fn append_stderr(stderr: &mut Vec<u8>, bytes: &[u8]) {
    stderr.extend_from_slice(bytes);
    let over = stderr.len().saturating_sub(MAX_STDERR_BYTES);
    stderr.drain(..over);
}

/// A transport that can start a script on a machine.
pub(super) trait Courier {
    /// Connects and starts the script. After an error the machine has received nothing.
    fn start(
        &self,
        target: &Target,
        launch: &Launch,
        deadline: Instant,
    ) -> Result<Box<dyn Link + Send>, DeliveryError>;
}

/// Sends `script` to a loader that has requested it.
/// Fails on a timeout. After any other failure the next read reports how the command ended, which says more than a broken
/// pipe.
pub(super) fn upload(link: &mut dyn Link, script: &str, deadline: Instant) -> io::Result<()> {
    upload_framed(link, framed(script).as_bytes(), deadline)
}

/// [`upload`] for a script that is already framed.
pub(super) fn upload_framed(
    link: &mut dyn Link,
    input: &[u8],
    deadline: Instant,
) -> io::Result<()> {
    match link.write(input, deadline) {
        Err(error) if error.kind() == io::ErrorKind::TimedOut => Err(error),
        _ => Ok(()),
    }
}
