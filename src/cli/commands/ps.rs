//! `grid ps`: lists the processes and jobs in `run`, and the servers from `packages`.

use clap::Args;
use jiff::Timestamp;

use super::evidence::ago;
use crate::cli::context::Context;
use crate::cli::exit::Exit;
use crate::cli::output::phrases::bytes;
use crate::cli::ui::{Line, TextStyle};
use crate::mesh::copies::copy_name;
use crate::ops::processes::ProcessState;
use crate::ops::processes::listing::{ListedProcess, list, parse_time};
use crate::ops::store::Basis;

const HEADERS: [&str; 9] = [
    "PROCESS", "MACHINE", "STATE", "UPTIME", "RESTARTS", "MEMORY", "CPU", "LAST RUN", "NEXT RUN",
];

/// Arguments of `grid ps`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid ps        every service\n  \
        grid ps app    one service\n\n\
        Shows the deployed entries of `run` and `units`, and the servers of providers, on the machines that are not on \
        hold. An unknown figure is blank. It tests \
        nothing, so the exit status is 0 whatever their states are, and 4 if a machine does not answer.")]
pub struct Arguments {
    /// Only this service
    #[arg(value_name = "SERVICE")]
    service: Option<String>,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    context.work_from(Basis::deployed(&arguments.service));
    let reading = context.reading()?;
    let (mesh, fleet) = (&reading.loaded.mesh, &reading.state.fleet);
    let deployed = fleet.values().flat_map(|machine| machine.services());
    let mut deployed = deployed.map(|(name, _)| name);
    // A service may be deployed although this checkout does not declare it.
    let service = match &arguments.service {
        None => None,
        Some(text) => Some(match deployed.find(|name| name.as_str() == text) {
            Some(name) => name,
            None => {
                &context
                    .choose_service(&reading.folder, mesh, text, &[])?
                    .0
                    .name
            }
        }),
    };
    let nodes = context.machines_to_query(&reading, &[])?;
    let couriers = context.probing_couriers(&reading.folder, &reading.loaded);
    let listing = list(&couriers, (mesh, fleet), &nodes, service);
    for note in couriers.fallback_notes() {
        context.ui.chat(&Line::note(note));
    }
    if context.ui.json {
        context.ui.json(&listing, false)?;
    } else if listing.processes.is_empty() {
        let of = service.map_or_else(String::new, |name| format!(" of {name}"));
        let text = format!("no process in `run`{of} is deployed");
        context.ui.chat(&Line::of(text));
    } else {
        let now = Timestamp::now();
        let rows = listing.processes.iter().map(|process| row(process, now));
        let table = context.ui.table(&HEADERS, rows.collect());
        context.ui.results(&table)?;
    }
    for (node, cause) in &listing.failed {
        let name = Line::new().look(TextStyle::Bad, format!("{node}: "));
        context.ui.note(&name.plain(cause));
    }
    Ok(if listing.failed.is_empty() {
        Exit::Done
    } else {
        Exit::Incomplete
    })
}

fn row(process: &ListedProcess, now: Timestamp) -> Vec<Line> {
    let cell = |text: Option<String>| Line::of(text.unwrap_or_default());
    let span = |from: Timestamp, to| ago(from.duration_until(to).as_secs().try_into().unwrap_or(0));
    let last_run = process
        .last_run
        .as_ref()
        .map(|run| match parse_time(&run.ended) {
            Some(ended) => format!("{}, {} ago", run.result, span(ended, now)),
            None => run.result.clone(),
        });
    let (state, word) = (process.state, process.state.word());
    let name = copy_name(&process.process, process.copy.unwrap_or(1));
    vec![
        Line::of(format!("{}.{name}", process.service)),
        Line::of(&process.node),
        if state.is_healthy() || state == ProcessState::Stopped {
            Line::of(word)
        } else {
            Line::new().look(TextStyle::Bad, word)
        },
        cell(process.uptime_seconds.map(ago)),
        cell(process.restarts.map(|count| match process.hangs {
            Some(hangs) => format!("{count} ({hangs} hung)"),
            None => count.to_string(),
        })),
        cell(process.memory_bytes.map(bytes)),
        cell(process.cpu_milliseconds.map(cpu_time)),
        cell(last_run),
        cell(
            process
                .next_run
                .map(|next| format!("in {}", span(now, next))),
        ),
    ]
}

fn cpu_time(milliseconds: u64) -> String {
    match milliseconds / 1000 {
        seconds @ ..60 => format!("{seconds}.{} s", milliseconds % 1000 / 100),
        seconds => ago(seconds),
    }
}
