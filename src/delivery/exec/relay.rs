//! Passes a command's output on unchanged.

use std::io::Write;
use std::time::Instant;

use memchr::memmem;

use crate::delivery::link::Link;

const BUFFER_BYTES: usize = 256 * 1024;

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
        let written = output.write_all(pending.drain(..end).as_slice());
        written.map_err(|error| format!("failed to write the output: {error}"))?;
        if found.is_some() {
            return Ok(());
        }
        match link.read(&mut buffer, deadline) {
            Ok(0) => return Ok(()),
            Ok(count) => pending.extend_from_slice(buffer.get(..count).unwrap_or_default()),
            Err(error) => return Err(format!("connection lost: {error}")),
        }
    }
}

/// Flushes each write, since a terminal must show a prompt at once.
pub(super) struct Unbuffered<'a>(pub &'a mut dyn Write);

impl Write for Unbuffered<'_> {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0
            .write(bytes)
            .and_then(|count| self.0.flush().map(|()| count))
    }

    fn flush(&mut self) -> std::io::Result<()> {
        self.0.flush()
    }
}
