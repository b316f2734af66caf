//! Parses the entries of `files` for a directory, a symbolic link and an absent file.

use camino::Utf8Path;

use super::file::{FileSpans, parse_destination};
use super::raw;
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::model::{FileContent, FileDeclaration, FileMode, FilePath};

/// Below the `PATH_MAX` of Linux.
const MAX_TARGET_BYTES: usize = 4000;

/// `None` if the entry is for regular files or lacks `path`.
pub(super) fn parse(
    raw: &raw::File,
    entry: Span,
) -> Option<Result<(FileDeclaration, FileSpans), Problem>> {
    let set = |flag: &Option<At<bool>>| flag.as_ref().filter(|flag| flag.value).map(|at| at.span);
    let span = |text: &Option<At<String>>| text.as_ref().map(|text| text.span);
    let keys = [
        ("directory", set(&raw.directory)),
        ("link", span(&raw.link)),
        ("absent", set(&raw.absent)),
        ("template", span(&raw.template)),
        ("source", span(&raw.source)),
        ("content", span(&raw.content)),
        ("exclude", raw.exclude.first().map(|pattern| pattern.span)),
        ("gitignore", set(&raw.gitignore)),
        ("mode", raw.mode.as_ref().map(|_| entry)),
        ("owner", raw.owner.as_ref().map(|_| entry)),
    ];
    let mut keys = keys.into_iter().filter_map(|(key, at)| Some((key, at?)));
    let (kind, content) = keys.next()?;
    let allowed: &[&str] = match kind {
        "directory" => &["mode", "owner"],
        "link" | "absent" => &[],
        _ => return None,
    };
    let path = raw.path.as_ref()?;
    if let Some((key, _)) = keys.find(|(key, _)| !allowed.contains(key)) {
        let message = format!("`{kind}` cannot be combined with `{key}`");
        return Some(Err(Problem::bare(content, message)));
    }
    let spans = FileSpans {
        path: path.span,
        content,
        directory_len: None,
        is_missing: false,
    };
    Some(declaration(raw, kind == "directory", path).map(|file| (file, spans)))
}

fn declaration(
    raw: &raw::File,
    is_directory: bool,
    path: &At<String>,
) -> Result<FileDeclaration, Problem> {
    let text = path.value.strip_suffix('/').filter(|_| is_directory);
    let destination = parse_destination(text.unwrap_or(&path.value))
        .map_err(|cause| Problem::bare(path.span, format!("`path`: {cause}")))?;
    let (mode, content) = match (&raw.link, &destination) {
        (Some(link), _) => (FileMode::SYMLINK, target(link)?),
        (None, _) if is_directory => {
            let mode = raw.mode.as_ref().map(|mode| mode.0);
            if mode.is_some_and(|mode| mode.bits() & 0o700 != 0o700) {
                return Err(Problem::new(
                    path.span,
                    "the `mode` of a directory must give its owner all permissions",
                    "write a mode like \"0750\"",
                ));
            }
            (FileMode::directory(mode), String::new())
        }
        (None, FilePath::Absolute(_)) => (FileMode::ABSENT, String::new()),
        (None, FilePath::Release(_)) => {
            return Err(Problem::new(
                path.span,
                "`absent` requires an absolute `path`",
                "a release has only the declared files; use `exclude` to skip a file of a directory source",
            ));
        }
    };
    Ok(FileDeclaration {
        path: destination,
        content: FileContent::Inline(content),
        mode: Some(mode),
        owner: raw.owner.as_ref().map(|owner| owner.0.clone()),
    })
}

fn target(link: &At<String>) -> Result<String, Problem> {
    let text = link.value.as_str();
    let cause = if text.is_empty() {
        "the target is empty".to_owned()
    } else if text.len() > MAX_TARGET_BYTES {
        format!("the target is longer than {MAX_TARGET_BYTES} bytes")
    } else if text.contains(char::is_control) {
        "the target contains a control character".to_owned()
    } else if text.starts_with("~/") || text.contains("{release}") {
        "`~` and `{release}` are not expanded; use the full path".to_owned()
    } else {
        // Normalized as in a tar header.
        let normal: camino::Utf8PathBuf = Utf8Path::new(text).components().collect();
        return Ok(normal.into_string());
    };
    Err(Problem::bare(link.span, format!("`link`: {cause}")))
}
