//! Lints for declarations that are valid but probably mistaken. None is an error, because each pattern can be intended.
//!
//! `grid check` prints all notes. A push prints those of services whose commands failed.

mod agent_weight;
mod bare_name;
mod certificate_limits;
mod clear_text;
mod clients;
mod daemons;
mod document_root;
mod drain;
mod engines;
mod environment;
mod follows;
mod foreign_commands;
mod forwarded_for;
mod haproxy_files;
mod haproxy_rules;
mod hidden_code;
mod ignored_files;
mod logins;
mod loopback;
mod missing_file;
mod not_executable;
mod open_paths;
mod open_ports;
mod persist;
mod private_source;
mod queues;
mod schedulers;
mod schedules;
mod scripts;
mod shared_keys;
mod shell_expansion;
mod signals;
mod unexpanded_env;
mod unrendered;
mod unset_port;
mod user_files;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use camino::Utf8Path;

use self::haproxy_files::Scan;
pub(crate) use self::loopback::servers_left_open;
pub(super) use self::persist::unsaved_mounts;
use crate::compose::sources::Sources;
use crate::compose::templates::{looks_like_template, uses_template_variables};
use crate::delivery::CourierSettings;
use crate::mesh::{
    CourierKind, Extensions, FileContent, FileDeclaration, FileMode, FilePath, Loaded, Mesh,
    SecretSource, Service, corrections,
};
use crate::ops::text::{list, short_list};
use crate::types::{Command, NodeName, ServiceName, nearest};

/// Limits the misspelling check, which compares each candidate with every service name.
const MAX_SPELLING_CHECKS: usize = 16;

const MAX_SCANNED_BYTES: u64 = 1 << 20;

const TEMPLATE_EXTENSIONS: [&str; 3] = ["j2", "jinja", "jinja2"];

const SHELL_OPERATORS: [&str; 8] = ["&&", "||", "|", ";", "&", ">", ">>", "<"];

/// Runs every lint and returns one message per finding.
pub(crate) fn run(
    directory: &Utf8Path,
    loaded: &Loaded,
    sources: &Arc<dyn Sources>,
) -> Vec<String> {
    let mesh = &loaded.mesh;
    let mut notes = match loaded.extensions().manages_sites {
        true => Vec::new(),
        false => signals::systemd_unit_warnings(mesh),
    };
    for (file, nodes) in missing_ssh_keys(directory, mesh) {
        // The push may run on another host that has the key.
        notes.push(format!(
            "`identity` of {}: {file} does not exist, so a push from this host needs another SSH key",
            list(nodes)
        ));
    }
    notes.extend(
        secret_commands(mesh)
            .iter()
            .filter_map(shell_expansion::run),
    );
    let services = mesh.services.values();
    notes.extend(
        services
            .flat_map(|service| lint_service(loaded, service))
            .flatten(),
    );
    notes.extend(hazards(directory, loaded, sources));
    notes.extend(
        ineffective_settings(directory, loaded, Scan::All)
            .into_iter()
            .flatten(),
    );
    notes.extend(missing_file::processes(loaded));
    notes.extend(follows::missing(loaded));
    notes.extend(daemons::untested_backends(directory, loaded));
    notes.extend(daemons::restored_default_sites(loaded));
    notes.extend(persist::unshared_data(loaded));
    notes.extend(persist::shared_by_overlap(loaded));
    notes.extend(
        mesh.services
            .keys()
            .flat_map(|name| unsaved_mounts(loaded, name)),
    );
    notes.extend(clients::run(mesh));
    notes.extend(clear_text::unencrypted(loaded));
    notes.extend(queues::unprotected(loaded));
    let unseen = Vec::from_iter(
        shared_keys::run(directory, loaded, true)
            .into_iter()
            .filter(|note| !notes.contains(note)),
    );
    notes.extend(unseen);
    notes.extend(unassigned(mesh, &misspelt(loaded)));
    notes
}

/// The notes that every push and its previews print before anything is sent.
pub(crate) fn push_warnings(
    directory: &Utf8Path,
    loaded: &Loaded,
    sources: &Arc<dyn Sources>,
) -> Vec<String> {
    let mut notes = hazards(directory, loaded, sources);
    notes.extend(
        ineffective_settings(directory, loaded, Scan::Likely)
            .into_iter()
            .filter_map(fold),
    );
    notes
}

fn hazards(directory: &Utf8Path, loaded: &Loaded, sources: &Arc<dyn Sources>) -> Vec<String> {
    let notes = [
        environment::run(directory, loaded),
        private_source::run(directory, loaded, sources),
    ];
    notes
        .into_iter()
        .flatten()
        .chain(daemons::unmanaged(directory, loaded))
        .chain(daemons::inferred_web_processes(loaded))
        .chain(document_root::run(directory, loaded))
        .chain(logins::without_username(directory, loaded))
        .chain(logins::closed_servers(directory, loaded))
        .chain(logins::beyond_loopback(&loaded.mesh))
        .chain(shared_keys::run(directory, loaded, false))
        .chain(queues::shared(loaded))
        .chain(open_ports::run(loaded))
        .chain(open_paths::run(loaded))
        .chain(forwarded_for::run(loaded))
        .chain(certificate_limits::run(loaded))
        .chain(unexpanded_env::run(loaded))
        .chain(hidden_code::run(loaded))
        .chain(unset_port::run(loaded))
        .chain(persist::directories_without_slash(directory, loaded))
        .chain(schedules::run(loaded))
        .chain(schedulers::run(loaded))
        .chain(missing_file::placeholders(loaded))
        .chain(foreign_commands::release_processes(loaded))
        .collect()
}

/// The declared settings that will not do what they say, although no step need fail. A push folds each group.
fn ineffective_settings(directory: &Utf8Path, loaded: &Loaded, scan: Scan) -> Vec<Vec<String>> {
    let (mesh, extensions) = (&loaded.mesh, loaded.extensions());
    let mut groups = vec![shell_syntax(&secret_commands(mesh))];
    for service in mesh.services.values() {
        let commands = all_commands(loaded, &extensions, service);
        groups.push(not_rendered(directory, loaded, service));
        groups.push(templated_commands(&commands));
        groups.push(shell_syntax(&commands));
        groups.extend(scripts::run(directory, &extensions, service));
    }
    let others = unrendered::run(directory, loaded)
        .into_iter()
        .chain(ignored_files::run(directory, loaded))
        .chain(signals::missing_from_manifests(mesh))
        .chain(signals::unread_metrics(mesh))
        .chain(drain::run(directory, loaded))
        .chain(agent_weight::run(directory, loaded, scan))
        .chain(clear_text::outside_tunnels(loaded))
        .chain(unused_tags(loaded))
        .chain(misspelt(loaded).into_values());
    groups.extend(others.map(|note| vec![note]));
    groups
}

/// The content of a text file that is small enough to be a template.
fn small_text(path: &Utf8Path) -> Option<String> {
    let metadata = path.metadata().ok()?;
    let is_small = metadata.is_file() && metadata.len() <= MAX_SCANNED_BYTES;
    is_small.then(|| std::fs::read_to_string(path).ok())?
}

fn all_commands<'a>(
    loaded: &'a Loaded,
    extensions: &'a Extensions,
    service: &'a Service,
) -> Vec<DeclaredCommand<'a>> {
    let settings = extensions.service(&service.name);
    let mut all = commands(service);
    let more = settings.commands();
    all.extend(more.map(|(key, command)| (key, service.name.to_string(), command)));
    let migration = loaded.policies.get(&service.name).and_then(|policy| {
        Some((
            "migrate",
            service.name.to_string(),
            policy.migrate.as_ref()?,
        ))
    });
    all.extend(migration);
    all
}

/// The notes that may explain a failure of a service's commands, grouped by lint.
fn lint_service(loaded: &Loaded, service: &Service) -> [Vec<String>; 6] {
    let extensions = loaded.extensions();
    let settings = extensions.service(&service.name);
    let all = all_commands(loaded, &extensions, service);
    [
        // A literal `$` may be intended, so no push warns of one beforehand.
        all.iter().filter_map(shell_expansion::run).collect(),
        engines::run(&all),
        // A build creates files that the declaration does not list.
        match settings.application.build.is_some()
            || settings.application.dependencies.is_some()
            || settings.application.image.is_some()
        {
            true => Vec::new(),
            false => missing_file::run(service),
        },
        match &settings.application.user {
            Some(user) => user_files::run(service, user),
            None => Vec::new(),
        },
        bare_name::run(service),
        not_executable::run(service),
    ]
}

/// One line per lint for these services.
pub(crate) fn summarize<'a>(
    loaded: &Loaded,
    services: impl Iterator<Item = &'a Service>,
) -> Vec<String> {
    let mut by_lint: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
    for service in services {
        for (lint, notes) in lint_service(loaded, service).into_iter().enumerate() {
            by_lint.entry(lint).or_default().extend(notes);
        }
    }
    by_lint.into_values().filter_map(fold).collect()
}

/// The first note, and the number of further ones.
fn fold(notes: impl IntoIterator<Item = String>) -> Option<String> {
    let mut notes = notes.into_iter();
    let first = notes.next()?;
    Some(match notes.count() {
        0 => first,
        more => format!("{first} (and {more} more; `grid check` lists all)"),
    })
}

/// Variables of tags that no machine has. This is no error, because an environment may add or remove the machines.
fn unused_tags(loaded: &Loaded) -> Vec<String> {
    let used: BTreeSet<_> = loaded
        .mesh
        .nodes
        .values()
        .flat_map(|node| &node.tags)
        .collect();
    let variables = loaded.variables();
    let unused = variables.tags.keys().filter(|tag| !used.contains(tag));
    unused
        .map(|tag| format!("`[tags.{tag}.vars]` has no effect: no machine has the tag @{tag}"))
        .collect()
}

/// Unassigned services, which a push silently skips, and the consumers that wait for them.
fn unassigned(mesh: &Mesh, reported: &BTreeMap<&ServiceName, String>) -> Vec<String> {
    if mesh.nodes.is_empty() {
        return Vec::new();
    }
    let mut waiting: BTreeMap<&ServiceName, Vec<&ServiceName>> = BTreeMap::new();
    for consumer in mesh.services.values().filter(|s| !s.nodes.is_empty()) {
        for provider in consumer.consumes.keys() {
            waiting.entry(provider).or_default().push(&consumer.name);
        }
    }
    let unassigned = mesh.services.values().filter(|s| s.nodes.is_empty());
    let unassigned = unassigned.filter(|service| !reported.contains_key(&service.name));
    let (waited_for, others): (Vec<_>, Vec<_>) = unassigned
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
            short_list(several)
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
    let fragments = services
        .values()
        .filter(|service| loaded.headless.contains(&service.name) && is_fragment(service));
    let assigned = || services.values().filter(|s| !s.nodes.is_empty());
    let fragments = fragments
        .filter(|s| !is_consumed(&s.name))
        .take(MAX_SPELLING_CHECKS);
    fragments
        .filter_map(|service| {
            let name = &service.name;
            let near = nearest(name.as_str(), assigned().map(|other| other.name.as_str()))?;
            let text = format!(
                "{name} is not assigned to a machine and has no consumers: did you mean {near}? Otherwise run `grid \
                 assign {name} NODE`"
            );
            Some((name, text))
        })
        .collect()
}

fn is_fragment(service: &Service) -> bool {
    service.nodes.is_empty()
        && service.provides.is_none()
        && service.consumes.is_empty()
        && commands(service).is_empty()
}

/// The base name of a program.
fn program(argument: &str) -> &str {
    argument.rsplit('/').next().unwrap_or(argument)
}

/// Commands that use shell syntax although they run without a shell.
fn shell_syntax(commands: &[DeclaredCommand<'_>]) -> Vec<String> {
    let unsplit_command = commands.iter().filter_map(unsplit_command);
    let foreign = commands
        .iter()
        .filter_map(foreign_commands::without_program);
    unsplit_command.chain(foreign).collect()
}

/// Detects several arguments in one string, and shell operators.
fn unsplit_command((key, owner, command): &DeclaredCommand<'_>) -> Option<String> {
    let words = command.words();
    let first = words.first().map_or("", String::as_str);
    // `find -exec` takes `;` as an argument.
    let finds = words.iter().any(|argument| argument.starts_with("-exec"));
    let is_operator = |argument: &&String| SHELL_OPERATORS.contains(&argument.as_str()) && !finds;
    let problem = if first.contains(char::is_whitespace) {
        format!("uses \"{first}\" as the program name, including the whitespace")
    } else if let Some(argument) =
        shell_expansion::literal_arguments(words).find(is_script_with_arguments)
    {
        format!("uses \"{argument}\" as one file name, including the whitespace")
    } else if let Some(argument) = words.iter().find(is_operator) {
        format!("passes \"{argument}\" to `{first}` as a literal argument")
    } else {
        return None;
    };
    // The command of a secret is not repeated.
    let hint =
        corrections::command_lines(key, words).filter(|_| *key != "command" && first.contains(' '));
    let hint = hint
        .as_deref()
        .unwrap_or("one string per argument or use [\"sh\", \"-c\", \"…\"]");
    Some(format!(
        "`{key}` of {owner} {problem}: commands run without a shell, so write {hint}"
    ))
}

/// Whether one string holds both a script path and its arguments.
fn is_script_with_arguments(argument: &&String) -> bool {
    let (path, _) = argument.split_once(' ').unwrap_or_default();
    path.starts_with("{release}/") || path.ends_with(".sh")
}

/// Commands that contain template expressions, which are not rendered.
fn templated_commands(commands: &[DeclaredCommand<'_>]) -> Vec<String> {
    let templated = commands.iter().filter(|(_, _, command)| {
        command
            .words()
            .iter()
            .any(|argument| uses_template_variables(argument))
    });
    templated.map(|(key, owner, _)| {
        format!(
            "`{key}` of {owner} contains a template expression, but commands are not rendered: read the value from a \
             template in `files`, or credentials from `bindings/`"
        )
    })
    .collect()
}

/// A command's key, its owner as shown in messages, and the command.
type DeclaredCommand<'a> = (&'static str, String, &'a Command);

fn secret_commands(mesh: &Mesh) -> Vec<DeclaredCommand<'_>> {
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
fn commands(service: &Service) -> Vec<DeclaredCommand<'_>> {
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
    if let Some(provides) = &service.provides {
        for (key, command) in provides.provider.kind().declared_commands() {
            all.push((
                key,
                format!("[services.{}.provides]", service.name),
                command,
            ));
        }
    }
    all
}

/// Files that look like templates, by content or extension, but are sent unrendered.
fn not_rendered(directory: &Utf8Path, loaded: &Loaded, service: &Service) -> Vec<String> {
    let name = &service.name;
    let note = |file: &FileDeclaration| {
        match &file.content {
        FileContent::Inline(target) if file.mode == Some(FileMode::SYMLINK) => looks_like_template(target).then(|| format!(
            "`link` of {} of {name} is not rendered, so its template expression becomes part of the link's target",
            path_text(&file.path)
        )),
        FileContent::Inline(text) if looks_like_template(text) => Some(format!(
            "`content` of {} of {name} contains a template expression but is not rendered: move the text to a file \
             and use `template`",
            path_text(&file.path)
        )),
        // An application's own templates.
        FileContent::Source(path) if loaded.directory_files.contains(path) => None,
        FileContent::Source(path)
            if path
                .extension()
                .is_some_and(|end| TEMPLATE_EXTENSIONS.contains(&end))
                || small_text(&directory.join(path))
                    .is_some_and(|text| uses_template_variables(&text)) =>
        {
            Some(format!(
                "`source = \"{path}\"` of {name} is not rendered: use `template = \"{path}\"` to render it"
            ))
        }
        FileContent::Inline(_) | FileContent::Source(_) | FileContent::Template(_) => None,
    }
    };
    service.files.iter().filter_map(note).collect()
}

fn path_text(path: &FilePath) -> &str {
    match path {
        FilePath::Release(path) => path.as_str(),
        FilePath::Absolute(path) => path.as_str(),
    }
}

/// The SSH key files that are missing on the controller, with the machines that use each.
fn missing_ssh_keys<'a>(
    directory: &Utf8Path,
    mesh: &'a Mesh,
) -> BTreeMap<String, BTreeSet<&'a NodeName>> {
    let settings = CourierSettings::new(directory.to_owned());
    let mut missing: BTreeMap<String, BTreeSet<&NodeName>> = BTreeMap::new();
    for node in mesh.nodes.values() {
        if matches!(node.courier, CourierKind::Ssh | CourierKind::Openssh)
            && let Some(file) = settings.identity_of(node)
            && !file.exists()
        {
            let path_text = file.strip_prefix(".").unwrap_or(&file).display();
            missing
                .entry(path_text.to_string())
                .or_default()
                .insert(&node.name);
        }
    }
    missing
}
