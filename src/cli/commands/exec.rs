//! `grid exec`.

mod printer;
mod stdin;

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;

use self::printer::EventPrinter;
use crate::cli::context::{Context, Reading};
use crate::cli::duration::parse_limit;
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::first_of;
use crate::cli::ui::Line;
use crate::delivery::exec::{ExecEvent, ExecRequest, Input, Terminal};
use crate::delivery::{CourierSettings, Couriers, Gate, Secrets, Target};
use crate::mesh::{Mesh, Service};
use crate::ops::exec;
use crate::types::{Command, NodeName};

const TIMEOUT: Duration = Duration::from_secs(10 * 60);
const TERMINAL_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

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
    #[arg(skip)]
    is_generated: bool,
    /// The program and its arguments
    #[arg(value_name = "COMMAND", last = true, required = true)]
    command: Vec<String>,
}

impl Arguments {
    /// The arguments of a command that another subcommand runs. An endless one runs on all machines at once.
    pub(super) fn generated(
        nodes: &BTreeSet<NodeName>,
        command: Vec<String>,
        is_endless: bool,
    ) -> Self {
        Self {
            nodes: nodes.iter().map(ToString::to_string).collect(),
            all: false,
            service: None,
            parallel: if is_endless { 1024 } else { 16 },
            timeout: is_endless.then_some(TERMINAL_TIMEOUT),
            interactive: false,
            tty: false,
            raw: false,
            is_generated: true,
            show_secrets: false,
            command,
        }
    }

    /// The option, if any, that passes the output through unchanged.
    fn passthrough_option(&self) -> Option<&'static str> {
        [("--tty", self.tty), ("--raw", self.raw)]
            .into_iter()
            .find_map(|(option, is_set)| is_set.then_some(option))
    }

    fn request(&self, service: Option<&Service>) -> Result<ExecRequest, CommandError> {
        let default_timeout = match self.passthrough_option() {
            Some(_) => TERMINAL_TIMEOUT,
            None => TIMEOUT,
        };
        Ok(ExecRequest {
            command: Command::new(self.command.clone()).map_err(CommandError::usage)?,
            service: service.map(|service| service.name.clone()),
            timeout: self.timeout.unwrap_or(default_timeout),
        })
    }
}

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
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
    if !arguments.tty && !arguments.interactive && !arguments.is_generated && stdin::is_piped() {
        context.ui.note(&Line::note(
            "standard input is ignored; pass -i to send it to the command",
        ));
    }
    let request = arguments.request(service)?;
    let secrets = secrets_to_redact(context, &reading, &arguments)?;
    let mut settings = CourierSettings::new(directory.clone());
    settings.parallel = usize::from(arguments.parallel);
    settings.passphrases = context.ui.passphrase_prompt(&Gate::default());
    let couriers = context.couriers(settings, &reading.loaded);

    let mut printer = EventPrinter::new(&mut context.ui, &arguments, &nodes, secrets);
    match exec::targets(mesh, &nodes).as_slice() {
        [target] if arguments.tty => run_on_terminal(&couriers, target, &request, &mut printer),
        [target] if arguments.raw => run_raw(
            &couriers,
            target,
            &request,
            arguments.interactive,
            &mut printer,
        )?,
        targets => {
            let jobs = jobs(targets, arguments.interactive)?;
            couriers
                .exec_with_input(jobs, &request, &mut |node, event| {
                    printer.record(node, event)
                })
                .map_err(|error| {
                    CommandError::failed(format!("failed to start worker threads: {error}"))
                })?;
        }
    }
    printer.finish()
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

/// A run that redacts nothing is recorded in the journal instead.
fn secrets_to_redact(
    context: &mut Context,
    reading: &Reading,
    arguments: &Arguments,
) -> Result<Secrets, CommandError> {
    if let Some(option) = arguments.passthrough_option() {
        // A terminal is needed most while a push is stuck, and that push holds the lock.
        if let Err(error) = record(context, &format!("exec {option}")) {
            context.ui.note(&Line::note(format!(
                "the session is not recorded in the history: {}",
                error.cause
            )));
        }
        return Ok(Secrets::default());
    }
    if arguments.show_secrets {
        record(context, "exec --show-secrets")?;
        return Ok(Secrets::default());
    }
    let sources = context.sources_of(&reading.folder, &reading.loaded, &reading.sealed_for);
    let (secrets, unreadable) =
        exec::secrets(&reading.loaded.mesh, &reading.state, sources.as_ref());
    for name in unreadable {
        context.ui.note(&Line::note(format!(
            "secret {name} cannot be read, so it is not redacted"
        )));
    }
    Ok(secrets)
}

fn run_on_terminal(
    couriers: &Couriers,
    target: &Target,
    request: &ExecRequest,
    printer: &mut EventPrinter<'_>,
) {
    let size = stdin::window_size();
    let terminal = Terminal {
        kind: std::env::var("TERM").unwrap_or_else(|_| "dumb".to_owned()),
        size,
        output: &mut std::io::stdout(),
    };
    let keyboard = Box::new(stdin::Keyboard::new(size));
    let result = couriers.exec_on_terminal(target, request, keyboard, terminal);
    printer.record(target.node.name.clone(), ExecEvent::Finished(result));
}

fn run_raw(
    couriers: &Couriers,
    target: &Target,
    request: &ExecRequest,
    has_input: bool,
    printer: &mut EventPrinter<'_>,
) -> Result<(), CommandError> {
    let input: Box<dyn Input> = if has_input {
        Box::new(stdin::Stream::default())
    } else {
        Box::new(stdin::Recording::default())
    };
    let mut output = binary_output().map_err(CommandError::failed)?;
    let result = couriers.exec_raw(target, request, input, &mut output);
    if let Ok((_, errors)) = &result {
        printer.print_errors(errors);
    }
    let code = result.map(|(code, _)| code);
    printer.record(target.node.name.clone(), ExecEvent::Finished(code));
    Ok(())
}

/// Standard output without the line buffer.
pub(super) fn binary_output() -> std::io::Result<std::fs::File> {
    std::os::fd::AsFd::as_fd(&std::io::stdout())
        .try_clone_to_owned()
        .map(Into::into)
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

/// Records access to secrets in the journal, without the command, which may contain one.
fn record(context: &mut Context, entry: &str) -> Result<(), CommandError> {
    context.begin(entry);
    let mut writing = context.writing(entry, Duration::ZERO)?;
    context.commit(&mut writing, Vec::new(), [])?;
    Ok(())
}

type Job = (Target, Option<Box<dyn Input>>);

/// Pairs each target with its input. Machines may start at different times, so several of them share a recording.
fn jobs(targets: &[Target], has_input: bool) -> Result<Vec<Job>, CommandError> {
    let recording = (has_input && targets.len() > 1)
        .then(stdin::Recording::read)
        .transpose();
    let recording = recording
        .map_err(|error| CommandError::failed(format!("failed to read standard input: {error}")))?;
    let input = || -> Box<dyn Input> {
        match &recording {
            Some(recording) => Box::new(recording.clone()),
            None => Box::new(stdin::Stream::default()),
        }
    };
    Ok(targets
        .iter()
        .map(|target| (target.clone(), has_input.then(input)))
        .collect())
}
