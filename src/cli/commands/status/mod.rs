//! `grid status`. Read-only: takes no mesh lock, and contacts machines only with `--probe`.

mod backups;
mod hints;
mod json;
mod machine;
mod metrics;
mod overview;
mod probe;
mod table;

use std::collections::BTreeSet;

use clap::Args;

use crate::cli::context::{Context, Reading, recipients};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::Ui;
use crate::compose::Composer;
use crate::delivery::Gate;
use crate::ops::background::drop_later;
use crate::ops::status::overview::PushRecords;
use crate::ops::status::{NodeStatus, StatusReport, StatusRequest};
use crate::push::problems::data_problems;
use crate::types::NodeName;
pub(super) use probe::describe_probe;

/// Arguments of `grid status`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid status                 all machines and services\n  \
        grid status atlas           one machine in full, with its accounts\n  \
        grid status atlas @eu       selected machines\n  \
        grid status --exit-code     for scripts: exit 6 if a machine needs attention\n  \
        grid status --probe         also inspect each machine that is not on hold\n  \
        watch grid status --format overview\n\n\
        Reads the declaration and the store. It does not take the mesh lock, so it can run during a push, but it needs \
        write access to the store directory for file locks.\n\n\
        Only --probe contacts machines. It compares their files with the last release sent, runs the services' checks, \
        and reads the state of their processes and routes. It repairs nothing: to repair drift, use `grid push NODE --keep-versions`.")]
pub struct Arguments {
    /// Machine names or @TAG. Default: all
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Exit 6 if a machine is behind, waiting, failed or left drained, a rollout is halted, a provider on hold has a
    /// pending grant or revocation, or --probe finds drift or bad health
    #[arg(long)]
    exit_code: bool,
    /// Connect to each machine to check its files for drift and its services' health, and list set-aside files and replaced data
    #[arg(long)]
    probe: bool,
    /// The layout. Default: overview at a terminal, and otherwise plain
    #[arg(long, value_enum)]
    format: Option<Format>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    /// Machines with their services and last push, and services with their versions
    Overview,
    /// One line for each machine, for scripts
    Plain,
    /// Metrics for node_exporter's textfile collector; add --probe for health and certificates
    Prometheus,
    #[value(skip)]
    Json,
}

impl Arguments {
    fn format(&self, ui: &Ui) -> Result<Format, CommandError> {
        match self.format {
            Some(_) if ui.json => Err(CommandError::usage("--format cannot be used with --json")),
            Some(format) => Ok(format),
            None if ui.json => Ok(Format::Json),
            None if ui.result_is_on_a_terminal() => Ok(Format::Overview),
            None => Ok(Format::Plain),
        }
    }

    fn names_one_machine(&self) -> bool {
        matches!(self.nodes.as_slice(), [only] if !only.starts_with('@'))
    }
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let format = arguments.format(&context.ui)?;
    let (reading, records) = match format {
        Format::Overview | Format::Json => {
            let (reading, records) = context.reading_with(PushRecords::recent)?;
            (reading, Some(records))
        }
        Format::Plain | Format::Prometheus => (context.reading()?, None),
    };
    let selected = if arguments.nodes.is_empty() {
        None
    } else {
        Some(select(context, &reading, &arguments.nodes)?)
    };
    let (directory, loaded, state) = (&*reading.folder, &reading.loaded, &reading.state);
    let sources = context.sources_of(directory, loaded, &reading.sealed_for);
    if arguments.probe {
        sources.bypass_digest_cache();
    }
    sources.preload(loaded, &state.fleet);
    let deployed = arguments.probe.then(|| context.deployed(&reading));
    let deployed = deployed.transpose()?;
    let probe = deployed.as_ref().map(|loaded| {
        let (recipients, gate) = (&reading.sealed_for, Gate::default());
        let mut access = super::data::access(context, (directory, loaded), recipients, state, gate);
        access.couriers = context.probing_couriers(directory, loaded);
        access
    });
    let mut report = StatusReport::build(StatusRequest {
        reading: &reading,
        composer: Composer::new(&loaded.mesh, sources),
        today: context.today,
        author: crate::cli::ui::clean(&context.holder("").who),
        selected,
        is_detailed: arguments.names_one_machine(),
        records,
        running: context.running(directory),
        probe: probe.as_ref(),
        open_store: &|| context.open_reading(directory, "read"),
    })?;
    drop(probe);
    recipients::note_pending(context, &context.pending_access());
    let is_behind = arguments.exit_code && report.needs_attention();
    // The probe has printed its findings about data already.
    let unprinted = report.findings.clone();
    report.findings.extend(context.ui.findings());
    match format {
        Format::Json => json::print(context, &reading, report)?,
        Format::Prometheus => {
            let text = metrics::text(&reading, &report, context.started);
            context.ui.own_bytes(text.as_bytes())?;
        }
        Format::Plain | Format::Overview => {
            print_table(context, &reading, &report, format)?;
            unprinted.into_iter().for_each(context.ui.reporter());
            hints::print(context, &reading, &report);
            if report.running.is_none() {
                for hint in super::data::hints(&data_problems(&report.problems)) {
                    context.ui.hint(&hint);
                }
            }
        }
    }
    drop_later((reading.loaded, reading.state.fleet));
    Ok(if is_behind { Exit::Behind } else { Exit::Done })
}

fn print_table(
    context: &mut Context,
    reading: &Reading,
    report: &StatusReport,
    format: Format,
) -> Result<(), CommandError> {
    let width = Some(context.ui.layout_width());
    let (lines, width) = match report.nodes.first_key_value() {
        _ if format == Format::Plain => {
            (table::lines(context, reading, report), context.ui.width())
        }
        Some(only) if report.overview.accounts.is_some() => {
            (machine::lines(context, reading, only, report), width)
        }
        _ => (overview::lines(context, reading, report), width),
    };
    context.ui.results_within(&lines, width)?;
    backups::print(
        context,
        &reading.loaded.mesh,
        &report.last_backups,
        &report.replaced,
    )
}

/// Resolves names and tags. Machines that are in the store but no longer declared can be named too.
fn select(
    context: &Context,
    reading: &Reading,
    texts: &[String],
) -> Result<BTreeSet<NodeName>, CommandError> {
    let mesh = &reading.loaded.mesh;
    let is_declared = |text: &&String| mesh.nodes.contains_key(text.as_str());
    let (mut nodes, mut rest) = (BTreeSet::new(), Vec::new());
    for text in texts {
        match reading.state.fleet.get_key_value(text.as_str()) {
            Some((node, _)) if !is_declared(&text) => {
                nodes.insert(node.clone());
            }
            _ => rest.push(text.clone()),
        }
    }
    nodes.extend(context.choose(&reading.folder, mesh, &rest)?);
    Ok(nodes)
}

/// The machine's last known location, if it differs from the declared one.
fn previous_location(reading: &Reading, node: &NodeName) -> Option<String> {
    let machine = reading.state.fleet.get(node)?;
    let declared = reading.loaded.mesh.nodes.get(node);
    machine.elsewhere(declared)
}

/// Former locations that still have a release.
fn left_behind(reading: &Reading, node: &NodeName) -> Vec<String> {
    let machine = reading.state.fleet.get(node);
    machine.map_or_else(Vec::new, |machine| {
        machine.abandoned(&reading.loaded.mesh, node)
    })
}
