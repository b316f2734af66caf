//! File creation and permissions.

use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

pub(super) const FILE_MODE: u32 = 0o600;

/// Sets the mode if it differs.
pub(super) fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    let current = fs::symlink_metadata(path)?.permissions().mode() & 0o7777;
    if current == mode {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(mode))
}

/// Creates a file with `mode`, subject to the umask.
/// Fails with [`AlreadyExists`](io::ErrorKind::AlreadyExists) if the path exists, leaving it unchanged. After a write
/// error, the new file is removed, since a later run would mistake it for the user's own.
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
