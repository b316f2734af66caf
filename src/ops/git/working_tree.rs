//! Compares the files of a working tree with the checked-out commit.

use std::collections::BTreeMap;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};

use super::run;

const TIMEOUT: Duration = Duration::from_secs(30);
const MAX_OUTPUT: u64 = 16 << 20;
/// Keeps a command line well below its limit.
const FILES_PER_COMMAND: usize = 200;

/// Blob IDs by path. `None` for an absent file.
pub(crate) type Blobs = BTreeMap<String, Option<String>>;

pub(crate) struct WorkingTree {
    pub top: Utf8PathBuf,
}

impl WorkingTree {
    pub fn containing(directory: &Utf8Path) -> Option<Self> {
        let top = text(directory, &["rev-parse", "--show-toplevel"])?;
        let top = Utf8Path::new(top.strip_suffix('\n')?);
        Some(Self {
            top: top.canonicalize_utf8().ok()?,
        })
    }

    /// The committed blobs of the tracked files that may have changed, by path from the top.
    pub fn changes(&self) -> Option<Blobs> {
        let arguments = [
            "diff-index",
            "--raw",
            "-z",
            "--no-abbrev",
            "--no-renames",
            "--ignore-submodules",
            "HEAD",
            "--",
        ];
        let output = text(&self.top, &arguments)?;
        let (mut fields, mut blobs) = (output.split('\0'), Blobs::new());
        while let (Some(change), Some(path)) = (fields.next(), fields.next()) {
            let blob = change.split(' ').nth(2).filter(|_| !change.ends_with('A'));
            blobs.insert(path.to_owned(), blob.map(str::to_owned));
        }
        Some(blobs)
    }
}

/// The blobs that committing `paths` would give. They are relative to `directory`, which needs no repository.
pub(crate) fn blobs<'a>(
    directory: &Utf8Path,
    paths: impl Iterator<Item = &'a String>,
) -> Option<Blobs> {
    let (files, absent): (Vec<_>, Vec<_>) = paths.partition(|path| directory.join(path).is_file());
    let mut blobs: Blobs = absent
        .into_iter()
        .map(|path| (path.clone(), None))
        .collect();
    for paths in files.chunks(FILES_PER_COMMAND) {
        let mut arguments = vec!["hash-object", "--"];
        arguments.extend(paths.iter().map(|path| path.as_str()));
        let ids = text(directory, &arguments)?;
        let found = paths.iter().zip(ids.lines());
        blobs.extend(found.map(|(path, id)| ((*path).clone(), Some(id.to_owned()))));
    }
    Some(blobs)
}

fn text(directory: &Utf8Path, arguments: &[&str]) -> Option<String> {
    let output = run(directory, arguments, TIMEOUT, MAX_OUTPUT)?;
    Some(String::from_utf8_lossy(&output).into_owned())
}
