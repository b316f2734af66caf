//! Lints for declarations that are valid but probably mistaken. None is an error, because each pattern can be intended.
//!
//! `grid check` prints all notes. A push prints those of services whose commands failed.

mod bare_name;
mod not_executable;
mod not_filled_in;
mod not_sent;
mod private_source;
mod scripts;

pub(super) use private_source::private_sources;

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;

use crate::cli::phrases::{gossip, list, not_by_our_unit, some_of};
use crate::compose::templates::{asks_as_a_template, reads_like_one};
use crate::delivery::CourierSettings;
use crate::kinds::Provider;
use crate::mesh::{
    CourierKind, FileContent, FileDeclaration, FilePath, Loaded, Mesh, SecretSource, Service,
};
use crate::words::{Command, NodeName, ServiceName, nearest};

/// Limits the misspelling check, which compares each candidate with every service name.
const MOST_LOOKED_AT: usize = 16;

const TEMPLATE_ENDS: [&str; 3] = ["j2", "jinja", "jinja2"];

const SHELL_WORDS: [&str; 8] = ["&&", "||", "|", ";", "&", ">", ">>", "<"];

/// Runs every lint and returns one message per finding.
pub(super) fn of(folder: &Utf8Path, loaded: &Loaded) -> Vec<String> {
    let mesh = &loaded.mesh;
    let mut notes: Vec<String> = gossip(mesh).map(str::to_owned).into_iter().collect();
    notes.extend(not_by_our_unit(mesh));
    for (file, nodes) in keys_not_here(folder, mesh) {
        // The push may run on another host that has the key.
        notes.push(format!(
            "`identity` of {}: {file} does not exist, so a push from this host needs another SSH key",
            list(nodes)
        ));
    }
    notes.extend(read_by_no_shell(&of_secrets(mesh)));
    let services = mesh.services.values();
    notes.extend(
        services
            .flat_map(|service| of_service(folder, service))
            .flatten(),
    );
    notes.extend(private_sources(folder, mesh));
    let misspelt = misspelt(loaded);
    notes.extend(nowhere(mesh, &misspelt));
    notes.extend(misspelt.into_values());
    notes
}

/// The notes on a service's commands and files, grouped by lint.
fn of_service(folder: &Utf8Path, service: &Service) -> [Vec<String>; 7] {
    [
        not_rendered(service),
        in_braces(service),
        read_by_no_shell(&commands(service)),
        not_sent::named(service),
        bare_name::run(service),
        not_executable::run(service),
        scripts::run(folder, service).into_iter().collect(),
    ]
}

/// One line per lint for these services: its first note, and the number of further ones.
pub(super) fn folded<'a>(
    folder: &Utf8Path,
    services: impl Iterator<Item = &'a Service>,
) -> Vec<String> {
    let mut by_lint: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
    for service in services {
        for (lint, notes) in of_service(folder, service).into_iter().enumerate() {
            by_lint.entry(lint).or_default().extend(notes);
        }
    }
    let fold = |mut notes: BTreeSet<String>| {
        let first = notes.pop_first()?;
        Some(match notes.len() {
            0 => first,
            more => format!("{first} (and {more} more; `grid check` lists all)"),
        })
    };
    by_lint.into_values().filter_map(fold).collect()
}

/// Unassigned services, which a push silently skips, and the consumers that wait for them.
fn nowhere(mesh: &Mesh, told: &BTreeMap<&ServiceName, String>) -> Vec<String> {
    if mesh.nodes.is_empty() {
        return Vec::new();
    }
    let mut waiting: BTreeMap<&ServiceName, Vec<&ServiceName>> = BTreeMap::new();
    for consumer in mesh.services.values().filter(|s| !s.nodes.is_empty()) {
        for provider in consumer.consumes.keys() {
            waiting.entry(provider).or_default().push(&consumer.name);
        }
    }
    let nowhere = mesh.services.values().filter(|s| s.nodes.is_empty());
    let nowhere = nowhere.filter(|service| !told.contains_key(&service.name));
    let (waited_for, others): (Vec<_>, Vec<_>) = nowhere
        .map(|service| &service.name)
        .partition(|name| waiting.contains_key(name));
    let mut notes = Vec::new();
    for provider in waited_for {
        let consumers = waiting.remove(provider).unwrap_or_default();
        let wait = if consumers.len() == 1 {
            "waits"
        } else {
            "wait"
        };
        notes.push(format!(
            "{provider} is not assigned to a machine, so {} {wait} for it: run `grid assign {provider} NODE`",
            list(consumers)
        ));
    }
    match others.as_slice() {
        [] => {}
        [one] => notes.push(format!(
            "{one} is not assigned to a machine: run `grid assign {one} NODE`"
        )),
        several => notes.push(format!(
            "{} are not assigned to a machine: run `grid assign SERVICE NODE`",
            some_of(several)
        )),
    }
    notes
}

/// Services declared only by a subtable such as `[[services.NAME.files]]`, with a name close to an assigned service's.
fn misspelt(loaded: &Loaded) -> BTreeMap<&ServiceName, String> {
    let services = &loaded.mesh.services;
    let is_consumed = |name: &ServiceName| {
        let mut services = services.values();
        services.any(|service| service.consumes.contains_key(name))
    };
    let pieces = services
        .values()
        .filter(|service| loaded.headless.contains(&service.name) && is_a_piece(service));
    let on_some = || services.values().filter(|s| !s.nodes.is_empty());
    let pieces = pieces
        .filter(|s| !is_consumed(&s.name))
        .take(MOST_LOOKED_AT);
    pieces
        .filter_map(|service| {
            let name = &service.name;
            let near = nearest(name.as_str(), on_some().map(|other| other.name.as_str()))?;
            let text = format!(
                "{name} is not assigned to a machine and has no consumers: did you mean {near}? Otherwise run `grid \
                 assign {name} NODE`"
            );
            Some((name, text))
        })
        .collect()
}

fn is_a_piece(service: &Service) -> bool {
    service.nodes.is_empty()
        && service.provides.is_none()
        && service.consumes.is_empty()
        && commands(service).is_empty()
}

/// The base name of a program.
fn program(word: &str) -> &str {
    word.rsplit('/').next().unwrap_or(word)
}

/// Commands that use shell syntax although they run without a shell.
fn read_by_no_shell(commands: &[Declared<'_>]) -> Vec<String> {
    let like_a_line = commands.iter().filter_map(like_a_line);
    let filled_in = commands.iter().filter_map(not_filled_in::by_a_shell);
    like_a_line.chain(filled_in).collect()
}

/// Detects several arguments in one string, and shell operators.
fn like_a_line((key, of, command): &Declared<'_>) -> Option<String> {
    let words = command.words();
    let first = words.first().map_or("", String::as_str);
    // `find -exec` takes `;` as an argument.
    let finds = words.iter().any(|word| word.starts_with("-exec"));
    let between = |word: &&String| SHELL_WORDS.contains(&word.as_str()) && !finds;
    let told = if first.contains(char::is_whitespace) {
        format!("uses \"{first}\" as the program name, including the whitespace")
    } else if let Some(word) = not_filled_in::own(words).find(is_script_with_words) {
        format!("uses \"{word}\" as one file name, including the whitespace")
    } else if let Some(word) = words.iter().find(between) {
        format!("passes \"{word}\" to `{first}` as a literal argument")
    } else {
        return None;
    };
    Some(format!(
        "`{key}` of {of} {told}: commands run without a shell, so write one string per argument or use [\"sh\", \
         \"-c\", \"…\"]"
    ))
}

/// Whether one string holds both a script path and its arguments.
fn is_script_with_words(word: &&String) -> bool {
    let (path, _) = word.split_once(' ').unwrap_or_default();
    path.starts_with("{release}/") || path.ends_with(".sh")
}

/// Commands that contain template expressions, which are not rendered.
fn in_braces(service: &Service) -> Vec<String> {
    let commands = commands(service).into_iter();
    let asks = commands
        .filter(|(_, _, command)| command.words().iter().any(|word| asks_as_a_template(word)));
    asks.map(|(key, of, _)| {
        format!(
            "`{key}` of {of} contains a template expression, but commands are not rendered: read the value from a \
             template in `files`, or credentials from `bindings/`"
        )
    })
    .collect()
}

/// A command's key, its owner as shown in messages, and the command.
type Declared<'a> = (&'static str, String, &'a Command);

fn of_secrets(mesh: &Mesh) -> Vec<Declared<'_>> {
    let commands = mesh.secrets.iter();
    commands
        .filter_map(|(name, secret)| match secret {
            SecretSource::Command(command) => {
                Some(("command", format!("[secrets.{name}]"), command))
            }
            _ => None,
        })
        .collect()
}

/// A service's commands, including those in `provides`.
fn commands(service: &Service) -> Vec<Declared<'_>> {
    let own = [
        ("test", &service.test),
        ("apply", &service.apply),
        ("check", &service.check),
        ("remove", &service.remove),
    ];
    let own = own.into_iter();
    let own = own.filter_map(|(key, command)| Some((key, command.as_ref()?)));
    let mut all: Vec<_> = own
        .map(|(key, command)| (key, service.name.to_string(), command))
        .collect();
    let provides = service.provides.as_ref();
    if let Some(Provider::Custom(custom)) = provides.map(|provides| &provides.provider) {
        let of = || format!("[services.{}.provides]", service.name);
        all.push(("load", of(), &custom.load));
        all.push(("check", of(), &custom.check));
    }
    all
}

/// Files that look like templates, by content or extension, but are sent unrendered.
fn not_rendered(service: &Service) -> Vec<String> {
    let name = &service.name;
    let note = |file: &FileDeclaration| match &file.content {
        FileContent::Inline(text) if reads_like_one(text) => Some(format!(
            "`content` of {} of {name} contains a template expression but is not rendered: move the text to a file \
             and use `template`",
            shown(&file.path)
        )),
        FileContent::Source(path)
            if path
                .extension()
                .is_some_and(|end| TEMPLATE_ENDS.contains(&end)) =>
        {
            Some(format!(
                "`source = \"{path}\"` of {name} is not rendered: use `template = \"{path}\"` to render it"
            ))
        }
        FileContent::Inline(_) | FileContent::Source(_) | FileContent::Template(_) => None,
    };
    service.files.iter().filter_map(note).collect()
}

fn shown(path: &FilePath) -> &str {
    match path {
        FilePath::Release(path) => path.as_str(),
        FilePath::Absolute(path) => path.as_str(),
    }
}

/// The SSH key files that are missing on the controller, with the machines that use each.
fn keys_not_here<'a>(
    folder: &Utf8Path,
    mesh: &'a Mesh,
) -> BTreeMap<String, BTreeSet<&'a NodeName>> {
    let settings = CourierSettings::new(folder.to_owned());
    let mut missing: BTreeMap<String, BTreeSet<&NodeName>> = BTreeMap::new();
    for node in mesh.nodes.values() {
        if matches!(node.courier, CourierKind::Ssh | CourierKind::Openssh)
            && let Some(file) = settings.identity_of(node)
            && !file.exists()
        {
            let shown = file.strip_prefix(".").unwrap_or(&file).display();
            missing
                .entry(shown.to_string())
                .or_default()
                .insert(&node.name);
        }
    }
    missing
}
