//! Opens a tar file whose headers fit in memory. The reader loads a long name or an extended header whole.

use std::fs::File;
use std::io;
use std::path::Path;

const MAX_EXTENSION_BYTES: u64 = 8192;

pub(crate) fn open(path: &Path) -> io::Result<tar::Archive<File>> {
    let mut archive = tar::Archive::new(File::open(path)?);
    // The caller's own pass reports a damaged header.
    for entry in archive.entries_with_seek()?.raw(true).map_while(Result::ok) {
        if !entry.header().entry_type().is_file() && entry.size() > MAX_EXTENSION_BYTES {
            return Err(io::Error::other("a tar header exceeds 8 KiB"));
        }
    }
    File::open(path).map(tar::Archive::new)
}
