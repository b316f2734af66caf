//! Finds the local files that other users cannot read.

use std::collections::HashMap;
use std::os::unix::fs::MetadataExt as _;

use camino::{Utf8Path, Utf8PathBuf};

/// The file or directory whose mode keeps other users out.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Restriction {
    pub path: Utf8PathBuf,
    pub mode: u32,
}

/// Caches the restrictions of the files below a declaration's directory, whose own mode does not count.
#[derive(Default)]
pub(crate) struct Restrictions(HashMap<String, Option<Restriction>>);

impl Restrictions {
    /// The outermost restriction on `path`, which is relative to `directory`.
    pub fn on(&mut self, directory: &Utf8Path, path: &Utf8Path) -> Option<Restriction> {
        path.file_name()?;
        if let Some(known) = self.0.get(path.as_str()) {
            return known.clone();
        }
        let parent = path.parent().filter(|_| path.is_relative());
        let found = parent
            .and_then(|parent| self.on(directory, parent))
            .or_else(|| {
                let metadata = directory.join(path).metadata().ok()?;
                let needed = if metadata.is_dir() { 0o001 } else { 0o004 };
                (metadata.mode() & needed == 0).then(|| Restriction {
                    path: path.to_owned(),
                    mode: metadata.mode() & 0o777,
                })
            });
        self.0.insert(path.to_string(), found.clone());
        found
    }

    /// Whether anything restricts the file `path`, whose own mode is known.
    pub fn covers(&mut self, directory: &Utf8Path, path: &Utf8Path, mode: u32) -> bool {
        let parent = path.parent().filter(|_| path.is_relative());
        mode & 0o004 == 0 || parent.is_some_and(|parent| self.on(directory, parent).is_some())
    }
}
