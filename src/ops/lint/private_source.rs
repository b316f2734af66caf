//! Warns about private local files that become world-readable on machines, where that is no cause for a refusal.

use std::collections::BTreeSet;
use std::sync::Arc;

use camino::Utf8Path;

use crate::compose::includes::exposed_templates;
use crate::compose::render::private_directories::is_private_by_default;
use crate::compose::sources::Sources;
use crate::mesh::{FileContent, Loaded};
use crate::ops::private_sources::{has_declared_mode, has_telling_modes, is_reachable};
use crate::ops::sources::privacy::Restrictions;
use crate::ops::text::short_list;

/// One warning for all such files. A `mode` that is declared for a single file is taken as intended.
pub(super) fn run(
    directory: &Utf8Path,
    loaded: &Loaded,
    sources: &Arc<dyn Sources>,
) -> Option<String> {
    let (mut restrictions, mut private) = (Restrictions::default(), BTreeSet::new());
    let is_refused = has_telling_modes(directory, loaded);
    for service in loaded.mesh.services.values() {
        let is_closed =
            (service.is_private).unwrap_or_else(|| is_private_by_default(&loaded.mesh, service));
        for file in service
            .files
            .iter()
            .filter(|file| is_reachable(is_closed, file))
        {
            let FileContent::Source(path) = &file.content else {
                continue;
            };
            let is_exposed = match file.mode {
                Some(mode) if has_declared_mode(loaded, service, file, path) => {
                    mode.bits() & 0o004 != 0 && loaded.directory_files.contains(path)
                }
                _ => !is_refused,
            };
            // The sources know the modes of the files that they have read.
            if is_exposed && sources.is_private(path) {
                private.extend(restrictions.on(directory, path));
            }
        }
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
