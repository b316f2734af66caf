//! Passes a command's output on unchanged.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use memchr::memmem;

use crate::delivery::link::Link;

const BUFFER_BYTES: usize = 256 * 1024;
/// sshd drops a client that does not answer its keepalives, and the link answers only during a read.
const MAX_TIME_UNREAD: Duration = Duration::from_secs(2);
const SHORT_READ_TIMEOUT: Duration = Duration::from_millis(500);
const SHORT_READ_BYTES: usize = 512;

/// Copies to `output` until `mark`, which stays in `pending` with the bytes after it.
pub(super) fn relay(
    link: &mut dyn Link,
    output: &mut dyn Write,
    pending: &mut Vec<u8>,
    mark: &str,
    deadline: Instant,
) -> Result<(), String> {
    let (mark, mut buffer) = (mark.as_bytes(), vec![0; BUFFER_BYTES]);
    let finder = memmem::Finder::new(mark);
    loop {
        let found = finder.find(pending);
        let partial = || {
            (pending.len().saturating_sub(mark.len())..pending.len()).find(|at| {
                pending
                    .get(*at..)
                    .is_some_and(|tail| mark.starts_with(tail))
            })
        };
        let end = found.or_else(partial).unwrap_or(pending.len());
        let written = write_while_reading(link, output, pending.drain(..end).as_slice());
        let further = written.map_err(|error| format!("failed to write the output: {error}"))?;
        pending.extend_from_slice(&further);
        if found.is_some() {
            return Ok(());
        }
        if !further.is_empty() {
            continue;
        }
        match link.read(&mut buffer, deadline) {
            Ok(0) => return Ok(()),
            Ok(count) => pending.extend_from_slice(buffer.get(..count).unwrap_or_default()),
            Err(error) => return Err(format!("connection lost: {error}")),
        }
    }
}

/// Writes all `bytes`, and keeps `link` alive if that is slow. Returns the few bytes that it has read to do so.
fn write_while_reading(
    link: &mut dyn Link,
    output: &mut dyn Write,
    mut bytes: &[u8],
) -> io::Result<Vec<u8>> {
    let (mut further, mut last_read) = (Vec::new(), Instant::now());
    while !bytes.is_empty() {
        match output.write(bytes) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(count) => bytes = bytes.get(count..).unwrap_or_default(),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
        if !bytes.is_empty() && last_read.elapsed() >= MAX_TIME_UNREAD {
            let mut buffer = [0; SHORT_READ_BYTES];
            // The next full read reports a lost connection.
            let read = link.read(&mut buffer, Instant::now() + SHORT_READ_TIMEOUT);
            further.extend_from_slice(buffer.get(..read.unwrap_or(0)).unwrap_or_default());
            last_read = Instant::now();
        }
    }
    Ok(further)
}

/// Flushes each write, since a terminal must show a prompt at once.
pub(super) struct Unbuffered<'a>(pub &'a mut dyn Write);

impl Write for Unbuffered<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .write(bytes)
            .and_then(|count| self.0.flush().map(|()| count))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
