//! Parses `image`.

mod files;
mod options;

use std::collections::BTreeMap;
use std::time::Duration;

use camino::Utf8Path;

use self::files::FileError;
use super::raw::{self, application::OrTable};
use super::read_error::quoted;
use super::service::{Draft, Drafts};
use super::service_settings::span_of;
use crate::mesh::SecretSource;
use crate::mesh::Service;
use crate::mesh::application::{Process, is_template};
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::image::{BuildContext, DEFAULT_COMMAND, Image, ImageName, ImageSource};
use crate::mesh::tree::PrivateFiles;
use crate::types::{Command, Digest, SecretName};

const BUILD_TIMEOUT: Duration = Duration::from_secs(30 * 60);

pub(super) fn read(
    raw: &raw::Service,
    service: &mut Service,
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
            let settings = build_settings(table, timeout).map_err(FileError::Invalid);
            settings.map(|mut context| {
                // The settings are validated even if the files cannot be read.
                let read =
                    files::read_context(&mut context, table, &build.value, (directory, private));
                problems.extend(read.err().map(|error| error.problem(*span)));
                built_source(context)
            })
        }
        (None, Some(name), None) if !has_build_options => {
            Ok(named_source(name, table.platform.clone(), timeout))
        }
        (None, None, Some(path)) if !has_build_options && table.platform.is_none() => {
            let key = files::archive_digest(directory, path);
            key.map(|key| (key, ImageSource::Path(directory.join(path))))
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
    service.has_unstated_network = table.port.is_none() && table.network.is_none();
    let application = &mut service.application;
    application.image = Some(Image {
        declared_options: options::read(&table.options, network.is_some(), problems),
        network,
        init: table.init,
        options: super::devices::engine_options(table, problems),
        entrypoint: table.entrypoint.clone(),
        ..Image::new(found.as_ref().map_or(Digest::of(b""), |(key, _)| *key))
    });
    match found {
        Ok((_, source)) => service.image_source = Some(source),
        Err(error) => problems.push(error.problem(*span)),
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
    (key, ImageSource::Build(Box::new(context)))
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

/// Fails unless an engine's option can hold `name`, which is the name of a `kind`.
fn check_name(kind: &str, name: &str) -> Result<(), String> {
    let is_plain = name
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c));
    if is_plain && (1..=128).contains(&name.len()) {
        Ok(())
    } else {
        Err(format!("invalid name of a {kind}: {}", quoted(name)))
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
        let Some(ImageSource::Build(context)) = &draft.service.image_source else {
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

/// The settings of a build, without its files.
fn build_settings(
    table: &raw::application::Image,
    timeout: Duration,
) -> Result<BuildContext, String> {
    if let Some(target) = &table.target {
        check_name("stage", target)?;
    }
    Ok(BuildContext {
        uses_gitignore: table.gitignore,
        arguments: build_arguments(table)?,
        target: table.target.clone(),
        secrets: build_secrets(table)?,
        platform: table.platform.clone(),
        timeout,
        ..BuildContext::default()
    })
}

pub(super) fn validate(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    options::validate(draft, problems);
    let application = &draft.service.application;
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
