//! The hint for a store in which a command under `sudo` has left files of root.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::unistd::{Uid, User};

use crate::ops::text::{quoted, short_list};

const MAX_VISITED_FILES: usize = 100_000;

/// `denied` is the store's directory, or a file in it. `None` unless the store is this user's, and root owns part of it.
pub(super) fn chown_hint(denied: &Path) -> Option<String> {
    let is_store = |path: &&Path| path.ends_with(".grid") || path.join("witness").exists();
    let store = denied.ancestors().find(is_store)?;
    let owner = |path: &Path| Some(Uid::from_raw(path.metadata().ok()?.uid()));
    let user = Uid::effective();
    // If the first push ran under sudo, root owns the directory too.
    let mut owners = store.ancestors().take(2).filter_map(owner);
    if owners.find(|owner| !owner.is_root()) != Some(user) {
        return None;
    }
    let entries = walkdir::WalkDir::new(store).sort_by_file_name().into_iter();
    let files: Vec<_> = entries
        .take(MAX_VISITED_FILES)
        .flatten()
        .filter_map(|entry| {
            let relative = entry.path().strip_prefix(store.parent()?).ok()?;
            owner(entry.path())?
                .is_root()
                .then(|| relative.display().to_string())
        })
        .collect();
    let name = User::from_uid(user).ok().flatten();
    (!files.is_empty()).then(|| {
        format!(
            "root owns {}: run `sudo chown -R {} {}`, and then run grid without sudo",
            short_list(files),
            name.map_or_else(|| user.to_string(), |user| quoted(&user.name)),
            quoted(&store.to_string_lossy())
        )
    })
}
