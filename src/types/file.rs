//! Bounded reads, and the checks that file locks need.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// From this size, the controller and the machines avoid hashing an unchanged file again.
pub(crate) const LARGE_FILE_BYTES: u64 = 4 * 1024 * 1024;

/// Reads the first `limit` bytes. To detect a longer input, ask for one more.
pub(crate) fn read_up_to(input: impl Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(limit as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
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
