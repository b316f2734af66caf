//! The files of a release directory, and the batches in which the receiving script handles them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::directories::{Changes, Origin, relative};
use crate::state::manifest::{FileEntry, Manifest};

/// Up to this size, tar links the reused files. Above it their headers would be most of the archive.
const MAX_SMALL_FILES: usize = 200;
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
/// file under `links/`. A directory and an absent file are only lines of the plan.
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
    let has_content = !file.is_directory() && !file.is_absent();
    has_content.then_some(own).into_iter().chain(target)
}

impl DiskFile<'_> {
    /// The origin of this file, given that of its entry. A link's recorded target is not in the directory that is kept.
    pub fn origin(&self, of_entry: Origin) -> Origin {
        match of_entry {
            Origin::Keep if self.path.starts_with("links/") => Origin::Link,
            origin => origin,
        }
    }
}

pub(super) fn is_large(manifest: &Manifest) -> bool {
    manifest.files().nth(MAX_SMALL_FILES).is_some()
}

/// Groups the files, so that one process handles each group. A line has the tab-separated fields
/// `MODE OWNER SERVICE DELTA FULL PATH...`. `SERVICE` is set for files with an owner in that service's directory. `DELTA`
/// and `FULL` give the origin in each archive: `send`, `link` (by the script), or `-` if there is nothing to do.
pub(super) fn batches(manifest: &Manifest, changes: Option<&Changes<'_>>) -> String {
    // In a small release, the delta archive has the links.
    let links = if is_large(manifest) { "link" } else { "-" };
    let mut groups: BTreeMap<_, Vec<Cow<'_, str>>> = BTreeMap::new();
    for (name, service) in &manifest.services {
        for entry in &service.files {
            for file in on_disk(entry) {
                let origins = changes.map_or(("-", "-"), |changes| {
                    let delta = match file.origin(changes.origin_in_delta(name, entry)) {
                        Origin::Send => "send",
                        Origin::Link => links,
                        Origin::Keep => "-",
                    };
                    let is_sent = changes.origin_in_full(entry) == Origin::Send;
                    (delta, if is_sent { "send" } else { "link" })
                });
                let service = file.owner.and(relative(name, entry)).map(|_| name.as_str());
                let key = (file.mode, file.owner, service, origins);
                groups.entry(key).or_default().push(file.path);
            }
        }
    }
    let mut text = String::new();
    for ((mode, owner, service, (delta, full)), paths) in groups {
        let (owner, service) = (owner.unwrap_or("-"), service.unwrap_or("-"));
        let mut end = 0;
        for path in paths {
            if text.len() >= end {
                end = text.len().saturating_add(MAX_BATCH_BYTES);
                let _ = write!(text, "\n{mode:x}\t{owner}\t{service}\t{delta}\t{full}");
            }
            let _ = write!(text, "\t{path}");
        }
    }
    text
}
