//! Recognises the pointer that a checkout without Git LFS has in place of a file.

use std::io::{self, Read};

use camino::Utf8Path;

use crate::types::Digest;

/// The format keeps every pointer below this size.
pub(crate) const SIZE_LIMIT: u64 = 1024;
const VERSIONS: [&str; 2] = [
    "version https://git-lfs.github.com/spec/v1",
    "version https://hawser.github.com/spec/v1",
];

pub(crate) fn is_pointer(bytes: &[u8]) -> bool {
    bytes.starts_with(b"version https://")
        && (bytes.len() as u64) < SIZE_LIMIT
        && std::str::from_utf8(bytes).is_ok_and(has_pointer_lines)
}

fn has_pointer_lines(text: &str) -> bool {
    let lines = text.trim_end().lines();
    let lines: Vec<_> = lines.filter(|line| !line.starts_with("ext-")).collect();
    let [version, oid, size] = lines.as_slice() else {
        return false;
    };
    let (oid, size) = (oid.strip_prefix("oid sha256:"), size.strip_prefix("size "));
    VERSIONS.contains(version)
        && oid.is_some_and(|oid| oid.parse::<Digest>().is_ok())
        && size.is_some_and(|size| size.parse::<u64>().is_ok())
}

/// The first bytes of a file: enough for [`is_pointer`].
pub(in crate::mesh) fn read_start(file: impl Read) -> io::Result<Vec<u8>> {
    let mut start = Vec::with_capacity(1024);
    file.take(SIZE_LIMIT).read_to_end(&mut start)?;
    Ok(start)
}

/// The command that replaces the pointer at `path`, which is relative to `directory`. Without its filters in git's
/// configuration, the usual cause, `git lfs pull` leaves the pointer.
pub(crate) fn fetch_command(directory: &Utf8Path, path: &Utf8Path) -> &'static str {
    let is_submodule = |parent: &Utf8Path| {
        parent.file_name().is_some() && directory.join(parent).join(".git").exists()
    };
    if path.ancestors().skip(1).any(is_submodule) {
        "git submodule foreach --recursive 'git lfs install --local && git lfs pull'"
    } else {
        "git lfs install --local && git lfs pull"
    }
}
