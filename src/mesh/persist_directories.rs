//! Compares the entries of `persist` with the checkout, where an empty or ignored directory is not delivered.

use camino::{Utf8Path, Utf8PathBuf};

use super::persist::PersistentPath;
use super::{FilePath, Loaded, Service};
use crate::types::ServiceName;

/// The entries that declare files, and are not delivered. Such an entry is a link to nothing.
pub(crate) fn undelivered_files(service: &Service) -> impl Iterator<Item = &PersistentPath> {
    let is_delivered = |entry: &PersistentPath| {
        let mut files = service.files.iter();
        files.any(|file| matches!(&file.path, FilePath::Release(path) if *path == entry.path))
    };
    let entries = service.persist.iter();
    entries.filter(move |entry| !entry.is_directory && !is_delivered(entry))
}

/// The places in the checkout that correspond to `entry`.
pub(crate) fn local_paths(
    directory: &Utf8Path,
    loaded: &Loaded,
    name: &ServiceName,
    entry: &PersistentPath,
) -> Vec<Utf8PathBuf> {
    let path = Utf8Path::new(entry.path.as_str());
    let sources = loaded.source_directories.get(name).into_iter().flatten();
    let in_sources = sources.filter_map(|source| {
        let rest = path.strip_prefix(&source.destination).ok()?;
        Some(directory.join(&source.path).join(rest))
    });
    let paths: Vec<_> = in_sources.collect();
    // Without a source directory at or above the entry, the project's root stands for the service's.
    if paths.is_empty() {
        vec![directory.join(path)]
    } else {
        paths
    }
}

/// The entries that declare files where the checkout has a directory. A push inspects them.
pub(crate) fn directories_without_slash(
    directory: &Utf8Path,
    loaded: &Loaded,
) -> Vec<(ServiceName, String)> {
    let mut found = Vec::new();
    for (name, service) in &loaded.mesh.services {
        for entry in undelivered_files(service) {
            if local_paths(directory, loaded, name, entry)
                .iter()
                .any(|path| path.is_dir())
            {
                found.push((name.clone(), entry.to_string()));
            }
        }
    }
    found
}
