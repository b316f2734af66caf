//! Checks a tar stream before a machine unpacks it, since tar reads a long name of any size into memory.

use std::io::{self, Write};

use tar::EntryType;

const BLOCK_BYTES: usize = 512;
const MAX_EXTENSION_BYTES: u64 = 16 << 20;

/// Takes a tar stream, and fails at an oversized name or extended header. Other damage is left to tar.
#[derive(Default)]
pub(super) struct TarLimits {
    header: Vec<u8>,
    /// The bytes before the next header.
    remaining: u64,
}

impl Write for TarLimits {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.remaining > 0 {
            let skipped = bytes
                .len()
                .min(self.remaining.try_into().unwrap_or(usize::MAX));
            self.remaining -= skipped as u64;
            return Ok(skipped);
        }
        let part = bytes
            .get(..BLOCK_BYTES - self.header.len())
            .unwrap_or(bytes);
        self.header.extend_from_slice(part);
        if self.header.len() == BLOCK_BYTES {
            self.remaining = content_bytes(tar::Header::from_byte_slice(&self.header))?;
            self.header.clear();
        }
        Ok(part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The padded size of the content that follows `header`, or 0 if the block is no header.
fn content_bytes(header: &tar::Header) -> io::Result<u64> {
    let mut expected = header.clone();
    expected.set_cksum();
    if header.cksum().ok() != expected.cksum().ok() {
        return Ok(0);
    }
    let size = header.entry_size().unwrap_or(0);
    let is_extension = matches!(
        header.entry_type(),
        EntryType::GNULongName
            | EntryType::GNULongLink
            | EntryType::XHeader
            | EntryType::XGlobalHeader
    );
    if is_extension && size > MAX_EXTENSION_BYTES {
        return Err(io::Error::other(
            "a file's name or attributes exceed 16 MiB",
        ));
    }
    Ok(size
        .checked_next_multiple_of(BLOCK_BYTES as u64)
        .unwrap_or(u64::MAX))
}
