//! Keeps the private keys in the output directory out of git.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};

use camino::Utf8Path;

use super::directory::failed;
use crate::delivery::receipt::{Failure, StepKind};
use crate::types::file::read_up_to;

pub(super) const SECRETS: &str = "secrets.yaml";
/// A crash can leave the staged copy behind.
const PATTERNS: &str = "/secrets.yaml\n/.secrets.yaml.next\n";
const MAX_BYTES: usize = 1024 * 1024;

/// Adds the file to the directory's `.gitignore` before it is created, and returns a note if it did. An existing file is
/// left alone, since its owner may encrypt it in place and commit it.
pub(super) fn add_new_secrets(directory: &Utf8Path) -> Result<Option<String>, Failure> {
    if fs::symlink_metadata(directory.join(SECRETS)).is_ok() {
        return Ok(None);
    }
    let path = directory.join(".gitignore");
    let is_added = append(&path).map_err(|error| failed(StepKind::Install, &path, &error))?;
    Ok(is_added.then(|| format!("added {SECRETS} to {path}, because it holds private keys")))
}

/// Returns `false` if a line names the file already, also one that re-includes it.
fn append(path: &Utf8Path) -> io::Result<bool> {
    let old = match fs::symlink_metadata(path) {
        Ok(found) if found.is_file() => read_up_to(File::open(path)?, MAX_BYTES + 1)?,
        // git does not follow a link here.
        Ok(_) => return Err(io::Error::other("not a regular file")),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Default::default(),
        Err(error) => return Err(error),
    };
    if old.len() > MAX_BYTES {
        let cause = format!("file is larger than {MAX_BYTES} bytes");
        return Err(io::Error::other(cause));
    }
    let old = String::from_utf8_lossy(&old);
    let names_file = |line: &str| line.trim_end().trim_start_matches(['!', '/']) == SECRETS;
    if old.lines().any(names_file) {
        return Ok(false);
    }
    let mut file = OpenOptions::new().create(true).append(true).open(path)?;
    if !old.is_empty() && !old.ends_with('\n') {
        file.write_all(b"\n")?;
    }
    file.write_all(PATTERNS.as_bytes())?;
    file.sync_all()?;
    Ok(true)
}
