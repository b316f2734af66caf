//! Bounded reads, the decoding of text, and the checks that file locks need.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};

/// From this size, the controller and the machines avoid hashing an unchanged file again.
pub(crate) const LARGE_FILE_BYTES: u64 = 4 * 1024 * 1024;

/// Reads the first `limit` bytes. To detect a longer input, ask for one more.
pub(crate) fn read_up_to(input: impl Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(limit as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Whether `bytes` start with the byte order mark of UTF-16, which Windows PowerShell writes.
pub(crate) fn is_utf16(bytes: &[u8]) -> bool {
    Encoding::for_bom(bytes).is_some_and(|(encoding, _)| encoding != UTF_8)
}

/// The text of a file that a person wrote, without its byte order mark. Invalid bytes become U+FFFD.
pub(crate) fn decode(bytes: &[u8]) -> String {
    // An editor that does not know UTF-16 may have added a final newline of one byte.
    let bytes = if is_utf16(bytes) {
        bytes.as_chunks::<2>().0.as_flattened()
    } else {
        bytes
    };
    let (text, ..) = UTF_8.decode(bytes);
    text.trim_start_matches('\u{feff}').to_owned()
}

/// Whether `path` still names `file`. A lock on a replaced or deleted file excludes nobody.
pub(crate) fn is_at(file: &File, path: &Path) -> bool {
    match (file.metadata(), fs::metadata(path)) {
        (Ok(open), Ok(current)) => (open.dev(), open.ino()) == (current.dev(), current.ino()),
        _ => false,
    }
}

/// Whether locking failed because the file system has no locks. NFS without its lock service reports `ENOLCK`.
pub(crate) fn locks_unsupported(error: &io::Error) -> bool {
    let no_locks = rustix::io::Errno::NOLCK.raw_os_error();
    error.kind() == io::ErrorKind::Unsupported || error.raw_os_error() == Some(no_locks)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_decoded_by_its_byte_order_mark() {
        for (bytes, text) in [
            (&b""[..], ""),
            (b"a\xc3\xa9\r\n", "aé\r\n"),
            (b"\xef\xbb\xbfa", "a"),
            (b"\xef\xbb\xbf\xef\xbb\xbfa", "a"),
            (b"# \xe9\na", "# \u{fffd}\na"),
            (b"\xff\xfea\0\xe9\0", "aé"),
            (b"\xfe\xff\0a\0\xe9", "aé"),
            (b"\xff\xfe\xff\xfea\0", "a"),
            (b"\xff\xfea\0\n", "a"),
            (b"\xff\xfe#\0\0\xd8\n\0", "#\u{fffd}\n"),
            (b"a\0b\0", "a\0b\0"),
        ] {
            assert_eq!(decode(bytes), text, "{bytes:?}");
        }
    }
}
