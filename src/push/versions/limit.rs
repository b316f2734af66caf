//! The limit on the large files that are kept with one version.

use std::collections::BTreeMap;

use camino::Utf8Path;

use crate::compose::render::MAX_STORED_BYTES;
use crate::state::version::Version;
use crate::types::{Digest, ServiceName};

const MIB: u64 = 1024 * 1024;

/// The total size of the files, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::push) struct SizeLimit(u64);

impl SizeLimit {
    const SMALL: Self = Self(8 * MIB);
    const LARGE: Self = Self(256 * MIB);

    pub fn of(version: &Version, has_policy: bool, has_small_store: bool) -> Self {
        let application = version.definition.application.as_ref();
        let has_processes = application.is_some_and(|application| !application.run.is_empty());
        if has_policy || (has_processes && !has_small_store) {
            Self::LARGE
        } else {
            Self::SMALL
        }
    }

    /// The large files of `version` that fit, smallest first.
    pub(super) fn select(self, version: &Version) -> Vec<(&Utf8Path, Digest, u64)> {
        let large = version
            .sources()
            .filter(|(.., size)| *size > MAX_STORED_BYTES);
        let by_size: BTreeMap<_, _> = large
            .map(|(path, digest, size)| ((size, digest), path))
            .collect();
        let fitting = by_size
            .into_iter()
            .scan(self.0, |left, ((size, digest), path)| {
                *left = left.checked_sub(size)?;
                Some((path, digest, size))
            });
        fitting.collect()
    }

    /// Whether the smaller limit, as of an earlier grid or another store, would have kept fewer files of `version`.
    pub(super) fn keeps_more_of(self, version: &Version) -> bool {
        self != Self::SMALL && self.select(version).len() > Self::SMALL.select(version).len()
    }

    /// The warning for a version that was `stored` without all of its files.
    pub fn warning(self, service: &ServiceName, stored: &Version) -> Option<String> {
        let missing = stored.sources().filter(|(_, digest, size)| {
            *size > MAX_STORED_BYTES && !stored.large_files.contains_key(digest)
        });
        let (path, digest, _) = missing.max_by_key(|(.., size)| *size)?;
        let cause = if self
            .select(stored)
            .iter()
            .any(|(_, other, _)| *other == digest)
        {
            "changed during the push".to_owned()
        } else {
            format!(
                "is beyond the limit of {} MiB for one version",
                self.0 / MIB
            )
        };
        Some(format!(
            "cannot keep this version of {service}: {path} {cause}, so a rollback to it needs the same file in the checkout"
        ))
    }
}
