//! Private temporary files that are exchanged with `ssh`.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

use crate::delivery::error::DeliveryError;

/// The limit on what is read back, in bytes.
const MAX_READ: u64 = 64 * 1024;

/// Removed when dropped.
pub(super) struct TempFile {
    pub path: PathBuf,
}

impl TempFile {
    pub(super) fn new(content: &str) -> Result<Self, DeliveryError> {
        let path = std::env::temp_dir().join(format!("grid-ssh-{:016x}", rand::random::<u64>()));
        let failed = |error: io::Error| DeliveryError::Spawn {
            program: "ssh".to_owned(),
            why: format!("cannot write {}: {error}", path.display()),
        };
        let mut options = OpenOptions::new();
        options.write(true).create_new(true).mode(0o600);
        let mut file = options.open(&path).map_err(failed)?;
        let created = Self { path: path.clone() };
        file.write_all(content.as_bytes()).map_err(failed)?;
        Ok(created)
    }

    /// Empty if the file cannot be read.
    pub(super) fn text(&self) -> String {
        let mut bytes = Vec::new();
        let _ = File::open(&self.path).and_then(|file| file.take(MAX_READ).read_to_end(&mut bytes));
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

impl Drop for TempFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}
