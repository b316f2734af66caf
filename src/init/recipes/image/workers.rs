//! Keeps the domain from the image of a worker.

use super::source::is_for_production;
use crate::init::formats::compose::{Build, Compose, Service};
use crate::init::formats::dockerfile::{Dockerfile, Stage};
use crate::init::pattern::Search as _;
use crate::init::project::Project;
use crate::init::stack;

/// If only workers run the first of `builds`, prefers the image of a service with a port, even one for development.
pub(super) fn put_server_first(root: &Project, compose: &Compose, builds: &mut Vec<Build>) {
    let servers = stack::built_servers(root, compose);
    let Some(first) = builds.first().cloned().filter(|_| !servers.is_empty()) else {
        return;
    };
    let users = |build: &Build| {
        let is_user = |service: &&Service| {
            service
                .build
                .as_ref()
                .is_some_and(|its| its.file == build.file && its.target == build.target)
        };
        let mut users: Vec<_> = compose.services.iter().filter(is_user).collect();
        let tags: Vec<_> = users.iter().map(|&user| &user.image).collect();
        let runs_tag =
            |service: &&Service| service.build.is_none() && tags.contains(&&service.image);
        users.extend(compose.services.iter().filter(runs_tag));
        users
    };
    let stage =
        |build: &Build| Dockerfile::parse(&root.read(&build.file)).stage(build.target.as_deref());
    let starts_worker = |service: &Service, build: &Build| {
        service.command_line().is_empty()
            && (stack::is_worker(service) || stage(build).is_ok_and(|stage| !may_serve(&stage)))
    };
    // With a command of its own, a worker may share an image that starts the server.
    let has_only_workers = |build: &Build| {
        let users = users(build);
        !users.is_empty()
            && users.iter().all(|service| {
                stack::works_in_background(service)
                    && (!service.command_line().is_empty() || starts_worker(service, build))
            })
    };
    if !has_only_workers(&first) {
        return;
    }
    let mut own: Vec<_> = servers
        .iter()
        .filter_map(|service| service.build.as_ref())
        .collect();
    // A server with the worker's code is the application, and any other a front end or a tool.
    if own.iter().any(|build| build.context == first.context) {
        own.retain(|build| build.context == first.context);
    } else if stage(&first).is_ok_and(|stage| !stage.ports.is_empty())
        && !users(&first)
            .iter()
            .any(|service| starts_worker(service, &first))
    {
        // The workers have commands of their own, so the image's own command is a server.
        return;
    }
    let mut own = own
        .into_iter()
        .map(|build| for_production(root, build, &first))
        .filter(|build| is_for_production(&build.file) && root.shares(&build.file));
    match own.next() {
        Some(server) => {
            builds.retain(|build| build.file != server.file);
            builds.insert(0, server);
        }
        None => builds.retain(|build| {
            !has_only_workers(build)
                || !users(build)
                    .iter()
                    .any(|service| starts_worker(service, build))
        }),
    }
}

/// A stage without a command inherits that of its base, such as `php:apache`.
fn may_serve(stage: &Stage) -> bool {
    let mut words = stage.entrypoint.iter().chain(&stage.command);
    !stage.ports.is_empty()
        || !stage.has_command()
        || words.any(|word| word.has_match(stack::SERVER_COMMAND))
}

/// Replaces a stage for development by the last one, unless that is the stage of `worker`.
fn for_production(root: &Project, build: &Build, worker: &Build) -> Build {
    let code = root.code(&build.file);
    let last = code.captures(r"(?i)^FROM .*").pop().unwrap_or_default();
    let ends_with_worker = build.file == worker.file
        && worker.target.is_some()
        && last.capture(r"(?i) AS +(\S+)") == worker.target.as_deref();
    Build {
        target: build
            .target
            .clone()
            .filter(|_| ends_with_worker || !build.is_for_development()),
        ..build.clone()
    }
}
