//! Parses `dependencies`.

use super::application::{commands, variables};
use super::raw::application::Dependencies as Raw;
use super::service::Draft;
use super::service_settings::{limited, span_of};
use crate::mesh::FilePath;
use crate::mesh::application::{Dependencies, Steps};
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::tree::empty_submodule_hint;
use crate::types::ReleasePath;

pub(super) fn read(
    raw: &At<Raw>,
    timeout_seconds: Option<u64>,
    problems: &mut Vec<Problem>,
) -> Option<Dependencies> {
    let At { value: raw, span } = raw;
    if raw.build.value.is_empty() {
        problems.push(Problem::bare(*span, "`dependencies.build` has no command"));
    }
    let inputs = limited("dependencies.inputs", &raw.inputs, problems).iter();
    Some(Dependencies {
        inputs: inputs.filter_map(|input| path(input, problems)).collect(),
        build: Steps {
            commands: commands("dependencies.build", Some(&raw.build), problems),
            timeout_seconds,
        },
        env: variables(&raw.env, problems),
        revision: raw.revision.clone().map(|revision| revision.0),
        output: path(&raw.output, problems)?,
    })
}

fn path(text: &At<String>, problems: &mut Vec<Problem>) -> Option<ReleasePath> {
    let hint = "name a file or a directory inside the service's directory, without a pattern";
    let path = ReleasePath::new(text.value.trim_start_matches("./").trim_end_matches('/'));
    path.map_err(|error| {
        problems.push(Problem::new(
            text.span,
            format!("`dependencies`: {error}"),
            hint,
        ))
    })
    .ok()
}

pub(super) fn validate(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    let service = &draft.service;
    let Some(Dependencies { output, inputs, .. }) = &service.application.dependencies else {
        return;
    };
    let others = service
        .persist
        .iter()
        .map(|entry| &entry.path)
        .chain(&service.assets)
        .chain(inputs);
    let (own, span) = (
        camino::Utf8Path::new(output.as_str()),
        span_of(draft, "dependencies"),
    );
    for other in others
        .map(|other| camino::Utf8Path::new(other.as_str()))
        .filter(|other| other.starts_with(own) || own.starts_with(other))
    {
        let message =
            format!("the output {own} of `dependencies` is read-only, and cannot overlap {other}");
        problems.push(Problem::bare(span, message));
    }
    let delivered = || {
        draft
            .known_files()
            .filter_map(|(file, _)| match &file.path {
                FilePath::Release(path) => Some(camino::Utf8Path::new(path.as_str())),
                FilePath::Absolute(_) => None,
            })
    };
    if let Some(path) = delivered().find(|path| path.starts_with(own) || own.starts_with(path)) {
        let message =
            format!("the service delivers {path}, in place of the output of `dependencies`");
        problems.push(Problem::new(span, message, format!("add {own} to `exclude`")).recoverable());
    }
    for input in inputs
        .iter()
        .map(|input| camino::Utf8Path::new(input.as_str()))
        .filter(|input| !draft.may_lack(input) && !delivered().any(|path| path.starts_with(input)))
    {
        let message = format!("the input {input} is not among the service's files");
        let submodule = draft.empty_submodules.iter().find(|submodule| {
            input.starts_with(&submodule.destination) || submodule.destination.starts_with(input)
        });
        problems.push(match submodule {
            Some(submodule) => {
                let hint = empty_submodule_hint(&submodule.path, &submodule.fetch_command);
                Problem::new(span, message, hint).missing_source()
            }
            None => Problem::bare(span, message).recoverable(),
        });
    }
}
