//! Warns about commands that refer to files missing from the release.

use std::collections::BTreeSet;

use camino::Utf8Path;

use super::{commands, program, shown};
use crate::mesh::{FilePath, Service};
use crate::words::{ReleasePath, below_bindings, nearest};

/// Programs whose first argument is the script that they run.
const INTERPRETERS: [&str; 12] = [
    "ash", "bash", "dash", "fish", "ksh", "node", "perl", "php", "python", "python3", "ruby", "sh",
];
/// The placeholder for the service's directory in the release.
const RELEASE: &str = "{release}/";

pub(super) fn named(service: &Service) -> Vec<String> {
    let mut notes = Vec::new();
    let provides = service.provides.as_ref();
    let via = provides.and_then(|provides| provides.runs.via.as_ref());
    for (key, of, command) in commands(service) {
        let words = command.words();
        let mut paths: BTreeSet<&str> = words.iter().filter_map(|word| below(word)).collect();
        // With `via`, the commands in `provides` have a different working directory.
        let is_here = via.is_none() || of == service.name.as_str();
        paths.extend(run_from_here(words).filter(|_| is_here));
        for path in paths.into_iter().filter(|path| !is_there(service, path)) {
            notes.push(format!(
                "`{key}` of {of} refers to {RELEASE}{path}, but {}",
                instead(service, path)
            ));
        }
    }
    notes
}

/// Explains why `path` is missing and suggests a fix.
fn instead(service: &Service, path: &str) -> String {
    let name = &service.name;
    if let Some(meant) = meant(service, path) {
        return format!(
            "no file in `files` of {name} has `path = \"{path}\"`: did you mean {meant}?"
        );
    }
    match below_bindings(path).and_then(|below| below.split('/').next()) {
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
fn run_from_here(words: &[String]) -> Option<&str> {
    let first = words.first()?;
    let word = match first.strip_prefix("./") {
        Some(own) => own,
        None if INTERPRETERS.contains(&program(first)) => words.get(1)?,
        None => return None,
    };
    let path = word.strip_prefix("./").unwrap_or(word);
    (!path.starts_with('-') && is_plain(path)).then_some(path)
}

/// The path after `{release}/`, if the rest of the argument is a plain path.
fn below(word: &str) -> Option<&str> {
    let (_, path) = word.split_once(RELEASE)?;
    let path = path.strip_suffix('/').unwrap_or(path);
    is_plain(path).then_some(path)
}

/// Whether `path` has no special characters and stays inside the release.
fn is_plain(path: &str) -> bool {
    let is_inside = |c: char| c.is_ascii_alphanumeric() || "._-/".contains(c);
    path.chars().all(is_inside) && ReleasePath::new(path).is_ok()
}

fn own(service: &Service) -> impl Iterator<Item = &str> {
    service.files.iter().filter_map(|file| match &file.path {
        FilePath::Release(path) => Some(path.as_str()),
        FilePath::Absolute(_) => None,
    })
}

/// Whether `path` is a declared file, a parent directory of one, or a file that grid generates.
fn is_there(service: &Service, path: &str) -> bool {
    let is_it = |file: &str| {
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
    own(service).any(is_it) || is_bound || is_list
}

/// The name of a consumer's environment file.
fn environment(service: &Service) -> String {
    format!("{}.env", service.name)
}

/// Prevents suggestions such as an environment file in place of a script.
fn is_of_a_sort(file: &str, path: &str) -> bool {
    let ends = |path| Utf8Path::new(path).extension();
    ends(path).is_none() || ends(path) == ends(file)
}

/// The closest existing path, written as a command would refer to it.
fn meant(service: &Service, path: &str) -> Option<String> {
    let mut there: Vec<String> = own(service).map(str::to_owned).collect();
    if !service.consumes.is_empty() {
        there.push(environment(service));
    }
    if let Some(below) = below_bindings(path) {
        let entry = below.split_once('/').map_or("", |(_, entry)| entry);
        let bound = service.consumes.keys();
        there.extend(bound.map(|provider| match entry {
            "" => format!("bindings/{provider}"),
            entry => format!("bindings/{provider}/{entry}"),
        }));
    }
    let alike = there.iter().map(String::as_str);
    if let Some(near) = nearest(path, alike.filter(|there| is_of_a_sort(there, path))) {
        return Some(format!("{RELEASE}{near}"));
    }
    // Fall back to a similar file name in any directory.
    let last = |path| str::rsplit(path, '/').next().unwrap_or("");
    let names = service.files.iter().map(|file| last(shown(&file.path)));
    let near = nearest(last(path), names.filter(|name| is_of_a_sort(name, path)))?;
    let mut files = service.files.iter().map(|file| &file.path);
    let file = files.find(|file| last(shown(file)) == near)?;
    Some(match file {
        FilePath::Release(path) => format!("{RELEASE}{path}"),
        FilePath::Absolute(path) => path.to_string(),
    })
}
