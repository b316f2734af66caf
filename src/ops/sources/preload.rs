//! Hashes the files of directory sources in parallel, ahead of composition.

use std::collections::HashSet;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicU64, Ordering};

use camino::Utf8Path;
use rayon::prelude::*;

use super::{FsSources, HashedFile};
use crate::compose::sources::SourceError;
use crate::mesh::Loaded;
use crate::state::sent::Fleet;
use crate::store::{Change, Store, StoreError};
use crate::types::Digest;

/// The files read at once for storing, which have at most 16 MiB in memory.
const BATCH_FILES: usize = 256;
/// The new contents that a push keeps in memory before it stores them.
pub(crate) const MAX_HELD_BYTES: u64 = 4 * 1024 * 1024;

struct PreloadedFile<'a> {
    path: &'a Utf8Path,
    file: Result<HashedFile, SourceError>,
    /// The digest, if the store keeps files of this size and lacks this one.
    missing: Option<Digest>,
}

impl FsSources {
    /// Fills the cache. Files that the store already has are streamed if a machine needs them, so memory grows with the
    /// change and not with the tree.
    pub(crate) fn preload(&self, loaded: &Loaded, fleet: &Fleet) {
        self.add_to_cache(self.hash_all(loaded, fleet, u64::MAX).0);
    }

    /// Like [`Self::preload`], but does not keep a large change in memory. Returns its files, which
    /// [`Self::store_contents`] must store before they are sent.
    pub(crate) fn preload_for_push<'a>(
        &self,
        loaded: &'a Loaded,
        fleet: &Fleet,
    ) -> Vec<&'a Utf8Path> {
        let (files, missing_bytes) = self.hash_all(loaded, fleet, MAX_HELD_BYTES);
        let mut missing = Vec::new();
        if missing_bytes > MAX_HELD_BYTES {
            missing.extend(
                files
                    .iter()
                    .filter_map(|entry| Some((entry.missing?, entry.path))),
            );
        }
        self.add_to_cache(files);
        // In any other order than that of the store's keys, each commit would rewrite pages all over the database.
        missing.sort_unstable_by_key(|(digest, _)| *digest);
        missing.into_iter().map(|(_, path)| path).collect()
    }

    /// Returns the files, and the total size of the missing ones. Up to `limit` bytes of those stay in memory.
    fn hash_all<'a>(
        &self,
        loaded: &'a Loaded,
        fleet: &Fleet,
        limit: u64,
    ) -> (Vec<PreloadedFile<'a>>, u64) {
        if loaded.directory_files.is_empty() {
            return (Vec::new(), 0);
        }
        let (stored, total) = (stored_contents(fleet), AtomicU64::new(0));
        let mut paths: Vec<_> = loaded.directory_files.iter().collect();
        // Neighbours share directory lookups and read-ahead.
        paths.sort_unstable_by_key(|path| path.as_str());
        let files = paths.into_par_iter().map(|path| {
            let (mut file, mut missing) = (self.read_file(path), None);
            if let Ok(HashedFile { source, .. }) = &mut file {
                source.bytes.take_if(|_| stored.contains(&source.digest));
                if source.bytes.is_some() {
                    missing = Some(source.digest);
                    let before = total.fetch_add(source.size, Ordering::Relaxed);
                    source.bytes.take_if(|_| before > limit);
                }
            }
            PreloadedFile {
                path,
                file,
                missing,
            }
        });
        (files.collect(), total.into_inner())
    }

    /// Reads the files again and stores them, after which they are streamed too. A push deletes the contents that no
    /// release uses.
    pub(crate) fn store_contents(
        &self,
        store: &mut dyn Store,
        paths: &[&Utf8Path],
    ) -> Result<(), StoreError> {
        let (mut changes, mut held) = (Vec::new(), 0);
        for batch in paths.chunks(BATCH_FILES) {
            let files = batch.par_iter().map(|&path| PreloadedFile {
                path,
                file: self.read_file(path),
                missing: None,
            });
            let mut files: Vec<_> = files.collect();
            for HashedFile { source, .. } in files.iter_mut().flat_map(|entry| &mut entry.file) {
                if let Some(bytes) = source.bytes.take() {
                    held += source.size;
                    changes.push(Change::Content(source.digest, bytes));
                }
            }
            self.add_to_cache(files);
            if held > MAX_HELD_BYTES {
                store.commit(&std::mem::take(&mut changes))?;
                held = 0;
            }
        }
        if changes.is_empty() {
            Ok(())
        } else {
            store.commit(&changes)
        }
    }

    fn add_to_cache(&self, files: Vec<PreloadedFile<'_>>) {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let files = files.into_iter();
        cache
            .files
            .extend(files.map(|entry| (entry.path.to_string(), entry.file)));
    }
}

/// Digests of files that this store composed and sent, from one machine of each service.
fn stored_contents(fleet: &Fleet) -> HashSet<Digest> {
    let (mut stored, mut services) = (HashSet::new(), HashSet::new());
    for sent in fleet.values().filter_map(|machine| machine.sent.as_ref()) {
        let Some(masks) = sent.manifest.masks() else {
            continue;
        };
        for (name, service) in &sent.manifest.services {
            if services.insert(name) {
                // A file kept from another store's release has a mask, and no stored content.
                let digests = service.files.iter().map(|file| file.sha256);
                stored.extend(digests.filter(|digest| !masks.contains_key(digest)));
            }
        }
    }
    stored
}
