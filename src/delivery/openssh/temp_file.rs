//! Private temporary files that are exchanged with `ssh`.

use std::fs::File;
use std::io::{self, Read as _, Write as _};

use tempfile::{NamedTempFile, TempPath};

use crate::delivery::error::DeliveryError;

/// The limit on what is read back, in bytes.
const MAX_READ: u64 = 64 * 1024;

/// Removed when dropped.
pub(super) struct TempFile {
    pub path: TempPath,
}

impl TempFile {
    pub(super) fn new(content: &str) -> Result<Self, DeliveryError> {
        let write = || -> io::Result<TempPath> {
            let mut file = NamedTempFile::with_prefix("grid-ssh-")?;
            file.write_all(content.as_bytes())?;
            Ok(file.into_temp_path())
        };
        let path = write().map_err(|error| DeliveryError::Spawn {
            program: "ssh".to_owned(),
            why: format!("cannot write a temporary file: {error}"),
        })?;
        Ok(Self { path })
    }

    /// Empty if the file cannot be read.
    pub(super) fn text(&self) -> String {
        let mut bytes = Vec::new();
        let _ = File::open(&self.path).and_then(|file| file.take(MAX_READ).read_to_end(&mut bytes));
        String::from_utf8_lossy(&bytes).into_owned()
    }
}
