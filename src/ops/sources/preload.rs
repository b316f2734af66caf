//! Hashes the files of directory sources in parallel, ahead of composition.

use std::collections::HashSet;
use std::sync::PoisonError;

use rayon::prelude::*;

use super::FsSources;
use crate::mesh::Loaded;
use crate::state::sent::Fleet;
use crate::types::Digest;

impl FsSources {
    /// Fills the cache. Files that the store already has are streamed if a machine needs them, so memory grows with the
    /// change and not with the tree.
    pub(crate) fn preload(&self, loaded: &Loaded, fleet: &Fleet) {
        if loaded.directory_files.is_empty() {
            return;
        }
        let stored = stored_contents(fleet);
        let files = loaded.directory_files.par_iter().map(|path| {
            let file = self.read_file(path).map(|mut file| {
                file.bytes.take_if(|_| stored.contains(&file.digest));
                file
            });
            (path.as_str().to_owned(), file)
        });
        let files: Vec<_> = files.collect();
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cache.files.extend(files);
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
