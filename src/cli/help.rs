//! Groups the commands in `grid --help`. clap lists them under a single heading.

use clap::Command;

/// The headings and their commands, in order.
const GROUPS: [(&str, &[&str]); 8] = [
    ("Getting started", &["try", "init", "trust", "check"]),
    (
        "Deploying",
        &["diff", "plan", "push", "rollback", "restart", "maintenance"],
    ),
    (
        "Inspecting",
        &["status", "ps", "logs", "history", "compose", "graph"],
    ),
    (
        "Machines and services",
        &[
            "assign",
            "unassign",
            "hold",
            "unhold",
            "exec",
            "run",
            "set-aside",
            "forget",
        ],
    ),
    (
        "Accounts and secrets",
        &["provisions", "issue", "revoke", "rotate", "secret"],
    ),
    ("Data", &["connect", "backup", "restore", "move"]),
    ("Store", &["store", "unlock"]),
    ("Sites", &["site", "signals", "evidence"]),
];
/// The heading of the commands that are in no group.
const OTHER: &str = "Other commands";

pub(super) fn group_commands(tree: Command) -> Command {
    let header = *tree.get_styles().get_header();
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n\
         {{before-help}}{header}Options:{header:#}\n{{options}}{{after-help}}"
    );
    let listing = listing(&tree);
    tree.before_help(listing).help_template(template)
}

fn listing(tree: &Command) -> String {
    let styles = tree.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let visible = tree.get_subcommands().filter(|one| !one.is_hide_set());
    let names: Vec<&str> = visible.map(Command::get_name).collect();
    let width = names.iter().map(|name| name.len()).max().unwrap_or(0);
    let is_ungrouped = |name: &&str| GROUPS.iter().all(|(_, group)| !group.contains(name));
    let other: Vec<&str> = names.into_iter().filter(is_ungrouped).collect();
    let section = |(heading, names): (&str, &[&str])| {
        let mut text = format!("{header}{heading}:{header:#}");
        for command in names.iter().filter_map(|name| tree.find_subcommand(name)) {
            let (name, about) = (command.get_name(), command.get_about());
            let about = about.map(ToString::to_string).unwrap_or_default();
            text.push_str(&format!("\n  {literal}{name:width$}{literal:#}  {about}"));
        }
        text
    };
    let groups = GROUPS.into_iter().chain([(OTHER, other.as_slice())]);
    groups.map(section).collect::<Vec<_>>().join("\n\n")
}
