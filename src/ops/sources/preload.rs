//! Hashes the files of directory sources in parallel, ahead of composition.

use std::collections::HashSet;
use std::convert::Infallible;
use std::sync::PoisonError;

use rayon::prelude::*;

use super::{FsSources, HashedFile};
use crate::mesh::Loaded;
use crate::state::sent::Fleet;
use crate::store::{Change, Store, StoreError};
use crate::types::Digest;

/// The files read at once, which have at most 16 MiB in memory.
const BATCH_FILES: usize = 256;
/// The new contents that a push keeps in memory before it stores them.
const MAX_HELD_BYTES: u64 = 4 * 1024 * 1024;

impl FsSources {
    /// Fills the cache. Files that the store already has are streamed if a machine needs them, so memory grows with the
    /// change and not with the tree.
    pub(crate) fn preload(&self, loaded: &Loaded, fleet: &Fleet) {
        let Ok(()) = self.preload_with(loaded, fleet, |_| Ok::<_, Infallible>(()));
    }

    /// Like [`Self::preload`], but stores the contents of a large change at once, and then streams those files too.
    /// A push deletes the contents that no release uses.
    pub(crate) fn preload_into(
        &self,
        store: &mut dyn Store,
        loaded: &Loaded,
        fleet: &Fleet,
    ) -> Result<(), StoreError> {
        self.preload_with(loaded, fleet, |files| {
            let held = files
                .iter()
                .map(|file| &file.source)
                .filter(|file| file.bytes.is_some());
            if held.map(|file| file.size).sum::<u64>() <= MAX_HELD_BYTES {
                return Ok(());
            }
            let contents = (files.iter_mut()).filter_map(|file| {
                Some(Change::Content(
                    file.source.digest,
                    file.source.bytes.take()?,
                ))
            });
            store.commit(&contents.collect::<Vec<_>>())
        })
    }

    /// After each batch, passes the files whose content is in memory to `offload`, which may take it.
    fn preload_with<E>(
        &self,
        loaded: &Loaded,
        fleet: &Fleet,
        mut offload: impl FnMut(&mut [HashedFile]) -> Result<(), E>,
    ) -> Result<(), E> {
        if loaded.directory_files.is_empty() {
            return Ok(());
        }
        let stored = stored_contents(fleet);
        let paths: Vec<_> = loaded.directory_files.iter().collect();
        let (mut files, mut held) = (Vec::with_capacity(paths.len()), Vec::new());
        let mut held_paths = Vec::new();
        for batch in paths.chunks(BATCH_FILES) {
            let read = batch.par_iter().map(|path| {
                let file = self.read_file(path).map(|mut file| {
                    file.source
                        .bytes
                        .take_if(|_| stored.contains(&file.source.digest));
                    file
                });
                (path.as_str().to_owned(), file)
            });
            for (path, file) in read.collect::<Vec<_>>() {
                match file {
                    Ok(file) if file.source.bytes.is_some() => {
                        held_paths.push(path);
                        held.push(file);
                    }
                    file => files.push((path, file)),
                }
            }
            offload(&mut held)?;
            if held.iter().all(|file| file.source.bytes.is_none()) {
                files.extend(held_paths.drain(..).zip(held.drain(..).map(Ok)));
            }
        }
        files.extend(held_paths.into_iter().zip(held.into_iter().map(Ok)));
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cache.files.extend(files);
        Ok(())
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
