//! Warns about private `source` files that default to a world-readable mode on machines.
//!
//! The local mode is not copied, because digests would then depend on the checkout's umask.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;

use camino::Utf8Path;

use crate::mesh::{FileContent, Mesh};
use crate::ops::text::short_list;

/// One warning for all sources that have no declared `mode` and are not world-readable here.
pub(crate) fn private_sources(directory: &Utf8Path, mesh: &Mesh) -> Option<String> {
    let files = mesh.services.values().flat_map(|service| &service.files);
    let sources: BTreeSet<_> = files
        .filter_map(|file| match &file.content {
            FileContent::Source(path) if file.mode.is_none() => Some(path),
            _ => None,
        })
        .collect();
    let private: Vec<String> = sources
        .into_iter()
        .filter_map(|path| {
            let mode = directory.join(path).metadata().ok()?.mode() & 0o777;
            (mode & 0o004 == 0).then(|| format!("{path} (mode {mode:04o})"))
        })
        .collect();
    (!private.is_empty()).then(|| {
        format!(
            "private source files default to mode 0644 on machines, readable by every user: set `mode` for {}",
            short_list(private)
        )
    })
}
