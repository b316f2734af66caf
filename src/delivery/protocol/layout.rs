//! The files of a release directory, and the batches in which the receiving script handles them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::directories::{Changes, Origin, relative};
use super::plan::Plan;
use crate::state::manifest::{FileEntry, Manifest};
use crate::types::file::LARGE_FILE_BYTES;
use crate::types::{Digest, ServiceName};

/// Up to this size, tar links the reused files. Above it their headers would be most of the archive.
const MAX_SMALL_FILES: usize = 200;
/// In a large release, the receiver takes the paths of a service with more files than this from the plan.
const MAX_LISTED_FILES: usize = 64;
/// Verifying an unchanged service with few files and fewer bytes than this costs less than leaving it out.
const MIN_SKIPPED_BYTES: u64 = 1024 * 1024;
/// The receiver's search for a file's last verification takes linear time.
const MAX_LARGE_FILES: usize = 500;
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

/// The fields that the files of a batch share: mode, owner, service, and origin in the delta and in the full archive.
type Key<'a> = (
    u16,
    Option<&'a str>,
    Option<&'a str>,
    (&'static str, &'static str),
);

fn fields(&(mode, owner, service, (delta, full)): &Key<'_>) -> String {
    let (owner, service) = (owner.unwrap_or("-"), service.unwrap_or("-"));
    format!("{mode:x}\t{owner}\t{service}\t{delta}\t{full}")
}

/// The files of a release, grouped so that one process handles each group.
#[derive(Default)]
pub(super) struct Batches {
    /// A line has the tab-separated fields `MODE OWNER SERVICE DELTA FULL PATH...`. `SERVICE` is set for files with an
    /// owner in that service's directory. `DELTA` and `FULL` give the origin in each archive: `send`, `link` (by the
    /// script), or `-` if there is nothing to do.
    pub listed: String,
    /// The batches whose paths the receiver takes from the plan, one line per service: `NAME OFFSET LENGTH DIGEST`, then
    /// `BYTES MODE OWNER SERVICE DELTA FULL` for each batch. The paths are those of the sorted plan lines in that range,
    /// each followed by a tab, and `DIGEST` is their hash.
    pub indexed: String,
    /// The plan lines in those ranges whose files are in `listed` instead.
    pub unindexed: String,
}

impl Batches {
    /// Without `send`, every path is listed, so that a damaged plan hides no drift.
    pub fn of(manifest: &Manifest, send: Option<(&Changes<'_>, &Plan)>) -> Self {
        let is_large = is_large(manifest);
        // In a small release, the delta archive has the links.
        let links = if is_large { "link" } else { "-" };
        let mut batches = Self::default();
        let mut groups: BTreeMap<Key<'_>, Vec<Cow<'_, str>>> = BTreeMap::new();
        for (name, service) in &manifest.services {
            let mut files = Vec::new();
            for entry in &service.files {
                for file in on_disk(entry) {
                    let origins = send.map_or(("-", "-"), |(changes, _)| {
                        let delta = match file.origin(changes.origin_in_delta(name, entry)) {
                            Origin::Send => "send",
                            Origin::Link => links,
                            Origin::Keep => "-",
                        };
                        let is_sent = changes.origin_in_full(entry) == Origin::Send;
                        (delta, if is_sent { "send" } else { "link" })
                    });
                    let service = file.owner.and(relative(name, entry)).map(|_| name.as_str());
                    files.push(((file.mode, file.owner, service, origins), file.path));
                }
            }
            if let Some((_, plan)) = send.filter(|_| is_large && files.len() > MAX_LISTED_FILES) {
                files = batches.index(name, plan, files);
            }
            for (key, path) in files {
                groups.entry(key).or_default().push(path);
            }
        }
        for (key, paths) in groups {
            let (text, mut end) = (&mut batches.listed, 0);
            for path in paths {
                if text.len() >= end {
                    end = text.len().saturating_add(MAX_BATCH_BYTES);
                    let _ = write!(text, "\n{}", fields(&key));
                }
                let _ = write!(text, "\t{path}");
            }
        }
        batches
    }

    /// Indexes the files in the service's directory that have the most common origins, and returns the others.
    fn index<'a>(
        &mut self,
        name: &ServiceName,
        plan: &Plan,
        files: Vec<(Key<'a>, Cow<'a, str>)>,
    ) -> Vec<(Key<'a>, Cow<'a, str>)> {
        let mut counts = BTreeMap::new();
        for ((.., origins), path) in &files {
            if path.starts_with("services/") {
                *counts.entry(*origins).or_insert(0_usize) += 1;
            }
        }
        let common = counts.into_iter().max_by_key(|(_, count)| *count);
        let (Some((common, _)), Some(section)) = (common, plan.sections.get(name)) else {
            return files;
        };
        let mut groups: BTreeMap<Key<'_>, Vec<Cow<'_, str>>> = BTreeMap::new();
        let mut others = Vec::new();
        for (key, path) in files {
            let (mode, owner, _, origins) = key;
            if origins == common && path.starts_with("services/") {
                groups.entry(key).or_default().push(path);
            } else {
                let owner = owner.unwrap_or("-");
                let _ = writeln!(self.unindexed, "F\t{mode:x}\t{owner}\t{name}\t{path}");
                others.push((key, path));
            }
        }
        // The order of the plan's lines under `LC_ALL=C sort`.
        let mut groups: Vec<_> = groups.into_iter().collect();
        groups.sort_by_cached_key(|(key, _)| fields(key));
        let (mut text, mut sizes) = (String::new(), String::new());
        for (key, mut paths) in groups {
            paths.sort_unstable();
            let (mut start, mut paths) = (text.len(), paths.iter().peekable());
            while let Some(path) = paths.next() {
                text.extend([&**path, "\t"]);
                if text.len() - start >= MAX_BATCH_BYTES || paths.peek().is_none() {
                    let _ = write!(sizes, "\t{}\t{}", text.len() - start, fields(&key));
                    start = text.len();
                }
            }
        }
        let (range, digest) = (&section.plan, Digest::of(text.as_bytes()));
        let _ = writeln!(
            self.indexed,
            "{name}\t{}\t{}\t{digest}{sizes}",
            range.start,
            range.len()
        );
        others
    }
}

/// The checksum lines of the largest files, whose verification the machine records.
#[derive(Default)]
pub(super) struct LargeFiles {
    pub in_release: Vec<String>,
    /// For their copies at absolute paths.
    pub installed: Vec<String>,
}

impl LargeFiles {
    pub fn of(manifest: &Manifest) -> Self {
        let mut files: Vec<_> = manifest
            .files()
            .filter(|file| file.size >= LARGE_FILE_BYTES)
            .collect();
        files.sort_by_key(|file| std::cmp::Reverse(file.size));
        let mut lines = Self::default();
        for file in files.into_iter().take(MAX_LARGE_FILES) {
            let digest = file.sha256;
            lines.in_release.push(format!("{digest}  ./{}", file.path));
            if let Some(path) = &file.install {
                lines.installed.push(format!("{digest}  {path}"));
            }
        }
        lines
    }
}

/// The unchanged services that a delta need not verify, since it does not restart them.
pub(super) fn skippable<'a>(manifest: &'a Manifest, changes: &Changes<'_>) -> Vec<&'a ServiceName> {
    let services = manifest.services.iter().filter(|(name, service)| {
        let bytes = (service.files.iter()).fold(0_u64, |sum, file| sum.saturating_add(file.size));
        let old = changes.base().and_then(|base| base.services.get(*name));
        (service.files.len() > MAX_LISTED_FILES || bytes >= MIN_SKIPPED_BYTES)
            && changes.kept.contains_key(*name)
            && changes.has_same_files(name, service)
            && old.is_some_and(|old| old.again == service.again)
    });
    services.map(|(name, _)| name).collect()
}

/// The parts of `sums` outside the directories of the services `skipped`, as lines `OFFSET LENGTH`.
pub(super) fn verified_ranges(plan: &Plan, skipped: &[&ServiceName]) -> Vec<String> {
    let sections = skipped.iter().filter_map(|name| plan.sections.get(*name));
    let gaps = sections.map(|section| section.sums.clone());
    let (mut ranges, mut start) = (Vec::new(), 0);
    for gap in gaps.chain(std::iter::once(plan.sums.len()..plan.sums.len())) {
        if gap.start > start {
            ranges.push(format!("{start} {}", gap.start - start));
        }
        start = gap.end;
    }
    ranges
}
