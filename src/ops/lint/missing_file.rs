//! Warns about commands that refer to files missing from the release.

use std::collections::BTreeSet;

use camino::Utf8Path;

use super::declared_commands::{commands, program};
use super::declared_files::path_text;
use crate::init::recipe::PLACEHOLDER;
use crate::mesh::{FileMode, FilePath, Loaded, Service};
use crate::types::{ReleasePath, below_bindings, nearest};

/// Programs whose first argument is the script that they run.
const INTERPRETERS: [&str; 12] = [
    "ash", "bash", "dash", "fish", "ksh", "node", "perl", "php", "python", "python3", "ruby", "sh",
];
/// The placeholder for the service's directory in the release.
const RELEASE: &str = "{release}/";

pub(super) fn run(service: &Service) -> Vec<String> {
    let mut notes = Vec::new();
    let provides = service.provides.as_ref();
    let via = provides.and_then(|provides| provides.runs.via.as_ref());
    for (key, owner, command) in commands(service) {
        let words = command.words();
        let mut paths: BTreeSet<&str> = words
            .iter()
            .filter_map(|argument| subpath(argument))
            .collect();
        // With `via`, the commands in `provides` have a different working directory.
        let runs_in_release = via.is_none() || owner == service.name.as_str();
        paths.extend(relative_script(words).filter(|_| runs_in_release));
        for path in paths
            .into_iter()
            .filter(|path| !is_in_release(service, path))
        {
            notes.push(format!(
                "`{key}` of {owner} refers to {RELEASE}{path}, but {}",
                explain(service, path)
            ));
        }
    }
    notes
}

/// The keys that still have the placeholder of `grid init`.
pub(super) fn placeholders(loaded: &Loaded) -> Vec<String> {
    let is_open =
        |command: &crate::types::Command| command.words().iter().any(|word| word == PLACEHOLDER);
    let mut notes = Vec::new();
    for (owner, service) in &loaded.mesh.services {
        let application = &service.application;
        let mut note = |key: &str, part| {
            notes.push(format!(
                "`{key}` of {owner} is not filled in: replace {PLACEHOLDER} with its {part}"
            ))
        };
        if application
            .build
            .iter()
            .flat_map(|build| &build.commands)
            .any(is_open)
        {
            note("build", "command");
        }
        for (name, _) in application
            .run
            .iter()
            .filter(|(_, process)| is_open(&process.command))
        {
            note(&format!("run.{name}"), "command");
        }
        for (name, _) in application
            .env
            .iter()
            .filter(|(_, value)| *value == PLACEHOLDER)
        {
            note(&format!("env.{name}"), "value");
        }
    }
    notes
}

/// The processes whose script is not delivered.
pub(super) fn processes(loaded: &Loaded) -> Vec<String> {
    let mut notes = Vec::new();
    for (owner, service) in &loaded.mesh.services {
        let application = &service.application;
        let creates_files = application.build.is_some()
            || application.dependencies.is_some()
            || application.image.is_some();
        for (name, process) in &application.run {
            let words = process.command.words();
            // Node completes a name without an extension.
            let script = relative_script(words).filter(|path| path.contains('.') && !creates_files);
            if let Some(path) = script.filter(|path| !is_in_release(service, path)) {
                notes.push(format!(
                    "`run.{name}` of {owner} runs {path}, which is not among its `files`"
                ));
            }
        }
    }
    notes
}

/// Explains why `path` is missing and suggests a fix.
fn explain(service: &Service, path: &str) -> String {
    let name = &service.name;
    if let Some(suggestion) = suggestion(service, path) {
        return format!(
            "no file in `files` of {name} has `path = \"{path}\"`: did you mean {suggestion}?"
        );
    }
    match below_bindings(path).and_then(|subpath| subpath.split('/').next()) {
        Some(provider) => {
            format!("{name} has no account on {provider}: check its `consumes`")
        }
        None => format!(
            "no file in `files` of {name} has `path = \"{path}\"`: add it to `[[services.{name}.files]]`, unless the \
             command creates it"
        ),
    }
}

/// The script that a command runs by a path relative to the service's directory.
pub(super) fn relative_script(words: &[String]) -> Option<&str> {
    let first = words.first()?;
    let argument = match first.strip_prefix("./") {
        Some(own) => own,
        None if INTERPRETERS.contains(&program(first)) => words.get(1)?,
        None => return None,
    };
    let path = argument.strip_prefix("./").unwrap_or(argument);
    (!path.starts_with('-') && is_plain(path)).then_some(path)
}

/// The path after `{release}/`, if the rest of the argument is a plain path.
fn subpath(argument: &str) -> Option<&str> {
    let (_, path) = argument.split_once(RELEASE)?;
    let path = path.strip_suffix('/').unwrap_or(path);
    is_plain(path).then_some(path)
}

/// Whether `path` has no special characters and stays inside the release.
fn is_plain(path: &str) -> bool {
    let is_inside = |c: char| c.is_ascii_alphanumeric() || "._-/".contains(c);
    path.chars().all(is_inside) && ReleasePath::new(path).is_ok()
}

fn release_files(service: &Service) -> impl Iterator<Item = &str> {
    service.files.iter().filter_map(|file| match &file.path {
        FilePath::Release(path) => Some(path.as_str()),
        FilePath::Absolute(_) => None,
    })
}

/// Whether `path` is a declared file, a parent directory of one, or a file that grid generates.
fn is_in_release(service: &Service, path: &str) -> bool {
    let matches_path = |file: &str| {
        let rest = file.strip_prefix(path);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let mut parts = path.split('/');
    let is_binding = parts.next() == Some("bindings")
        && parts
            .next()
            .is_none_or(|provider| service.consumes.contains_key(provider));
    let is_bound = !service.consumes.is_empty() && (is_binding || path == environment(service));
    let is_list = service.provides.is_some() && path.starts_with("grants.") && !path.contains('/');
    let is_for_docker = path == format!("{}.docker.env", service.name);
    let is_behind_link = service.files.iter().any(|file| {
        file.mode == Some(FileMode::SYMLINK)
            && Utf8Path::new(path).starts_with(path_text(&file.path))
    });
    release_files(service).any(matches_path)
        || is_for_docker
        || is_behind_link
        || is_bound
        || is_list
}

/// The name of a consumer's environment file.
fn environment(service: &Service) -> String {
    format!("{}.env", service.name)
}

/// Prevents suggestions such as an environment file in place of a script.
fn extension_matches(file: &str, path: &str) -> bool {
    let extension = |path| Utf8Path::new(path).extension();
    extension(path).is_none() || extension(path) == extension(file)
}

/// The closest existing path, written as a command would refer to it.
fn suggestion(service: &Service, path: &str) -> Option<String> {
    let mut candidates: Vec<String> = release_files(service).map(str::to_owned).collect();
    if !service.consumes.is_empty() {
        candidates.push(environment(service));
    }
    if let Some(subpath) = below_bindings(path) {
        let entry = subpath.split_once('/').map_or("", |(_, entry)| entry);
        let bound = service.consumes.keys();
        candidates.extend(bound.map(|provider| match entry {
            "" => format!("bindings/{provider}"),
            entry => format!("bindings/{provider}/{entry}"),
        }));
    }
    let alike = candidates.iter().map(String::as_str);
    if let Some(near) = nearest(
        path,
        alike.filter(|candidates| extension_matches(candidates, path)),
    ) {
        return Some(format!("{RELEASE}{near}"));
    }
    // Fall back to a similar file name in any directory.
    let last = |path| str::rsplit(path, '/').next().unwrap_or("");
    let names = service.files.iter().map(|file| last(path_text(&file.path)));
    let near = nearest(
        last(path),
        names.filter(|name| extension_matches(name, path)),
    )?;
    let mut files = service.files.iter().map(|file| &file.path);
    let file = files.find(|file| last(path_text(file)) == near)?;
    Some(match file {
        FilePath::Release(path) => format!("{RELEASE}{path}"),
        FilePath::Absolute(path) => path.to_string(),
    })
}
