//! Resolves machine arguments, with hints for names that match nothing.

use std::collections::BTreeSet;

use camino::Utf8Path;

use super::Context;
use crate::cli::duration;
use crate::cli::exit::CommandError;
use crate::cli::hints::intended_command::is_option_without_dashes;
use crate::cli::hints::mesh as mesh_hints;
use crate::cli::output::phrases::short_list;
use crate::mesh::{Mesh, SelectError, Selector, Service, select};
use crate::store::Store as _;
use crate::types::{NodeName, ServiceName, nearest};

/// The commands that accept several machine arguments.
const MULTI_NODE_COMMANDS: [&str; 6] =
    ["push", "status", "assign", "diff", "set-aside", "evidence"];

/// Whether a name or tag is `all` or a glob, neither of which is supported.
fn is_wildcard(name: &str) -> bool {
    name == "all" || name.contains(['*', '?', '['])
}

impl Context {
    /// Resolves a service, and those of its machines that `texts` select. Without `texts`, that is all of them.
    pub(crate) fn choose_service<'a>(
        &self,
        directory: &Utf8Path,
        mesh: &'a Mesh,
        name: &str,
        texts: &[String],
    ) -> Result<(&'a Service, BTreeSet<NodeName>), CommandError> {
        let service = mesh.services.get(name).ok_or_else(|| {
            let error = CommandError::usage(format!("unknown service {name}"));
            match nearest(name, mesh.services.keys().map(ServiceName::as_str)) {
                Some(near) => error.hint(format!("did you mean {near}?")),
                None => error,
            }
        })?;
        let mut nodes = BTreeSet::new();
        for text in texts {
            let chosen =
                &self.choose(directory, mesh, std::slice::from_ref(text))? & &service.nodes;
            if chosen.is_empty() {
                return Err(CommandError::usage(format!(
                    "{name} is not assigned to {text}"
                )));
            }
            nodes.extend(chosen);
        }
        match texts {
            [] if service.nodes.is_empty() => Err(CommandError::usage(format!(
                "{name} is not assigned to a machine"
            ))),
            [] => Ok((service, service.nodes.clone())),
            _ => Ok((service, nodes)),
        }
    }

    /// Resolves machine names and `@tag` selectors.
    /// Fails if a name or tag matches nothing. A machine that is in the store but no longer declared gets its own
    /// error.
    pub fn choose(
        &self,
        directory: &Utf8Path,
        mesh: &Mesh,
        texts: &[String],
    ) -> Result<BTreeSet<NodeName>, CommandError> {
        let selectors: Vec<Selector> = texts
            .iter()
            .map(|text| {
                let Ok(selector) = text.parse();
                selector
            })
            .collect();
        select(mesh, &selectors).map_err(|error| {
            let hint = match &error {
                SelectError::UnknownNode { name, nearest } => {
                    if let Some(error) = self.undeclared(directory, name) {
                        return error;
                    }
                    self.unknown_node_hint(mesh, name, nearest.is_some())
                }
                SelectError::UnknownTag { tag, .. } if tag.contains(',') => {
                    Some(self.comma_hint(mesh, &format!("@{tag}")))
                }
                SelectError::UnknownTag { tag, .. } if is_wildcard(tag) => {
                    Some(self.wildcard_hint(&format!("@{tag}")))
                }
                SelectError::UnknownTag {
                    nearest: Some(_), ..
                } => None,
                SelectError::UnknownTag { tag, nearest: None } => {
                    let tags: BTreeSet<_> =
                        mesh.nodes.values().flat_map(|node| &node.tags).collect();
                    Some(if tags.is_empty() {
                        format!("no tags are declared; add `tags = [\"{tag}\"]` to a machine")
                    } else {
                        format!("declared tags: {}", short_list(tags))
                    })
                }
            };
            hint.into_iter().fold(error.into(), CommandError::hint)
        })
    }

    fn unknown_node_hint(&self, mesh: &Mesh, name: &str, has_suggestion: bool) -> Option<String> {
        if name.contains('/') {
            return Some(
                "machine names cannot contain \"/\"; to list PROVIDER/CONSUMER accounts, run `grid provisions`"
                    .to_owned(),
            );
        }
        if let Some(wait) = duration::wait_syntax_hint(self.typed.split(' ')) {
            return Some(wait);
        }
        if !mesh.nodes.is_empty() && name.contains(',') {
            return Some(self.comma_hint(mesh, name));
        }
        if !mesh.nodes.is_empty() && is_wildcard(name) {
            return Some(self.wildcard_hint(name));
        }
        if let Some(service) = mesh.services.get(name) {
            if service.nodes.is_empty() {
                let first = mesh.nodes.keys().next();
                return Some(first.map_or(mesh_hints::NO_MACHINES.to_owned(), |node| {
                    format!("{name} is an unassigned service: assign it, for example with `grid assign {name} {node}`")
                }));
            }
            let max = if self.command_is(name, &MULTI_NODE_COMMANDS) {
                usize::MAX
            } else {
                1
            };
            let nodes = service.nodes.iter().take(max).map(ToString::to_string);
            let nodes = nodes.collect::<Vec<String>>().join(" ");
            return Some(format!(
                "{name} is a service on {}: run {}",
                short_list(&service.nodes),
                self.corrected_command(name, &nodes)
            ));
        }
        if mesh.nodes.is_empty() {
            return Some(mesh_hints::NO_MACHINES.to_owned());
        }
        if is_option_without_dashes(&self.typed, name) {
            let command = self.corrected_command(name, &format!("--{name}"));
            return Some(format!("for the option `--{name}`, run {command}"));
        }
        (!has_suggestion).then(|| {
            let declared = format!("declared machines: {}", short_list(mesh.nodes.keys()));
            match NodeName::new(name) {
                Ok(name) => {
                    format!("{declared}; to declare a new one, add `[nodes.{name}]` to mesh.toml")
                }
                Err(invalid) => format!("{invalid}; {declared}"),
            }
        })
    }

    /// The command line with the argument `name` replaced by `names`.
    fn corrected_command(&self, name: &str, names: &str) -> String {
        let words = self.typed.split(' ');
        let words = words.map(|argument| if argument == name { names } else { argument });
        format!("`grid {}`", words.collect::<Vec<_>>().join(" "))
    }

    /// Whether one of `commands` precedes the argument `name`.
    fn command_is(&self, name: &str, commands: &[&str]) -> bool {
        let mut before = self
            .typed
            .split(' ')
            .take_while(|argument| *argument != name);
        before.any(|argument| commands.contains(&argument))
    }

    fn comma_hint(&self, mesh: &Mesh, argument: &str) -> String {
        let names = argument
            .split(',')
            .map(str::trim)
            .filter(|one| !one.is_empty());
        // `@eu,us` means two tags, unless there is such a machine.
        let names = names.map(|one| {
            if argument.starts_with('@') && !one.starts_with('@') && !mesh.nodes.contains_key(one) {
                format!("@{one}")
            } else {
                one.to_owned()
            }
        });
        let names: Vec<String> = names.collect();
        if names.is_empty() {
            return format!("declared machines: {}", short_list(mesh.nodes.keys()));
        }
        if self.command_is(argument, &MULTI_NODE_COMMANDS) {
            format!(
                "separate names with spaces, not commas: {}",
                self.corrected_command(argument, &names.join(" "))
            )
        } else {
            format!(
                "this command takes one name at a time: {}; @TAG selects all machines with a tag",
                names.join(", then ")
            )
        }
    }

    fn wildcard_hint(&self, name: &str) -> String {
        let all = if self.command_is(name, &["push"]) {
            "use `grid push --all` for all machines; "
        } else if self.command_is(name, &["plan"]) {
            "use `grid plan --all` for all machines; "
        } else if self.command_is(name, &["status", "diff", "set-aside"]) {
            "omit the name to select all machines; "
        } else {
            ""
        };
        format!("{all}patterns are not supported, so use full names or @TAG")
    }

    /// The error for a machine that is in the store but no longer declared. Store errors are ignored so that they do
    /// not hide the unknown name.
    fn undeclared(&self, directory: &Utf8Path, name: &str) -> Option<CommandError> {
        let mut store = self.open_reading(directory, "read").ok()?;
        let state = store.load().ok()?;
        let machine = state.fleet.get(name)?;
        if !machine.is_known() {
            return None;
        }
        let at = machine.elsewhere(None);
        let at = at.map_or(String::new(), |at| format!("; it was last reached at {at}"));
        let error = CommandError::usage(format!(
            "{name} is no longer declared, but may still have a release installed{at}"
        ));
        Some(error.hint(format!(
            "run `grid forget {name}` once the machine is decommissioned, or declare it again to push to it"
        )))
    }
}
