//! Creates files and removes them on failure, since a later run would mistake a partial file for the user's own.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// Creates a file with `mode`, subject to the umask.
///
/// # Errors
/// Fails with [`AlreadyExists`](io::ErrorKind::AlreadyExists) if the path exists, leaving it unchanged. After a write
/// error, the new file is removed.
pub fn write_new(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true).mode(mode);
    let mut file = options.open(path)?;
    // Some file systems report a full disk only on sync.
    let written = file.write_all(bytes).and_then(|()| file.sync_all());
    if written.is_err() {
        // Report the write error even if cleanup fails too.
        let _ = fs::remove_file(path);
    }
    written
}
