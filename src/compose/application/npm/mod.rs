//! Spares a Node project the slow parts of npm: a new installation in each build, and the tools that it does not need.

use super::{Context, ShellScript, announced};
use crate::mesh::Service;
use crate::mesh::application::Steps;
use crate::types::{Command, shell};

/// The flags of `npm ci` that leave the project's directory as the place of its inputs and of its result.
const FLAGS: [&str; 13] = [
    "--ignore-scripts",
    "--include=dev",
    "--include=optional",
    "--legacy-peer-deps",
    "--no-audit",
    "--no-fund",
    "--no-progress",
    "--offline",
    "--omit=dev",
    "--omit=optional",
    "--prefer-offline",
    "--quiet",
    "--silent",
];

/// The flags of `command`, if it is an `npm ci` that has only known ones.
fn clean_install_flags(command: &Command) -> Option<&[String]> {
    let [program, verb, flags @ ..] = command.words() else {
        return None;
    };
    let are_known = flags.iter().all(|flag| FLAGS.contains(&flag.as_str()));
    (program == "npm" && verb == "ci" && are_known).then_some(flags)
}

/// The commands of `build`, with `reuse.sh` in place of each `npm ci`. `None` if there is none.
pub(super) fn reusing_sequence(context: &Context<'_>, build: &Steps) -> Option<String> {
    let mut installs = build.commands.iter().filter_map(clean_install_flags);
    if context.application.image.is_some() || installs.next().is_none() {
        return None;
    }
    let script = ShellScript::default()
        .set("inspector", include_str!("reuse.js"))
        .include(include_str!("reuse.sh"))
        .finish();
    let script = shell::quote(&script);
    let lines = build.commands.iter().enumerate().map(|(index, command)| {
        let words = match clean_install_flags(command) {
            Some(flags) => format!("/bin/sh -c {script} grid {index} {}", flags.join(" ")),
            None => command.to_shell(),
        };
        announced(command, &context.exec(&words))
    });
    Some(lines.collect())
}

/// Whether the project's `package.json` and lock file tell which tools the service's commands need.
fn has_only_node_commands(service: &Service) -> bool {
    let application = &service.application;
    let dependencies = application.dependencies.iter().map(|one| &one.build);
    let builds = dependencies.chain(&application.build);
    let mut commands = builds.flat_map(|build| &build.commands);
    let is_node_command = |command: &Command| match command.words() {
        [program, verb, ..] if program == "npm" => {
            clean_install_flags(command).is_some() || verb == "run" || verb == "prune"
        }
        [program, ..] => program == "node" || program == "npx",
        [] => false,
    };
    service.setup.commands.is_empty() && commands.all(is_node_command)
}

/// Adds `tools.sh` to `script` if the service installs npm, and returns whether it does.
pub(super) fn include_tools(service: &Service, script: &mut ShellScript) -> bool {
    if !service.setup.packages.iter().any(|name| name == "npm") {
        return false;
    }
    let project = has_only_node_commands(service).then_some(service.name.as_str());
    script
        .set("npm_project", project.unwrap_or_default())
        .set("tools_inspector", include_str!("tools.js"))
        .include(include_str!("tools.sh"));
    true
}
