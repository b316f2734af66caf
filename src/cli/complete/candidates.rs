//! Completion candidates for arguments: machines, services, accounts and push numbers.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::sync::Arc;

use camino::Utf8PathBuf;
use clap_complete::{ArgValueCompleter, CompletionCandidate};

use crate::cli::mesh_dir;
use crate::cli::output::phrases::count;
use crate::mesh::{self, Names};
use crate::store::{StoreDir, newest_push};

const MAX_PUSHES: u64 = 20;

/// The declaration and store that candidates come from.
#[derive(Debug)]
pub(super) struct Locations {
    /// The mesh directory. Default: search upwards from the current directory.
    pub mesh: Option<Utf8PathBuf>,
    /// `--env` or `$GRID_ENV`.
    pub environment: Option<crate::types::EnvironmentName>,
    /// `$GRID_STORE`.
    pub store: Option<PathBuf>,
    /// The words of the command line, which name the service of a job.
    pub words: Vec<String>,
}

/// The kind of value that an argument takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ValueKind {
    /// Machines by name, or by `@tag`.
    Machines,
    /// One machine, by name.
    Machine,
    Service,
    Job,
    Provider,
    Environment,
    /// PROVIDER/CONSUMER.
    Account,
    Push,
}

/// Commands whose NODE argument does not accept a tag.
const SINGLE_NODE_COMMANDS: [&str; 8] = [
    "compose", "connect", "history", "run", "trust", "get", "top", "render",
];

impl ValueKind {
    /// Infers the kind from the argument's value name.
    fn of(command: &str, argument: &clap::Arg) -> Option<Self> {
        let value = match argument.get_value_names() {
            Some([name]) => name.to_string(),
            Some(_) => return None,
            None => argument.get_id().as_str().to_uppercase(),
        };
        Some(match value.as_str() {
            "NODE" if SINGLE_NODE_COMMANDS.contains(&command) => Self::Machine,
            "NODE" => Self::Machines,
            "SITE" => Self::Machine,
            "SERVICE" => Self::Service,
            "JOB" => Self::Job,
            "PROVIDER" => Self::Provider,
            "PROVIDER/CONSUMER" => Self::Account,
            "PUSH" => Self::Push,
            "ENV" => Self::Environment,
            _ => return None,
        })
    }

    fn candidates(self, locations: &Locations, prefix: &str) -> Vec<CompletionCandidate> {
        let Ok(directory) = mesh_dir::find(locations.mesh.as_deref()) else {
            return Vec::new();
        };
        if self == Self::Environment {
            let names = mesh::environments(&directory).into_iter().map(String::from);
            return names
                .filter(|name| name.starts_with(prefix))
                .map(CompletionCandidate::new)
                .collect();
        }
        let environment = locations.environment.as_ref();
        if self == Self::Push {
            let place = match &locations.store {
                Some(store) => StoreDir::at(store.clone()),
                None => StoreDir::beside(directory.as_std_path()),
            };
            return pushes(
                newest_push(&place.for_environment(environment)).unwrap_or(0),
                prefix,
            );
        }
        let names = mesh::names_in(&directory, environment);
        let mut candidates = self.named(&names, &locations.words);
        candidates.retain(|(name, _)| name.starts_with(prefix));
        let candidate = |(name, description): (String, String)| {
            CompletionCandidate::new(name)
                .help((!description.is_empty()).then(|| description.into()))
        };
        candidates.into_iter().map(candidate).collect()
    }

    /// Candidate names with their descriptions.
    fn named(self, names: &Names, words: &[String]) -> Vec<(String, String)> {
        let services = |is_wanted: fn(&mesh::ServiceNames) -> bool| {
            let wanted = names.services.iter().filter(move |(_, of)| is_wanted(of));
            wanted.map(|(name, of)| (name.to_string(), of.assigned.join(" ")))
        };
        match self {
            Self::Machine | Self::Machines => {
                let nodes = names.nodes.iter().map(|(name, tags)| {
                    let tags: Vec<String> = tags.iter().map(|tag| format!("@{tag}")).collect();
                    (name.to_string(), tags.join(" "))
                });
                let tags = names
                    .tags()
                    .into_iter()
                    .map(|(tag, machines)| (format!("@{tag}"), count(machines, "machine")));
                let tags = tags.filter(|_| self == Self::Machines);
                nodes.chain(tags).collect()
            }
            Self::Service => services(|_| true).collect(),
            Self::Job => {
                let mut arguments = words.iter().skip_while(|word| *word != "run").skip(1);
                let service = arguments.find_map(|word| names.services.get(word.as_str()));
                let jobs = service.into_iter().flat_map(|service| &service.jobs);
                jobs.map(|job| (job.to_string(), String::new())).collect()
            }
            Self::Provider => services(|of| of.provides).collect(),
            Self::Account => {
                let accounts = names.services.iter().flat_map(|(consumer, of)| {
                    let providers = of.consumes.iter();
                    providers.map(move |provider| (format!("{provider}/{consumer}"), String::new()))
                });
                let mut accounts: Vec<_> = accounts.collect();
                accounts.sort();
                accounts
            }
            Self::Push | Self::Environment => Vec::new(),
        }
    }
}

fn pushes(newest: u64, prefix: &str) -> Vec<CompletionCandidate> {
    (1..=newest)
        .rev()
        .map(|push| push.to_string())
        .filter(|push| push.starts_with(prefix))
        .take(usize::try_from(MAX_PUSHES).unwrap_or(usize::MAX))
        .map(CompletionCandidate::new)
        .collect()
}

/// Attaches completers to the arguments of every command.
pub(super) fn attach(tree: clap::Command, locations: Locations) -> clap::Command {
    attach_recursively(tree, &Arc::new(locations))
}

fn attach_recursively(command: clap::Command, locations: &Arc<Locations>) -> clap::Command {
    let name = command.get_name().to_owned();
    command
        .mut_args(|argument| match ValueKind::of(&name, &argument) {
            None => argument,
            Some(kind) => {
                let locations = Arc::clone(locations);
                argument.add(ArgValueCompleter::new(move |prefix: &OsStr| {
                    kind.candidates(&locations, &prefix.to_string_lossy())
                }))
            }
        })
        .mut_subcommands(|subcommand| attach_recursively(subcommand, locations))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Collects the arguments that have a completer, with their kinds.
    fn taken(command: &clap::Command, path: &str, all: &mut Vec<String>) {
        for argument in command.get_arguments() {
            if let Some(kind) = ValueKind::of(command.get_name(), argument) {
                all.push(format!("{path} {}: {kind:?}", argument.get_id()));
            }
        }
        for subcommand in command.get_subcommands() {
            taken(
                subcommand,
                &format!("{path} {}", subcommand.get_name()),
                all,
            );
        }
    }

    #[test]
    fn every_argument_that_takes_a_name_is_completed() {
        let mut all = Vec::new();
        taken(&crate::cli::tree(), "grid", &mut all);
        insta::assert_snapshot!(all.join("\n"), @"
        grid environment: Environment
        grid diff nodes: Machines
        grid push nodes: Machines
        grid push accept_data: Service
        grid push migrate: Service
        grid push retire_balancer: Machines
        grid plan nodes: Machines
        grid rollback service: Service
        grid rollback to: Push
        grid status nodes: Machines
        grid assign service: Service
        grid assign nodes: Machines
        grid unassign service: Service
        grid issue accounts: Account
        grid revoke accounts: Account
        grid rotate accounts: Account
        grid rotate site: Machines
        grid hold node: Machines
        grid unhold node: Machines
        grid trust node: Machine
        grid forget node: Machines
        grid forget service: Service
        grid forget volume: Service
        grid provisions accounts: Account
        grid compose node: Machine
        grid exec nodes: Machines
        grid exec service: Service
        grid run service: Service
        grid run job: Job
        grid run node: Machine
        grid connect account: Account
        grid connect node: Machine
        grid history push: Push
        grid history node: Machine
        grid evidence site: Machine
        grid evidence clear site: Machine
        grid signals render site: Machine
        grid signals diff nodes: Machines
        grid signals get node: Machine
        grid signals get target: Provider
        grid signals top node: Machine
        grid set-aside nodes: Machines
        grid set-aside service: Service
        grid logs service: Service
        grid logs nodes: Machines
        grid restart service: Service
        grid restart nodes: Machines
        grid backup service: Service
        grid backup node: Machines
        grid restore service: Service
        grid restore node: Machines
        grid move service: Service
        grid move node: Machines
        grid ps service: Service
        grid maintenance service: Service
        ");
    }

    #[test]
    fn the_newest_pushes_come_first() {
        let numbers = |newest, prefix| {
            let pushes = pushes(newest, prefix);
            let texts = pushes.iter().map(|push| push.get_value().to_string_lossy());
            texts.map(|text| text.into_owned()).collect::<Vec<_>>()
        };
        assert_eq!(numbers(3, ""), ["3", "2", "1"]);
        assert_eq!(numbers(413, "41").first().unwrap(), "413");
        assert_eq!(numbers(413, "41").len(), 5);
        assert_eq!(numbers(413, "").len(), 20);
        assert!(numbers(0, "").is_empty());
    }
}
