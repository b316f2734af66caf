//! Names the committed files that `gitignore = true` skips. They are not sent unasked, since one may be a database or
//! a secret.

mod build_context;

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;

use crate::git::ignored_tracked_files;
use crate::mesh::image::ImageSource;
use crate::mesh::{IgnoredFile, Loaded};
use crate::ops::text::{list, short_list};

/// For more files, the patterns name their directories.
const MAX_EXACT_FILES: usize = 50;

pub(super) fn run(directory: &Utf8Path, loaded: &Loaded) -> Vec<String> {
    let (mut tracked, mut warnings) = (BTreeMap::new(), Vec::new());
    for (name, service) in &loaded.mesh.services {
        if let Some(ImageSource::Build(context)) = &service.image_source {
            warnings.extend(build_context::exposed_secrets(directory, name, context));
            warnings.extend(build_context::missed_files(name, context));
        }
        for source in &service.gitignore_sources {
            let paths = tracked
                .entry(&source.path)
                .or_insert_with(|| ignored_tracked_files(&directory.join(&source.path)));
            let mut files = source.ignored(directory, paths.iter()).unwrap_or_default();
            files.retain(|file| !IgnoredFile::belongs_to_editor(file.path));
            if !files.is_empty() {
                warnings.push(format!(
                    "`gitignore` keeps committed files in \"{}\" from {name}: {}; {}",
                    source.path,
                    short_list(files.iter().map(|file| file.path)),
                    remedy(&files)
                ));
            }
        }
    }
    warnings
}

fn remedy(files: &[IgnoredFile<'_>]) -> String {
    let is_exact = files.len() <= MAX_EXACT_FILES;
    let entries: Vec<_> = files
        .iter()
        .map(|file| IgnoredFile {
            path: if is_exact { file.path } else { file.skipped },
            skipped: file.skipped,
        })
        .collect();
    let paths: BTreeSet<_> = entries.iter().map(IgnoredFile::pattern).collect();
    let sending = IgnoredFile::exemptions(&entries).into_iter();
    let sent = if is_exact {
        "them"
    } else {
        "their whole directories"
    };
    format!(
        "end `exclude` with `{}` to send {sent}, or with `{}` to skip them",
        list(sending.map(toml::Value::String)),
        list(paths.iter().cloned().map(toml::Value::String))
    )
}
