//! The files of a release directory, and the batches in which the receiving script handles a large one.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;

use crate::state::manifest::{FileEntry, Manifest};
use crate::types::ReleasePath;

/// Smaller releases are faster without batches, each of which costs a few processes.
const MIN_BATCHED_FILES: usize = 200;
/// Half of the smallest limit that Linux puts on a command's arguments.
const MAX_BATCH_BYTES: usize = 64 * 1024;

/// A file in a release directory.
pub(super) struct DiskFile<'a> {
    pub path: Cow<'a, str>,
    /// The type and permission bits, as in `st_mode`.
    pub mode: u16,
    pub owner: Option<&'a str>,
    pub is_link: bool,
}

/// The files for a manifest entry. `sha256sum` cannot verify a symbolic link, so its target is also written to a regular
/// file under `links/`.
pub(super) fn on_disk(file: &FileEntry) -> impl Iterator<Item = DiskFile<'_>> {
    let own = DiskFile {
        path: file.path.as_str().into(),
        mode: 0o100_000 | file.mode,
        owner: file.owner.as_deref(),
        is_link: file.is_link(),
    };
    let target = file.is_link().then(|| DiskFile {
        path: format!("links/{}", file.path).into(),
        mode: 0o100_600,
        owner: None,
        is_link: false,
    });
    std::iter::once(own).chain(target)
}

/// The files of the release that a machine already has.
pub(super) struct BaseFiles<'a>(HashMap<&'a ReleasePath, &'a FileEntry>);

impl<'a> BaseFiles<'a> {
    pub fn of(base: Option<&'a Manifest>) -> Self {
        let files = base.into_iter().flat_map(Manifest::files);
        Self(files.map(|file| (&file.path, file)).collect())
    }

    /// Whether `new` can be a hard link to the existing file.
    pub fn has(&self, new: &FileEntry) -> bool {
        self.0.get(&new.path).is_some_and(|old| {
            (old.sha256, old.size, old.mode, &old.owner)
                == (new.sha256, new.size, new.mode, &new.owner)
        })
    }
}

pub(super) fn is_batched(manifest: &Manifest) -> bool {
    manifest.files().nth(MIN_BATCHED_FILES).is_some()
}

/// Groups the files by mode, owner and presence in `base`. A line has the tab-separated fields
/// `MODE OWNER same|new PATH...`. Empty for a small release.
pub(super) fn batches(manifest: &Manifest, base: Option<&Manifest>) -> String {
    let mut text = String::new();
    if !is_batched(manifest) {
        return text;
    }
    let base = BaseFiles::of(base);
    let mut groups: BTreeMap<_, Vec<Cow<'_, str>>> = BTreeMap::new();
    for entry in manifest.files() {
        let origin = if base.has(entry) { "same" } else { "new" };
        for file in on_disk(entry) {
            let key = (file.mode, file.owner.unwrap_or("-"), origin);
            groups.entry(key).or_default().push(file.path);
        }
    }
    for ((mode, owner, origin), paths) in groups {
        let mut end = 0;
        for path in paths {
            if text.len() >= end {
                end = text.len().saturating_add(MAX_BATCH_BYTES);
                let _ = write!(text, "\n{mode:x}\t{owner}\t{origin}");
            }
            let _ = write!(text, "\t{path}");
        }
    }
    text
}
