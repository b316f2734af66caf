//! Classifies a service's files by their path in the release. See [`super::render`] for the layout.

use std::collections::BTreeMap;

use crate::state::manifest::{FileEntry, ServiceManifest, Step};
use crate::types::{ReleasePath, ServiceName};

/// The addresses that an opened server admits.
/// A file and not part of the script, because a consumer's new machine waits for the provider's files that name it.
pub(crate) const CLIENTS_FILE: &str = "grid-clients";

/// Whether grid writes the file at `path` in a service's directory.
pub(crate) fn is_generated(service: &ServiceName, path: &str) -> bool {
    let extension = path.strip_prefix(service.as_str());
    let prefixes = ["bindings/", "grants.", ".container", CLIENTS_FILE];
    matches!(extension, Some(".env" | ".docker.env"))
        || prefixes.iter().any(|prefix| path.starts_with(prefix))
}

/// Files by path.
pub type FilesByPath<'a> = BTreeMap<&'a ReleasePath, &'a FileEntry>;

/// The files of a service, grouped by role.
#[derive(Debug, Default)]
pub struct Parts<'a> {
    /// The declared files.
    pub own: FilesByPath<'a>,
    /// The step scripts, and the drop-ins that grid adds to units.
    pub commands: FilesByPath<'a>,
    /// The grant list, and the empty list used on removal.
    pub list: FilesByPath<'a>,
    /// The binding files and the environment file.
    pub bound: FilesByPath<'a>,
}

impl<'a> Parts<'a> {
    /// Groups the files. `is_bound` is true if this version of the service, or the one it is compared with, has
    /// bindings.
    pub fn of(name: &ServiceName, service: &'a ServiceManifest, is_bound: bool) -> Self {
        let list = service.grant_file(name).map(|file| &file.path);
        let bindings = format!("services/{name}/bindings/");
        let environments = ["env", "docker.env"].map(|end| format!("services/{name}/{name}.{end}"));
        let commands = format!("commands/{name}/");
        let empty = Step::empty_path(name);
        // A map is built much faster from a sorted list than by insertions.
        let [mut in_list, mut in_commands, mut bound, mut own] = [const { Vec::new() }; 4];
        for file in &service.files {
            let path = file.path.as_str();
            let part = if Some(&file.path) == list || path == empty {
                &mut in_list
            } else if path.starts_with(&commands) || file.numbers_first_copy() {
                &mut in_commands
            } else if is_bound
                && (path.starts_with(&bindings) || environments.iter().any(|file| path == file))
            {
                &mut bound
            } else {
                &mut own
            };
            part.push((&file.path, file));
        }
        Self {
            list: in_list.into_iter().collect(),
            commands: in_commands.into_iter().collect(),
            bound: bound.into_iter().collect(),
            own: own.into_iter().collect(),
        }
    }
}
