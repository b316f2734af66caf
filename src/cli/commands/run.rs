//! `grid run`: runs a service's job, or a command in its environment.

use std::collections::BTreeSet;

use clap::Args;

use super::exec::{
    Caller, Execution, LONG_TIMEOUT, Mode, is_on_terminal, is_output_appended, is_output_saved,
    is_output_shared,
};
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::short_list;
use crate::cli::ui::Line;
use crate::mesh::Service;
use crate::mesh::application::{ProcessName, Schedule};
use crate::ops::layout::with_running_instances;
use crate::ops::store::Basis;
use crate::ops::text::quoted;
use crate::ops::{exec, run};
use crate::types::Command;

/// Arguments of `grid run`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid run app nightly                       a process with a schedule, now\n  \
        grid run app -- python manage.py shell     a command, on one machine\n  \
        grid run app --node web2 -- bash           on this machine\n  \
        grid run app --raw -- ./dump | gzip >d.gz  with unchanged output\n\n\
        A job runs in its unit, on the machine that has its timer. A run in progress is joined. Ctrl-C leaves it \
        running. The exit status is 4 if the run fails.\n\n\
        A command gets the service's directory, user and variables, with the programs of `dependencies` in PATH, and runs \
        for up to 24 hours. Its arguments arrive as they are. It gets a terminal if standard input and output are one. \
        `> FILE` gets its output byte for byte; elsewhere, also with `>>`, secrets are redacted unless you add --raw. If \
        standard error has a destination of its own, its last 10,000 lines follow at the end. The exit status is the \
        command's. It is 4 if the machine fails, and instead of 0 if a pipe or a file got altered output.")]
pub struct Arguments {
    /// The service
    #[arg(value_name = "SERVICE")]
    service: String,
    /// A process in `run` that has a `schedule`
    #[arg(
        value_name = "JOB",
        required_unless_present = "command",
        conflicts_with = "command"
    )]
    job: Option<String>,
    /// Run on this machine of the service
    #[arg(long, value_name = "NODE")]
    node: Option<String>,
    /// Pass the command's output through byte for byte, with its secrets
    #[arg(long, conflicts_with = "job")]
    raw: bool,
    /// The program and its arguments
    #[arg(value_name = "COMMAND", last = true)]
    command: Vec<String>,
}

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
    if arguments.raw && context.ui.json {
        return Err(CommandError::usage("--raw cannot be used with --json"));
    }
    context.work_from(Basis::deployed(
        arguments.node.iter().chain([&arguments.service]),
    ));
    let reading = context.reading()?;
    let (declared, state) = (&reading.loaded.mesh, &reading.state);
    let mesh = &with_running_instances(declared, state, false);
    let named = arguments.node.as_slice();
    let (service, nodes) =
        context.choose_service(&reading.folder, mesh, &arguments.service, named)?;
    let best = exec::best_machine(declared, state, &service.name, &nodes);
    let mut nodes: BTreeSet<_> = best.into_iter().cloned().collect();
    let execution = if let Some(word) = &arguments.job {
        let (job, schedule) = find_job(service, word)?;
        if named.is_empty() {
            nodes = run::job_machines(mesh, state, service, (job, schedule));
        }
        context.ui.chat(&Line::of(format!(
            "running {job} on {}; Ctrl-C leaves it running",
            short_list(&nodes)
        )));
        let command =
            Command::new(run::job_command(mesh, service, job)).map_err(CommandError::usage)?;
        Execution::new(Caller::Generated, nodes, command, LONG_TIMEOUT)
    } else {
        let command = Command::new(arguments.command)
            .and_then(|command| Command::new(run::command(service, command.into())))
            .map_err(CommandError::usage)?;
        let mut execution =
            Execution::new(Caller::Transparent, nodes, command.literal(), LONG_TIMEOUT);
        execution.request.service = Some(service.name.clone());
        execution.has_input = true;
        if arguments.raw {
            (execution.mode, execution.redacts_errors) = (Mode::Raw, true);
            execution.journal_entry = Some(format!("run {} --raw", service.name));
        } else if !context.ui.json {
            if is_on_terminal() {
                execution.mode = Mode::Terminal;
            } else if !is_output_shared() {
                execution.mode = Mode::Raw;
                execution.redacts_errors = true;
            }
            // A file may be a dump, but `>>` writes a log, and a pipe may be the log of a CI job.
            if is_on_terminal() || (is_output_saved() && !is_output_appended()) {
                execution.journal_entry = Some(format!("run {}", service.name));
            }
        }
        execution
    };
    execution.run(context, &reading)
}

fn find_job<'a>(
    service: &'a Service,
    word: &str,
) -> Result<(&'a ProcessName, &'a Schedule), CommandError> {
    let processes = service.application.run.iter();
    let jobs = processes.filter_map(|(name, process)| Some((name, process.schedule.as_ref()?)));
    let found = jobs.clone().find(|(name, _)| name.as_str() == word);
    found.ok_or_else(|| {
        let (name, word) = (&service.name, quoted(word));
        let names: Vec<_> = jobs.map(|(name, _)| name).collect();
        let known = match names.as_slice() {
            [] => "none of its processes has a `schedule`".to_owned(),
            _ => format!("it has {}", short_list(names)),
        };
        CommandError::usage(format!("{name} has no job {word}; {known}")).hint(format!(
            "put `--` before a command: `grid run {name} -- {word}`"
        ))
    })
}
