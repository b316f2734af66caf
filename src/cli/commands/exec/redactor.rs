//! Replaces the secrets in a stream of bytes, and changes nothing else.

use std::io::{self, Write};

use crate::delivery::Secrets;

/// A longer line is redacted in parts.
const MAX_LINE_BYTES: usize = 16 * 1024 * 1024;
/// Follows a line, since its end would otherwise count as the start of a cut secret.
const UNCUT: char = '¬';

/// A line that is known to be complete, without its secrets. `None` if it has none.
pub(super) fn redact_whole_line(secrets: &Secrets, line: &str) -> Option<String> {
    secrets.redacted(0, line)?;
    let redacted = secrets.redacted(0, &format!("{line}{UNCUT}"))?;
    Some(redacted.strip_suffix(UNCUT).unwrap_or(&redacted).to_owned())
}

pub(super) struct Redactor<W> {
    secrets: Secrets,
    output: W,
    pending: Vec<u8>,
    has_redacted: bool,
}

impl<W: Write> Redactor<W> {
    pub fn new(secrets: Secrets, output: W) -> Self {
        Self {
            secrets,
            output,
            pending: Vec::new(),
            has_redacted: false,
        }
    }

    /// Writes the last line. Returns whether the stream had a secret.
    pub fn finish(mut self) -> io::Result<bool> {
        self.write_pending()?;
        Ok(self.has_redacted)
    }

    fn write_pending(&mut self) -> io::Result<()> {
        let mut bytes = Vec::with_capacity(self.pending.len());
        for chunk in self.pending.utf8_chunks() {
            for (index, line) in chunk.valid().split('\n').enumerate() {
                let redacted = redact_whole_line(&self.secrets, line);
                self.has_redacted |= redacted.is_some();
                let shown = redacted.as_deref().unwrap_or(line);
                bytes.extend((index > 0).then_some(b'\n'));
                bytes.extend_from_slice(shown.as_bytes());
            }
            bytes.extend_from_slice(chunk.invalid());
        }
        self.pending.clear();
        self.output.write_all(&bytes)
    }
}

impl<W: Write> Write for Redactor<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let end = memchr::memrchr(b'\n', bytes).map_or(0, |at| at + 1);
        let (lines, rest) = bytes.split_at_checked(end).unwrap_or_default();
        self.pending.extend_from_slice(lines);
        if end > 0 || self.pending.len() > MAX_LINE_BYTES {
            self.write_pending()?;
        }
        self.pending.extend_from_slice(rest);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}
