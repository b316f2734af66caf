//! Parses `image.options`. Each option is joined with its value, so that the engine takes no entry for the image.

use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::engine_option::EngineOption;
use crate::mesh::parse::service::Draft;
use crate::mesh::parse::service_settings::{limited, span_of};

pub(super) fn read(
    entries: &[At<String>],
    is_private: bool,
    problems: &mut Vec<Problem>,
) -> Vec<EngineOption> {
    let mut entries = limited("image.options", entries, problems)
        .iter()
        .peekable();
    let mut options = Vec::new();
    while let Some(entry) = entries.next() {
        let (name, mut value) = split(&entry.value).unwrap_or_default();
        if value.is_none() && EngineOption::takes_value(name) {
            let next = entries.next_if(|next| split(&next.value).is_none());
            value = next.map(|next| next.value.as_str());
        }
        match EngineOption::new(name, value, is_private) {
            Ok(option) => options.push(option),
            Err(error) => problems.push(Problem::new(
                entry.span,
                format!("`image.options`: {}", error.message),
                error.hint,
            )),
        }
    }
    options
}

/// The long name of an option, and any value in the same word.
fn split(word: &str) -> Option<(&str, Option<&str>)> {
    if let Some(long) = word.strip_prefix("--") {
        return Some(
            long.split_once('=')
                .map_or((long, None), |(name, value)| (name, Some(value))),
        );
    }
    let (short, rest) = word.split_at_checked(2)?;
    let name = match short {
        "-a" => "attach",
        "-c" => "cpu-shares",
        "-d" => "detach",
        "-e" => "env",
        "-h" => "hostname",
        "-i" => "interactive",
        "-l" => "label",
        "-m" => "memory",
        "-P" => "publish-all",
        "-p" => "publish",
        "-t" => "tty",
        "-u" => "user",
        "-v" => "volume",
        "-w" => "workdir",
        _ => return None,
    };
    Some((
        name,
        (!rest.is_empty()).then(|| rest.trim_start_matches(['=', ' '])),
    ))
}

pub(super) fn validate(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    let service = &draft.service;
    for mount in service.application.mounts() {
        if service
            .persist
            .iter()
            .any(|entry| mount.is_at(entry.path.as_str()))
        {
            problems.push(Problem::new(
                span_of(draft, "image"),
                format!("both `image.options` and `persist` mount {}", mount.target),
                "keep one of them: only `persist` is backed up",
            ));
        }
    }
}
