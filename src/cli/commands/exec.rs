//! `grid exec`.

mod execution;
mod handshake;
mod printer;
mod redactor;
mod redis_replies;
mod stdin;

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;

pub(super) use self::execution::{Caller, Execution, LONG_TIMEOUT, Mode, TIMEOUT, binary_output};
pub(super) use self::stdin::{
    is_on_terminal, is_output_appended, is_output_saved, is_output_shared,
};
use crate::cli::context::Context;
use crate::cli::duration::parse_limit;
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::first_of;
use crate::cli::ui::Line;
use crate::mesh::{Mesh, Service};
use crate::ops::store::Basis;
use crate::types::{Command, NodeName};

/// Arguments of `grid exec`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid exec @web -- uptime                      on all machines with a tag\n  \
        grid exec --service app -- ls app             on the service's machines, in its directory\n  \
        grid exec atlas -- sh -c 'dmesg | tail -3'    pipes and variables need a shell\n  \
        grid exec -i atlas -- psql shop < dump.sql    with input\n  \
        grid exec --raw atlas -- tar -cz /srv > s.tgz with unchanged output\n  \
    grid exec -t atlas --service app -- bash      on a terminal\n\n\
        The command runs as the machine's login, or as root with `become`, also on machines that are on hold. With \
        --service it runs as the service's `user`, if there is one. Its standard error is merged into its output. Ctrl-C stops it. The exit status is 4 if \
        it fails on any machine.")]
pub struct Arguments {
    /// Machine names or @TAG. Default with --service: the service's machines
    #[arg(value_name = "NODE", required_unless_present_any = ["service", "all"])]
    nodes: Vec<String>,
    /// Run on every machine
    #[arg(long, conflicts_with_all = ["nodes", "service"])]
    all: bool,
    /// Run in this service's directory, with its `env` and the variables of its bindings
    #[arg(long, value_name = "SERVICE")]
    service: Option<String>,
    /// Maximum number of machines at a time
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u16).range(1..=1024))]
    parallel: u16,
    /// Stop the command after this time (90s, 10m). Default: 10m, or 24h with --tty or --raw
    #[arg(long, value_name = "TIME", value_parser = parse_limit)]
    timeout: Option<Duration>,
    /// Pass standard input to the command. Several machines each get a copy, of up to 64 MiB
    #[arg(short, long)]
    interactive: bool,
    /// Run on a terminal, on one machine. Implies --interactive and --show-secrets
    #[arg(short, long)]
    tty: bool,
    /// Do not redact secrets from the output
    #[arg(long)]
    show_secrets: bool,
    /// Pass the output of one machine through byte for byte. Implies --show-secrets
    #[arg(long, conflicts_with = "tty")]
    raw: bool,
    /// The program and its arguments
    #[arg(value_name = "COMMAND", last = true, required = true)]
    command: Vec<String>,
}

impl Arguments {
    /// The option, if any, that passes the output through unchanged.
    fn passthrough_option(&self) -> Option<&'static str> {
        [("--tty", self.tty), ("--raw", self.raw)]
            .into_iter()
            .find_map(|(option, is_set)| is_set.then_some(option))
    }

    fn execution(self, nodes: BTreeSet<NodeName>) -> Result<Execution, CommandError> {
        let shows_secrets = self.show_secrets.then_some("--show-secrets");
        let disclosing_option = self.passthrough_option().or(shows_secrets);
        let (mode, timeout) = match (self.tty, self.raw) {
            (true, _) => (Mode::Terminal, LONG_TIMEOUT),
            (_, true) => (Mode::Raw, LONG_TIMEOUT),
            _ => (Mode::Lines, TIMEOUT),
        };
        let command = Command::new(self.command).map_err(CommandError::usage)?;
        Ok(Execution {
            mode,
            has_input: self.interactive,
            parallel: self.parallel,
            journal_entry: disclosing_option.map(|option| format!("exec {option}")),
            ..Execution::new(
                Caller::Exec,
                nodes,
                command,
                self.timeout.unwrap_or(timeout),
            )
        })
    }
}

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
    if let Some(service) = &arguments.service {
        context.work_from(Basis::deployed(arguments.nodes.iter().chain([service])));
    }
    let reading = context.reading()?;
    let (directory, mesh) = (&reading.folder, &reading.loaded.mesh);
    let service = arguments.service.as_deref().map(|name| {
        mesh.services
            .get(name)
            .ok_or_else(|| CommandError::usage(format!("unknown service `{name}`")))
    });
    let service = service.transpose()?;
    let nodes = if arguments.nodes.is_empty() {
        default_nodes(mesh, service)?
    } else {
        context.choose(directory, mesh, &arguments.nodes)?
    };
    if let Some(option) = arguments.passthrough_option() {
        check_single_machine(context, option, &nodes)?;
    }
    if !arguments.tty && !arguments.interactive && stdin::is_piped() {
        context.ui.note(&Line::note(
            "standard input is ignored; pass -i to send it to the command",
        ));
    }
    let mut execution = arguments.execution(nodes)?;
    execution.request.service = service.map(|service| service.name.clone());
    execution.run(context, &reading)
}

/// The machines of `service`, or else all that can run a command.
fn default_nodes(
    mesh: &Mesh,
    service: Option<&Service>,
) -> Result<BTreeSet<NodeName>, CommandError> {
    match service {
        Some(service) if service.nodes.is_empty() => Err(CommandError::usage(format!(
            "{} is not assigned to a machine",
            service.name
        ))),
        Some(service) => Ok(service.nodes.clone()),
        None => {
            let observed = mesh.nodes.values().filter(|node| node.is_observed());
            Ok(observed.map(|node| node.name.clone()).collect())
        }
    }
}

fn check_single_machine(
    context: &Context,
    option: &str,
    nodes: &BTreeSet<NodeName>,
) -> Result<(), CommandError> {
    if context.ui.json {
        return Err(CommandError::usage(format!(
            "{option} cannot be used with --json"
        )));
    }
    if nodes.len() != 1 {
        let names = first_of(nodes.iter().take(10), nodes.len());
        return Err(CommandError::usage(format!(
            "{option} needs one machine, but {} are selected: {names}",
            nodes.len()
        )));
    }
    Ok(())
}
