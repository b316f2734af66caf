//! The paths and contents of declared files, for the lints that read them.

use camino::Utf8Path;

use crate::mesh::FilePath;

const MAX_SCANNED_BYTES: u64 = 1 << 20;

/// The content of a text file that is small enough to be a template.
pub(super) fn small_text(path: &Utf8Path) -> Option<String> {
    let metadata = path.metadata().ok()?;
    let is_small = metadata.is_file() && metadata.len() <= MAX_SCANNED_BYTES;
    is_small.then(|| std::fs::read_to_string(path).ok())?
}

pub(super) fn path_text(path: &FilePath) -> &str {
    match path {
        FilePath::Release(path) => path.as_str(),
        FilePath::Absolute(path) => path.as_str(),
    }
}
