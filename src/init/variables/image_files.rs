//! Tells the project's files that cannot be in its image.

use std::collections::BTreeSet;

use camino::Utf8Path;

use crate::init::formats::code::SourceFile;
use crate::init::project::{Project, join};
use crate::init::survey::Survey;
use crate::mesh::DockerIgnore;

/// The extensions of the code that runs as it is.
const INTERPRETED: [&str; 6] = ["cjs", "js", "mjs", "php", "py", "rb"];

/// The source files that no stage of the build gets. `None` without a build, or if that is unclear.
pub(super) fn absent<'a>(root: &Project, survey: &'a Survey) -> Option<BTreeSet<&'a str>> {
    let image = survey.image.as_ref()?;
    let build = image.build()?;
    let mut mounts = survey.stack.followed().flat_map(|service| &service.mounts);
    if mounts.any(|mount| mount.has_code(root)) {
        return None;
    }
    // A link to a directory, or the output of a build outside the image, may have any of the code.
    let is_plain = |path: &String| {
        join(&build.context, path.trim_start_matches('/'))
            .is_some_and(|path| root.is_file(&path) || root.files_in(&path).next().is_some())
    };
    if !image.dockerfile.context_paths().iter().all(is_plain) {
        return None;
    }
    // The sources of COPY have the same syntax.
    let copied = DockerIgnore::parse(&image.dockerfile.copied_patterns()?.join("\n")).ok()?;
    let ignored = DockerIgnore::parse(&root.read_on_disk(build.ignore_file(root).as_str())).ok()?;
    let is_absent = |file: &&SourceFile| {
        let path = survey.project.path_from_top(&file.path);
        let path = Utf8Path::new(&path).strip_prefix(&build.context);
        path.is_ok_and(|path| {
            !copied.skips(path.as_str(), false) || ignored.skips(path.as_str(), false)
        })
    };
    let (absent, present): (Vec<_>, Vec<_>) = survey.sources.iter().partition(is_absent);
    // A program may have been compiled or packaged elsewhere, unless the build gets other files of its language.
    let mut known: BTreeSet<_> = present.into_iter().map(extension).collect();
    let mut files = root.files_in(&build.context);
    if !known.is_empty() || files.any(|file| file.ends_with(".html") && copied.skips(file, false)) {
        known.extend(INTERPRETED);
    }
    let absent = absent
        .into_iter()
        .filter(|file| known.contains(extension(file)));
    Some(absent.map(|file| file.path.as_str()).collect())
}

fn extension(file: &SourceFile) -> &str {
    Utf8Path::new(&file.path).extension().unwrap_or_default()
}
