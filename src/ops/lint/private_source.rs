//! Warns about private local files that become world-readable on machines.
//!
//! The local mode is not copied, because digests would then depend on the checkout's umask.

use std::collections::BTreeSet;

use camino::Utf8Path;

use crate::mesh::{FileContent, FileDeclaration, Loaded};
use crate::ops::sources::privacy::Restrictions;
use crate::ops::text::short_list;

/// One warning for all such files. A `mode` that is declared for a single file is taken as intended.
pub(super) fn run(directory: &Utf8Path, loaded: &Loaded) -> Option<String> {
    let mut restrictions = Restrictions::default();
    let mut exposed = |file: &FileDeclaration| match (&file.content, file.mode) {
        (FileContent::Source(path), None) => restrictions.on(directory, path),
        (FileContent::Source(path), Some(mode))
            if mode.bits() & 0o004 != 0 && loaded.directory_files.contains(path) =>
        {
            restrictions.on(directory, path)
        }
        (FileContent::Template(path), None) => {
            let restriction = restrictions.on(directory, path)?;
            // A template that reads a secret gets a private mode.
            let text = super::small_text(&directory.join(path)).unwrap_or_default();
            let reads_secret = ["secrets.", "secrets[", "bindings.", "bindings["]
                .iter()
                .any(|name| text.contains(name));
            (!reads_secret).then_some(restriction)
        }
        _ => None,
    };
    let files = loaded
        .mesh
        .services
        .values()
        .flat_map(|service| &service.files);
    let private: BTreeSet<_> = files.filter_map(&mut exposed).collect();
    (!private.is_empty()).then(|| {
        let private = private.iter().map(|it| format!("{} (mode {:04o})", it.path, it.mode));
        format!(
            "private source files become readable by every user on machines: set `mode` or `exclude` for {}",
            short_list(private)
        )
    })
}
