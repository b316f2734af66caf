//! Limits the header of an age stream. The age crate parses the header again after each line, in quadratic time.

use std::io::{self, Read};

/// The most recipients of an archive or an export.
pub(crate) const MAX_RECIPIENTS: usize = 500;
const MAX_HEADER_BYTES: usize = 128 << 10;

pub(crate) fn check_recipient_count(count: usize) -> io::Result<()> {
    match count <= MAX_RECIPIENTS {
        true => Ok(()),
        false => Err(io::Error::other(format!(
            "it has more than {MAX_RECIPIENTS} recipients"
        ))),
    }
}

/// Passes an age stream on, and fails as soon as its header exceeds a limit.
pub(crate) struct HeaderLimit<R> {
    input: R,
    /// The header so far, or `None` after its last line.
    header: Option<Vec<u8>>,
}

impl<R: Read> HeaderLimit<R> {
    pub fn new(input: R) -> Self {
        Self {
            input,
            header: Some(Vec::new()),
        }
    }
}

impl<R: Read> Read for HeaderLimit<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        let Some(header) = &mut self.header else {
            return Ok(count);
        };
        header.extend(buffer.iter().take(count));
        let end = memchr::memmem::find(header, b"\n--- ");
        header.truncate(end.unwrap_or(usize::MAX));
        // age adds one stanza of padding.
        let stanzas = memchr::memmem::find_iter(header, b"\n-> ").count();
        check_recipient_count(stanzas.saturating_sub(1))?;
        if header.len() > MAX_HEADER_BYTES {
            return Err(io::Error::other("its header exceeds 128 KiB"));
        }
        self.header.take_if(|_| end.is_some());
        Ok(count)
    }
}
