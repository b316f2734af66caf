//! Warns about private local files that become world-readable on machines.
//!
//! The local mode is not copied, because digests would then depend on the checkout's umask.

use std::collections::BTreeSet;
use std::sync::Arc;

use camino::Utf8Path;

use crate::compose::includes::exposed_templates;
use crate::compose::sources::Sources;
use crate::mesh::{FileContent, FileDeclaration, Loaded};
use crate::ops::sources::privacy::Restrictions;
use crate::ops::text::short_list;

/// One warning for all such files. A `mode` that is declared for a single file is taken as intended.
pub(super) fn run(
    directory: &Utf8Path,
    loaded: &Loaded,
    sources: &Arc<dyn Sources>,
) -> Option<String> {
    let mut restrictions = Restrictions::default();
    let mut exposed = |file: &FileDeclaration| match (&file.content, file.mode) {
        // The sources know the modes of the files that they have read.
        (FileContent::Source(path), _) if !sources.is_private(path) => None,
        (FileContent::Source(path), None) => restrictions.on(directory, path),
        (FileContent::Source(path), Some(mode))
            if mode.bits() & 0o004 != 0 && loaded.directory_files.contains(path) =>
        {
            restrictions.on(directory, path)
        }
        _ => None,
    };
    let files = loaded
        .mesh
        .services
        .values()
        .flat_map(|service| &service.files);
    let mut private: BTreeSet<_> = files.filter_map(&mut exposed).collect();
    for service in loaded.mesh.services.values() {
        let templates = exposed_templates(&loaded.mesh, service, sources);
        private.extend(
            templates
                .iter()
                .filter_map(|path| restrictions.on(directory, path)),
        );
    }
    (!private.is_empty()).then(|| {
        let private = private.iter().map(|file| format!("{} (mode {:04o})", file.path, file.mode));
        format!(
            "private source files become readable by every user on machines: set `mode` or `exclude` for {}",
            short_list(private)
        )
    })
}
