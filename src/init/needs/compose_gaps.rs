//! Names the parts of the Compose files that the declaration does not cover.

use std::collections::BTreeSet;

use super::listed;
use crate::init::draft::{Draft, label};
use crate::init::formats::compose::Service;
use crate::init::pattern::Search as _;
use crate::init::project::Project;
use crate::init::survey::Survey;

pub(crate) fn report(root: &Project, survey: &Survey, draft: &mut Draft) {
    let (compose, stack) = (&survey.compose, &survey.stack);
    if let Some(web) = &stack.web {
        draft.assume(format!(
            "the service {} in {} describes production",
            web.name,
            listed(&compose.files)
        ));
    }
    let unread = listed(&compose.unread_files);
    if compose
        .unread_files
        .iter()
        .any(|file| file.contains("prod"))
    {
        draft.task(format!("several Compose files may be for production: add any settings that it needs from {unread}"));
    } else if !unread.is_empty() {
        draft.assume(format!("production does not use {unread}"));
    }
    if compose.has_include {
        draft.task("Compose's `include` is not read: add the services and settings of its files");
    }
    for service in compose
        .services
        .iter()
        .filter(|service| service.has_extends)
    {
        draft.task(format!("`extends` of Compose's {} is not read: add the command, variables and volumes that it inherits", service.name));
    }
    for service in stack.followed() {
        report_keys(root, service, draft);
        report_own_variables(service, stack.web.as_ref(), draft);
    }
    for (service, reason) in &stack.skipped {
        report_skipped(root, service, reason, draft);
    }
    for service in &compose.services {
        if service.image.has_match(r"\b(?:nginx|caddy)\b")
            && service.build.is_none()
            && !service.mounts.is_empty()
        {
            draft.task(format!("grid's balancer replaces Compose's {}, without its rules: the application must serve its own files", service.name));
        }
    }
    for service in &stack.foreign {
        let volumes = data_mounts(root, service).map(|paths| format!(", with data in {paths}"));
        draft.task(format!(
            "Compose also runs {}{}: declare it if it is a further service that production needs, with {} if others call it",
            service.name,
            volumes.unwrap_or_default(),
            crate::kinds::Custom::CALLEE_EXAMPLE
        ));
    }
}

fn report_keys(root: &Project, service: &Service, draft: &mut Draft) {
    let name = &service.name;
    if !service.build_arguments.is_empty() {
        draft.task(format!(
            "Compose builds {name} with the arguments {}: set them in `image.args`, and adjust any port or path that they change",
            listed(service.build_arguments.keys())
        ));
    }
    if let Some(count) = service.replicas.as_ref().filter(|count| *count != "1") {
        draft.task(format!(
            "Compose runs {count} `replicas` of {name}, and grid one on each machine: \
             adjust its concurrency, `run` or `nodes`"
        ));
    }
    if service.has_truncated_command {
        draft.task(format!("Compose cuts the command of {name} at a shell operator, leaving `{}`: use `sh -c` to run all of it", service.command_line()));
    }
    // The variables of `environment` are reported with the project's others.
    let in_environment: BTreeSet<_> = service
        .environment
        .values()
        .flat_map(|value| service.unresolved_in(value))
        .collect();
    let in_command = service.unresolved_in(&service.command_line());
    let unresolved = service
        .unresolved
        .iter()
        .filter(|entry| !in_environment.contains(entry) || in_command.contains(entry));
    let unresolved = listed(unresolved.map(|(name, _)| name));
    if !unresolved.is_empty() {
        draft.task(format!("Compose's {name} uses variables without a default: put the values of {unresolved} into mesh.toml where it needs them"));
    }
    for file in &service.environment_files {
        let state = if root.exists(file) {
            "whose values are not copied"
        } else {
            "which is missing"
        };
        draft.task(format!("Compose has the `env_file` {file}, {state}: set those of its variables that `env` lacks"));
    }
}

fn report_own_variables(service: &Service, web: Option<&Service>, draft: &mut Draft) {
    let own = service
        .environment
        .iter()
        .filter(|&(name, value)| web.and_then(|web| web.environment.get(name)) != Some(value));
    let names = listed(own.map(|(name, _)| name));
    if !names.is_empty() {
        draft.task(format!(
            "Compose gives {} its own values of {names}: set them for its command",
            service.name
        ));
    }
}

fn report_skipped(root: &Project, service: &Service, reason: &str, draft: &mut Draft) {
    let (name, line) = (&service.name, service.command_line());
    let has_own_server = draft.image.is_empty() || service.is_for_development(root);
    if (has_own_server && (line.is_empty() || !service.ports.is_empty()))
        || draft.workers.contains_key(&label(name))
    {
        draft.assume(format!(
            "Compose's {name} does not describe production, since {reason}"
        ));
    } else {
        let command = if line.is_empty() {
            "the image".to_owned()
        } else {
            format!("`{line}`")
        };
        draft.task(format!("Compose runs {command} as {name}, which is not declared, since {reason}: add it if production needs it"));
    }
    if let Some(paths) = data_mounts(root, service) {
        draft.task(format!(
            "Compose's {name} can write to {paths}: confirm that `persist` covers any data there"
        ));
    }
}

fn data_mounts(root: &Project, service: &Service) -> Option<String> {
    let mounts = service
        .mounts
        .iter()
        .filter(|mount| mount.is_writable && !mount.has_code(root));
    Some(listed(mounts.map(|mount| &mount.target))).filter(|paths| !paths.is_empty())
}
