//! Reads the header of an age stream in linear time, and limits its size.

use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};

/// The most recipients of an archive or an export. Each takes 98 bytes of the header.
const MAX_RECIPIENTS: usize = 40_000;
const MAX_HEADER_BYTES: usize = 4 << 20;

pub(crate) fn check_recipient_count(count: usize) -> io::Result<()> {
    if count <= MAX_RECIPIENTS {
        Ok(())
    } else {
        Err(io::Error::other(format!(
            "it has more than {MAX_RECIPIENTS} recipients"
        )))
    }
}

/// The input of [`age::Decryptor::new_buffered`], which parses the whole header again after each `read_until`.
pub(crate) struct AgeInput<R>(BufReader<R>);

impl<R: Read> AgeInput<R> {
    pub fn new(input: R) -> Self {
        Self(BufReader::new(input))
    }
}

impl<R: Read> BufRead for AgeInput<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.0.fill_buf()
    }

    fn consume(&mut self, count: usize) {
        self.0.consume(count);
    }

    /// Reads lines until `header` has doubled or is complete, so that it is parsed only a few times.
    fn read_until(&mut self, delimiter: u8, header: &mut Vec<u8>) -> io::Result<usize> {
        let start = header.len();
        loop {
            let line_start = header.len();
            let room = (MAX_HEADER_BYTES + 1).saturating_sub(line_start);
            let mut limited = self.0.by_ref().take(room as u64);
            let count = limited.read_until(delimiter, header)?;
            if header.len() > MAX_HEADER_BYTES {
                return Err(io::Error::other("its header exceeds 4 MiB"));
            }
            let line = header.get(line_start..).unwrap_or_default();
            if count == 0 || line.starts_with(b"---") || header.len() >= 2 * start {
                return Ok(header.len() - start);
            }
        }
    }
}

impl<R: Read> Read for AgeInput<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl<R: Seek> Seek for AgeInput<R> {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.0.seek(position)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use crate::types::crypto::generate_age_key;

    use super::*;

    #[test]
    fn stream_with_a_thousand_recipients_opens() {
        let (other, own) = (generate_age_key().to_public(), generate_age_key());
        let last = own.to_public();
        let recipients = std::iter::repeat_n(&other, 999).chain([&last]);
        let encryptor = age::Encryptor::with_recipients(recipients.map(|key| key as _)).unwrap();
        let mut writer = encryptor.wrap_output(Vec::new()).unwrap();
        writer.write_all(b"data").unwrap();
        let stream = writer.finish().unwrap();

        let decryptor = age::Decryptor::new_buffered(AgeInput::new(&stream[..])).unwrap();
        let reader = decryptor.decrypt([&own as _].into_iter()).unwrap();
        assert_eq!(io::read_to_string(reader).unwrap(), "data");
    }
}
