//! Lints for declarations that are valid but probably mistaken. None is an error, because each pattern can be intended.
//!
//! `grid check` prints all notes. A push prints those of services whose commands failed.

mod agent_weight;
mod assignments;
mod bare_name;
mod certificate_limits;
mod clear_text;
mod clients;
mod daemons;
mod declared_files;
mod drain;
mod engines;
mod environment;
mod follows;
mod foreign_commands;
mod forwarded_for;
mod haproxy_files;
mod hidden_code;
mod ignored_files;
mod logins;
mod loopback;
mod missing_file;
mod not_executable;
mod open_ports;
mod persist;
mod private_source;
mod schedulers;
mod schedules;
mod scripts;
mod shell_expansion;
mod shell_syntax;
mod signals;
mod ssh_keys;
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
use crate::mesh::faults::declared_commands::{self, all_commands, secret_commands};
use crate::mesh::{Loaded, Service};

/// Runs every lint and returns one message per finding.
pub(crate) fn run(
    directory: &Utf8Path,
    loaded: &Loaded,
    sources: &Arc<dyn Sources>,
) -> Vec<String> {
    let mesh = &loaded.mesh;
    let mut notes = if loaded.mesh.manages_sites {
        Vec::new()
    } else {
        signals::systemd_unit_warnings(mesh)
    };
    notes.extend(ssh_keys::run(directory, mesh));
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
    notes.extend(assignments::unassigned(
        mesh,
        &assignments::misspelt(loaded),
    ));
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
        .chain(logins::without_username(directory, loaded))
        .chain(logins::closed_servers(directory, loaded))
        .chain(logins::beyond_loopback(&loaded.mesh))
        .chain(open_ports::run(loaded))
        .chain(open_ports::unclosable(loaded))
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
    let mesh = &loaded.mesh;
    let mut groups = vec![shell_syntax::run(&secret_commands(mesh))];
    for service in mesh.services.values() {
        let commands = all_commands(mesh, service);
        groups.push(unrendered::files(directory, loaded, service));
        groups.push(unrendered::commands(mesh, service, &commands));
        groups.push(shell_syntax::run(&commands));
        groups.extend(scripts::run(directory, service));
    }
    let others = unrendered::settings(directory, loaded)
        .into_iter()
        .chain(ignored_files::run(directory, loaded))
        .chain(signals::missing_from_manifests(mesh))
        .chain(signals::unread_metrics(mesh))
        .chain(drain::run(directory, loaded))
        .chain(agent_weight::run(directory, loaded, scan))
        .chain(clear_text::outside_tunnels(loaded))
        .chain(assignments::unused_tags(loaded))
        .chain(assignments::misspelt(loaded).into_values());
    groups.extend(others.map(|note| vec![note]));
    groups
}

/// The notes that may explain a failure of a service's commands, grouped by lint.
fn lint_service(loaded: &Loaded, service: &Service) -> [Vec<String>; 6] {
    let all = all_commands(&loaded.mesh, service);
    [
        // A literal `$` may be intended, so no push warns of one beforehand.
        all.iter().filter_map(shell_expansion::run).collect(),
        engines::run(&all),
        // A build creates files that the declaration does not list.
        if service.application.build.is_some()
            || service.application.dependencies.is_some()
            || service.application.image.is_some()
        {
            Vec::new()
        } else {
            missing_file::run(service)
        },
        match &service.application.user {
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
