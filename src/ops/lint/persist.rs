//! Lints for `persist`.

use camino::Utf8Path;

use crate::mesh::engine_option::Mount;
use crate::mesh::persist::suggests_uploads;
use crate::mesh::persist_directories::{local_paths, undelivered_files};
use crate::mesh::{Loaded, corrections};
use crate::ops::text::short_list;
use crate::types::ServiceName;

/// Warns about services whose machines each keep their own copy of the persistent data.
pub(super) fn unshared_data(loaded: &Loaded) -> Vec<String> {
    let services = loaded.mesh.services.values();
    services
        .filter(|service| service.nodes.len() > 1)
        .filter_map(|service| {
            let paths = &service.persist;
            (!paths.is_empty()).then(|| {
                format!(
                    "{} has `persist` and {} machines: each keeps its own {}, and nothing is copied between them",
                    service.name,
                    service.nodes.len(),
                    short_list(paths)
                )
            })
        })
        .collect()
}

/// Names the writable mounts of a service's `image.options`.
pub(crate) fn unsaved_mounts(loaded: &Loaded, name: &ServiceName) -> Vec<String> {
    let mounts = loaded.mesh.application(name).mounts();
    let describe = |mount: Mount<'_>| {
        format!(
            "{name} can write to {} on its machine, which grid does not back up or move: put data in `persist`, or make the mount read-only",
            mount.source
        )
    };
    mounts.filter(Mount::may_have_data).map(describe).collect()
}

/// Warns about services whose two overlapping instances share a persistent directory that may have a database.
pub(super) fn shared_by_overlap(loaded: &Loaded) -> Vec<String> {
    let services = loaded.mesh.services.iter().filter(|(_, service)| {
        let names_sqlite = service.application.env.values().any(|value| {
            value.contains("sqlite") || value.contains(".db") && value.contains("storage/app/")
        });
        service
            .persist
            .iter()
            .any(|entry| names_sqlite || !suggests_uploads(entry.path.as_str()))
            && service
                .application
                .web
                .as_ref()
                .is_some_and(|web| web.overlap.is_some())
    });
    services.map(|(name, service)| format!("with `overlap`, two instances of {name} use {} at once: that suits uploads, but may corrupt a database there", short_list(&service.persist))).collect()
}

/// Warns about entries that only look like directories, or like the mounts of a container.
pub(super) fn directories_without_slash(directory: &Utf8Path, loaded: &Loaded) -> Vec<String> {
    let mut warnings = Vec::new();
    for (name, service) in &loaded.mesh.services {
        for entry in &service.persist {
            let path = entry.path.as_str();
            let looks_like_directory = || {
                matches!(Utf8Path::new(path).extension(), None | Some("d"))
                    && undelivered_files(service).any(|file| file == entry)
                    && !local_paths(directory, loaded, name, entry)
                        .iter()
                        .any(|path| path.exists())
            };
            let problem = if path.contains(":/") {
                "as one path, not as SOURCE:TARGET"
            } else if looks_like_directory() {
                "as a file, so nothing can be stored below it"
            } else {
                continue;
            };
            let corrected = corrections::directory(path, false);
            warnings.push(format!("`persist` of {name} takes \"{entry}\" {problem}: for a directory, write {corrected}"));
        }
    }
    warnings
}
