//! Parses `image`, and hashes its source.

mod options;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::time::Duration;

use camino::Utf8Path;
use rayon::prelude::*;

use super::span_of;
use crate::mesh::SecretSource;
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::extensions::ServiceExtensions;
use crate::mesh::extensions::application::{Process, is_template};
use crate::mesh::extensions::image::{
    BuildContext, ContextFile, DEFAULT_COMMAND, Image, ImageName, ImageSource,
};
use crate::mesh::parse::raw::{self, application::OrTable};
use crate::mesh::parse::read_error::quoted;
use crate::mesh::parse::service::{Draft, Drafts};
use crate::mesh::tree::{self, DockerIgnore, Exclusions, FileKind, Filter, PrivateFiles};
use crate::types::{Command, Digest, SecretName};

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
    let table = match value {
        OrTable::Short(name) => &raw::application::Image {
            name: Some(name.clone()),
            ..Default::default()
        },
        OrTable::Table(table) => table,
    };
    let has_build_options = table.file.is_some()
        || table.gitignore
        || !table.args.is_empty()
        || table.target.is_some()
        || table.secrets.is_some();
    let found = match (&table.build, &table.name, &table.path) {
        (None, Some(name), None) if !is_image_name(name) || name.ends_with(".tar") => {
            return problems.push(Problem::new(
                *span,
                "`image` is not the name of an image",
                "for files, write `{ build = \".\" }` or `{ path = \"app.tar\" }`",
            ));
        }
        (Some(build), None, None) => {
            context(table, &build.value, (directory, private), timeout).map(built_source)
        }
        (None, Some(name), None) if !has_build_options => {
            Ok(named_source(name, table.platform.clone(), timeout))
        }
        (None, None, Some(path)) if !has_build_options && table.platform.is_none() => {
            file_source(directory, path)
        }
        _ => {
            let message = "`image` needs either `build`, or `name` or `path` without build options";
            return problems.push(Problem::bare(*span, message));
        }
    };
    let network = super::container::network(table).unwrap_or_else(|cause| {
        problems.push(Problem::bare(*span, format!("`image`: {cause}")));
        None
    });
    let entrypoint = table.entrypoint.clone().filter(|words| !words.is_empty());
    if let Some(Err(cause)) = entrypoint.map(Command::new) {
        problems.push(Problem::bare(*span, format!("`image.entrypoint`: {cause}")));
    }
    let application = &mut settings.application;
    application.image = Some(Image {
        declared_options: options::read(&table.options, network.is_some(), problems),
        network,
        init: table.init,
        options: super::devices::engine_options(table, problems),
        entrypoint: table.entrypoint.clone(),
        ..Image::new(found.as_ref().map_or(Digest::of(b""), |(key, _)| *key))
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
                is_single: false,
                command,
                socket: None,
                schedule: None,
                directives: Default::default(),
            },
        );
    }
}

fn built_source(context: BuildContext) -> (Digest, ImageSource) {
    // Cannot fail: all map keys are strings.
    let key = Digest::of(&serde_json::to_vec(&context).unwrap_or_default());
    (key, ImageSource::Build(context))
}

fn named_source(name: &str, platform: Option<String>, timeout: Duration) -> (Digest, ImageSource) {
    let key = match &platform {
        Some(platform) => Digest::of(format!("{name} {platform}").as_bytes()),
        None => Digest::of(name.as_bytes()),
    };
    (
        key,
        ImageSource::Name(ImageName {
            name: name.to_owned(),
            platform,
            timeout,
        }),
    )
}

fn file_source(directory: &Utf8Path, path: &str) -> Result<(Digest, ImageSource), String> {
    let full = directory.join(path);
    let key = index_digest(&full).map_err(|error| format!("failed to read {path}: {error}"))?;
    Ok((key, ImageSource::Path(full)))
}

/// Fails unless an engine's option can hold `name`, which is the name of a `kind`.
fn check_name(kind: &str, name: &str) -> Result<(), String> {
    let is_plain = name
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c));
    match is_plain && (1..=128).contains(&name.len()) {
        true => Ok(()),
        false => Err(format!("invalid name of a {kind}: {}", quoted(name))),
    }
}

fn build_arguments(table: &raw::application::Image) -> Result<BTreeMap<String, String>, String> {
    let mut arguments = BTreeMap::new();
    for (name, value) in &table.args {
        check_name("build argument", name)?;
        if is_template(&value.0) {
            return Err(format!(
                "the build argument {name} cannot be a template; pass a secret in `secrets`"
            ));
        }
        arguments.insert(name.clone(), value.0.clone());
    }
    Ok(arguments)
}

fn build_secrets(table: &raw::application::Image) -> Result<BTreeMap<String, SecretName>, String> {
    let secrets = match &table.secrets {
        None => BTreeMap::new(),
        Some(OrTable::Short(names)) => names
            .iter()
            .map(|name| (name.to_string(), name.clone()))
            .collect(),
        Some(OrTable::Table(names)) => names.clone(),
    };
    secrets
        .keys()
        .try_for_each(|id| check_name("build secret", id))?;
    Ok(secrets)
}

/// Reports the build secrets that are not declared.
pub(crate) fn check_secrets(
    drafts: &Drafts<'_>,
    declared: &BTreeMap<SecretName, SecretSource>,
    problems: &mut Vec<Problem>,
) {
    for draft in drafts.values() {
        let Some(ImageSource::Build(context)) = &draft.extensions.image_source else {
            continue;
        };
        for name in context
            .secrets
            .values()
            .filter(|name| !declared.contains_key(*name))
        {
            let message = format!("unknown secret {name}");
            problems.push(Problem::new(
                span_of(draft, "image"),
                message,
                "declare it in `[secrets]`",
            ));
        }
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
    let patterns = DockerIgnore::files(&root, &file)
        .into_iter()
        .find(|path| path.exists())
        .map(|path| read(&path))
        .transpose()?
        .unwrap_or_default();
    let ignored = DockerIgnore::parse(&patterns)?;
    let filter = Filter {
        exclusions: Exclusions::new(),
        build_context: Some(&ignored),
        uses_gitignore: table.gitignore,
        private,
    };
    let tree = tree::list(directory, source, &filter).map_err(|errors| errors.join("; "))?;
    let files = tree.into_par_iter().map(|(path, kind)| {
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
    let instructions = read(&file)?;
    let is_private = matches!(super::container::network(table), Ok(Some(_)));
    if let Some(target) = &table.target {
        check_name("stage", target)?;
    }
    Ok(BuildContext {
        files: files.collect::<Result<_, String>>()?,
        ignore_patterns: patterns,
        uses_gitignore: table.gitignore,
        needs_healthcheck: is_private && instructions.to_uppercase().contains("HEALTHCHECK"),
        instructions,
        arguments: build_arguments(table)?,
        target: table.target.clone(),
        secrets: build_secrets(table)?,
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

pub(super) fn validate(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    options::validate(draft, problems);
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
            "set `USER` in the Containerfile, or \"--user=NAME\" in `image.options`",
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
