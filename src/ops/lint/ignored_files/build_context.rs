//! Compares the context of an image's build with a clean clone.

use std::collections::BTreeSet;

use camino::Utf8Path;

use crate::git;
use crate::mesh::image::BuildContext;
use crate::mesh::{DockerIgnore, GitignoreSource, IgnoredFile};
use crate::ops::text::short_list;
use crate::types::ServiceName;

/// The paths become arguments of git.
const MAX_CANDIDATES: usize = 500;

/// Names the usual files with secrets that git ignores, and the build gets.
pub(super) fn exposed_secrets(
    directory: &Utf8Path,
    name: &ServiceName,
    context: &BuildContext,
) -> Option<String> {
    let paths = context.files.keys().filter(|path| suggests_secrets(path));
    let paths: Vec<_> = paths.take(MAX_CANDIDATES).cloned().collect();
    if paths.is_empty() {
        return None;
    }
    let ignored = git::ignored_untracked_files(&context.directory, &paths)
        .or_else(|| ignored_without_git(directory, context, &paths))?;
    (!ignored.is_empty()).then(|| {
        format!(
            "the build context of {name} has files that git ignores, so its image may get their secrets: {}; \
             list them in .dockerignore",
            short_list(ignored)
        )
    })
}

fn suggests_secrets(path: &str) -> bool {
    let path = Utf8Path::new(path);
    let file = path.file_name().unwrap_or_default();
    let is_below = |directory| path.iter().any(|name| name == directory);
    !is_below("node_modules")
        && (file.starts_with(".env")
            || (is_below(".kamal") && file.starts_with("secrets"))
            || (is_below("config") && path.extension() == Some("key")))
}

fn ignored_without_git(
    directory: &Utf8Path,
    context: &BuildContext,
    paths: &[String],
) -> Option<Vec<String>> {
    let directory = directory.join(".").canonicalize_utf8().ok()?;
    let root = context.directory.canonicalize_utf8().ok()?;
    let source = GitignoreSource {
        path: root.strip_prefix(&directory).ok()?.to_string(),
        exclude: Vec::new(),
    };
    let files = source.ignored(&directory, paths)?;
    Some(files.iter().map(|file| file.path.to_string()).collect())
}

/// Names the committed files that only `image.gitignore` leaves out.
pub(super) fn missed_files(name: &ServiceName, context: &BuildContext) -> Option<String> {
    if !context.uses_gitignore {
        return None;
    }
    let excluded = DockerIgnore::parse(&context.ignore_patterns).ok()?;
    let mut paths: BTreeSet<_> = git::ignored_tracked_files(&context.directory)
        .into_iter()
        .collect();
    paths.retain(|path| {
        !context.files.contains_key(path)
            && !excluded.skips(path, false)
            && !IgnoredFile::belongs_to_editor(Utf8Path::new(path))
            && context.directory.join(path).exists()
    });
    (!paths.is_empty()).then(|| {
        format!(
            "`image.gitignore` keeps committed files from the build of {name}: {}; \
             exempt them in .gitignore, or list them in .dockerignore",
            short_list(paths)
        )
    })
}
