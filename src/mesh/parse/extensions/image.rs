//! Parses `image`, and hashes its source.

use std::fs::File;
use std::io::{self, Read as _};
use std::time::Duration;

use camino::Utf8Path;
use rayon::prelude::*;

use super::span_of;
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::extensions::ServiceExtensions;
use crate::mesh::extensions::application::Process;
use crate::mesh::extensions::image::{
    BuildContext, ContextFile, DEFAULT_COMMAND, Image, ImageSource,
};
use crate::mesh::parse::raw::{self, application::OrTable};
use crate::mesh::parse::service::Draft;
use crate::mesh::tree::{self, DockerIgnore, FileKind, Filter, PrivateFiles};
use crate::types::{Command, Digest};

const MAX_TEXT_BYTES: u64 = 1 << 20;
const BUILD_TIMEOUT: Duration = Duration::from_secs(30 * 60);

pub(in crate::mesh::parse) fn read(
    raw: &raw::Service,
    settings: &mut ServiceExtensions,
    (directory, private): (&Utf8Path, &PrivateFiles),
    problems: &mut Vec<Problem>,
) {
    let Some(At { value, span }) = &raw.image else {
        return;
    };
    let timeout = raw
        .limits
        .as_ref()
        .and_then(|limits| limits.build.as_ref())
        .map_or(BUILD_TIMEOUT, |limit| limit.0);
    let found = match value {
        OrTable::Short(name) if !is_image_name(name) || name.ends_with(".tar") => {
            return problems.push(Problem::new(
                *span,
                "`image` is not the name of an image",
                "for files, write `{ build = \".\" }` or `{ path = \"app.tar\" }`",
            ));
        }
        OrTable::Short(name) => Ok((Digest::of(name.as_bytes()), ImageSource::Name(name.clone()))),
        OrTable::Table(
            table @ raw::application::Image {
                build: Some(build),
                path: None,
                ..
            },
        ) => context(table, &build.value, (directory, private), timeout).map(|context| {
            (
                Digest::of(&serde_json::to_vec(&context).unwrap_or_default()),
                ImageSource::Build(context),
            )
        }),
        OrTable::Table(raw::application::Image {
            path: Some(path),
            build: None,
            file: None,
            platform: None,
            gitignore: false,
        }) => {
            let full = directory.join(path);
            index_digest(&full)
                .map(|key| (key, ImageSource::Path(full)))
                .map_err(|error| format!("failed to read {path}: {error}"))
        }
        OrTable::Table(_) => {
            return problems.push(Problem::bare(
                *span,
                "`image` needs either `build`, or `path` alone",
            ));
        }
    };
    let application = &mut settings.application;
    application.image = Some(Image {
        key: found.as_ref().map_or(Digest::of(b""), |(key, _)| *key),
        id: None,
    });
    match found {
        Ok((_, source)) => settings.image_source = Some(source),
        Err(cause) => {
            problems.push(Problem::bare(*span, format!("`image`: {cause}")).recoverable())
        }
    }
    if let (true, Ok(name), Ok(command)) = (
        application.run.is_empty(),
        "web".parse(),
        Command::new(vec![DEFAULT_COMMAND.to_owned()]),
    ) {
        application.run.insert(
            name,
            Process {
                command,
                socket: None,
                schedule: None,
                directives: Default::default(),
            },
        );
    }
}

fn is_image_name(name: &str) -> bool {
    name.len() <= 512
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "._-/:@".contains(c))
}

fn read_text(path: &Utf8Path) -> io::Result<String> {
    let metadata = path.metadata()?;
    match metadata.is_file() && metadata.len() <= MAX_TEXT_BYTES {
        true => std::fs::read_to_string(path),
        false => Err(io::Error::other("not a file of at most 1 MiB")),
    }
}

fn context(
    table: &raw::application::Image,
    source: &str,
    (directory, private): (&Utf8Path, &PrivateFiles),
    timeout: Duration,
) -> Result<BuildContext, String> {
    let (source, root) = (source.trim_end_matches('/'), directory.join(source));
    let find = |names: &[&str]| {
        names
            .iter()
            .map(|name| root.join(name))
            .find(|path| path.exists())
    };
    let read = |path: &Utf8Path| {
        read_text(path).map_err(|error| {
            format!(
                "failed to read {}: {error}",
                path.strip_prefix(directory).unwrap_or(path)
            )
        })
    };
    let file = table
        .file
        .as_ref()
        .map(|file| root.join(file))
        .or_else(|| find(&["Containerfile", "Dockerfile"]));
    let file =
        file.ok_or_else(|| format!("{source:?} has neither a Containerfile nor a Dockerfile"))?;
    let patterns = find(&[
        &format!("{file}.dockerignore"),
        ".containerignore",
        ".dockerignore",
    ])
    .map(|path| read(&path))
    .transpose()?;
    let ignored = DockerIgnore::parse(&patterns.unwrap_or_default())?;
    let filter = Filter {
        exclusions: ignored.certain(),
        uses_gitignore: table.gitignore,
        private,
    };
    let tree = tree::list(directory, source, &filter).map_err(|errors| errors.join("; "))?;
    let files = tree
        .into_par_iter()
        .filter(|(path, _)| !ignored.matches(path))
        .map(|(path, kind)| {
            let hash = || {
                File::open(root.join(&path))
                    .and_then(|mut file| Digest::of_reader(&mut file))
                    .map_err(|error| format!("failed to read {path}: {error}"))
            };
            let file = match kind {
                FileKind::Link(target) => ContextFile::Link(target),
                kind => ContextFile::Regular {
                    digest: hash()?.0,
                    is_executable: kind == FileKind::Executable,
                },
            };
            Ok((path, file))
        });
    Ok(BuildContext {
        files: files.collect::<Result<_, String>>()?,
        instructions: read(&file)?,
        platform: table.platform.clone(),
        directory: root.clone(),
        timeout,
    })
}

/// The digest of the file that names every other one by its digest.
fn index_digest(path: &Utf8Path) -> io::Result<Digest> {
    if !path.is_file() {
        return read_text(&path.join("index.json")).map(|text| Digest::of(text.as_bytes()));
    }
    let mut archive = crate::types::tar_file::open(path.as_ref())?;
    for entry in archive.entries_with_seek()?.map_while(Result::ok) {
        if [&b"manifest.json"[..], b"index.json"].contains(
            &entry
                .path_bytes()
                .strip_prefix(b"./")
                .unwrap_or(&entry.path_bytes()),
        ) {
            return Ok(Digest::of_reader(&mut entry.take(MAX_TEXT_BYTES))?.0);
        }
    }
    Err(io::Error::other("not an uncompressed archive of an image"))
}

/// The entries of `persist`, which are directories in the container, as paths in the service's directory.
pub(super) fn volumes(entries: &[At<String>], problems: &mut Vec<Problem>) -> Vec<At<String>> {
    let volume = |entry: &At<String>| {
        let path = entry
            .value
            .strip_prefix('/')
            .filter(|path| path.ends_with('/') && !path.contains(':'));
        let hint = "write a directory in the container, like \"/app/media/\"";
        problems.extend(path.is_none().then(|| {
            Problem::new(
                entry.span,
                "`persist`: invalid path for a service with `image`",
                hint,
            )
        }));
        Some(At {
            value: path?.to_owned(),
            span: entry.span,
        })
    };
    entries.iter().filter_map(volume).collect()
}

pub(super) fn validate(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    let application = &draft.extensions.application;
    let conflicts = [
        (
            "build",
            "build",
            application.build.is_some(),
            "move the commands to the Containerfile",
        ),
        (
            "dependencies",
            "dependencies",
            application.dependencies.is_some(),
            "move the commands to the Containerfile",
        ),
        (
            "user",
            "user",
            application.user.is_some(),
            "set `USER` in the Containerfile",
        ),
        (
            "assets",
            "assets",
            !draft.extensions.assets.is_empty(),
            "keep the assets of earlier versions in a `persist` directory",
        ),
        (
            "run",
            "socket",
            application
                .run
                .values()
                .any(|process| process.socket.is_some()),
            "use `web`, which holds requests during a restart",
        ),
    ];
    for (place, key, _, hint) in conflicts
        .into_iter()
        .filter(|(_, _, is_set, _)| *is_set && application.image.is_some())
    {
        problems.push(Problem::new(
            span_of(draft, place),
            format!("`{key}` and `image` cannot both be set"),
            hint,
        ));
    }
}
