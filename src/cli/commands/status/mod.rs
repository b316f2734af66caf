//! `grid status`. Read-only: takes no mesh lock, and contacts machines only with `--probe`.

mod backups;
mod hints;
mod machine;
mod metrics;
mod overview;
mod probe;
mod processes;
mod table;

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use jiff::civil::Date;

use crate::cli::context::{Context, Reading, recipients};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases;
use crate::cli::ui::{Line, Ui};
use crate::cli::view::set_aside::MachineSetAside;
use crate::cli::view::{
    AuthorityView, FencedView, LastPushView, MachineState, MachineView, ProbeView, StatusOutput,
    StatusView, WaitingView,
};
use crate::compose::Composer;
use crate::delivery::inspect::RuntimeStatus;
use crate::ops::background::drop_later;
use crate::ops::processes::ProcessStatus;
use crate::ops::status::backups::last_backups;
use crate::ops::status::overview::{MachineAccounts, Overview, PushRecords};
use crate::ops::status::{Evaluation, NodeStatus, annotate, evaluate};
use crate::ops::store::{MAX_JOURNAL_ENTRIES, superseded_by};
use crate::push::problems::{ProblemKind, data_problems};
use crate::push::{RolloutStatus, Superseded};
use crate::state::health::FailedChecks;
use crate::store::Holder;
use crate::types::{NodeName, ServiceName};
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
        and reads the state of their processes and routes. It repairs nothing: to repair drift, use `grid push NODE`.")]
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

struct Row {
    state: MachineState,
    status: NodeStatus,
    probe: Option<ProbeView>,
    set_aside: Option<MachineSetAside>,
    processes: Vec<ProcessStatus>,
    runtimes: Vec<RuntimeStatus>,
    health: crate::ops::status::health::MachineHealth,
}

struct MeshStatus {
    /// The holder of the mesh lock.
    running: Option<Holder>,
    /// Fenced machines that were previously forgotten.
    forgotten: BTreeSet<NodeName>,
    superseded: Option<Superseded>,
    rollouts: BTreeMap<ServiceName, RolloutStatus>,
}

impl Row {
    fn new(status: NodeStatus) -> Self {
        let state = MachineState::of(status.state);
        Self {
            state,
            status,
            probe: None,
            set_aside: None,
            processes: Vec::new(),
            runtimes: Vec::new(),
            health: Default::default(),
        }
    }

    fn is_unhealthy(&self) -> bool {
        !self.health.unhealthy.is_empty()
            || self
                .processes
                .iter()
                .any(|process| !process.state.is_healthy())
    }

    fn needs_attention(&self) -> bool {
        if self.status.is_only_retained {
            return false;
        }
        self.status.has_problem
            || self.is_unhealthy()
            || self.probe.as_ref().is_some_and(|probe| !probe.is_well())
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
    let selected = match arguments.nodes.is_empty() {
        true => None,
        false => Some(select(context, &reading, &arguments.nodes)?),
    };
    let (loaded, state, mesh) = (&reading.loaded, &reading.state, &reading.loaded.mesh);
    let sources = context.sources_of(&reading.folder, &reading.loaded, &reading.sealed_for);
    sources.preload(&reading.loaded, &reading.state.fleet);
    let composer = Composer::new(mesh, sources);
    let mut evaluation = evaluate(&composer, mesh, state, context.today);
    if let Some(selected) = &selected {
        evaluation.select(mesh, selected);
    }
    let Evaluation {
        nodes: mut all,
        clear_pairs,
        rollouts,
        problems,
        balancer_notes,
    } = evaluation;
    let running = context.running(&reading.folder);
    let mut forgotten = BTreeSet::new();
    if reading.has_store && all.values().any(NodeStatus::needs_push) {
        let store = &mut context.open_reading(&reading.folder, "read")?;
        let holder = running.as_ref();
        forgotten = annotate(store, MAX_JOURNAL_ENTRIES, loaded, state, holder, &mut all)?;
    }
    all.retain(|node, _| selected.as_ref().is_none_or(|nodes| nodes.contains(node)));
    let mut overview = Overview::default();
    if let Some(mut records) = records {
        overview = Overview::of(&composer, mesh, state, &records, &all);
        if arguments.names_one_machine() {
            if overview.lacks_pushes() && records.has_older_entries() {
                records.read_older_entries(&mut context.open_reading(&reading.folder, "read")?)?;
                overview = Overview::of(&composer, mesh, state, &records, &all);
            }
            overview.accounts = all
                .keys()
                .next()
                .map(|node| MachineAccounts::of(&state.fleet, node));
        }
    }
    let mut rows: BTreeMap<NodeName, Row> = all
        .into_iter()
        .map(|(node, status)| (node, Row::new(status)))
        .collect();
    if arguments.probe {
        probe::probe(context, &reading, &mut rows);
    }
    let replaced = backups::probe(context, &reading, &rows)?;
    let last_backups = last_backups(loaded, state);
    let data = data_problems(&problems);
    let needs_attention = !problems.is_empty() || rows.values().any(Row::needs_attention);
    let access = context.pending_access();
    recipients::note_pending(context, &access);
    let superseded = match needs_attention {
        true => superseded(context, &reading)?,
        false => None,
    };
    if let Some(found) = &superseded {
        context.ui.note(&Line::note(found.to_string()));
    }
    let overall = MeshStatus {
        running,
        forgotten,
        superseded,
        rollouts,
    };
    if format == Format::Json {
        let set_aside = rows.iter_mut();
        let set_aside = set_aside
            .filter_map(|(node, row)| Some((node.clone(), row.set_aside.take()?)))
            .collect();
        let processes = rows.iter().filter(|(_, row)| !row.processes.is_empty());
        let processes = processes
            .map(|(node, row)| (node.clone(), row.processes.clone()))
            .collect();
        let runtimes = rows.iter().filter(|(_, row)| !row.runtimes.is_empty());
        let runtimes = runtimes
            .map(|(node, row)| (node.clone(), row.runtimes.clone()))
            .collect();
        let drained = rows
            .iter()
            .filter(|(_, row)| !row.status.drained.is_empty());
        let drained = drained
            .map(|(node, row)| (node.clone(), row.status.drained.clone()))
            .collect();
        let by_machine = |of: fn(&Row) -> &BTreeMap<ServiceName, String>| {
            let rows = rows.iter().filter(|(_, row)| !of(row).is_empty());
            rows.map(|(node, row)| (node.clone(), of(row).clone()))
                .collect()
        };
        let (unhealthy, certificates) = (
            by_machine(|row| &row.health.unhealthy),
            by_machine(|row| &row.health.certificates),
        );
        let route_warnings = by_machine(|row| &row.health.warnings);
        let warned = rows.iter();
        let machine_warnings = warned
            .filter(|(_, row)| !row.health.machine_warnings.is_empty())
            .map(|(node, row)| (node.clone(), row.health.machine_warnings.clone()))
            .collect();
        let sites = rows
            .iter()
            .filter_map(|(node, row)| Some((node.clone(), row.health.site.clone()?)));
        let sites = BTreeMap::from_iter(sites);
        let mut view = view(&reading, context.today, rows);
        if sites.values().any(|site| site.crosses == Some(false)) {
            view.signals_cross = Some(false);
        }
        view.running = overall.running;
        view.rollouts = overall.rollouts;
        let output = StatusOutput {
            status: view,
            overview,
            access: crate::cli::view::AccessView::of(&access),
            set_aside,
            processes,
            runtimes,
            unhealthy,
            certificates,
            route_warnings,
            machine_warnings,
            sites,
            drained,
            data,
            last_backups,
            clear_pairs,
            replaced,
            problems,
        };
        context.ui.json(&output, false)?;
    } else if format == Format::Prometheus {
        let text = metrics::text(&reading, &rows, &overall, needs_attention, context.started);
        context.ui.own_bytes(text.as_bytes())?;
    } else {
        let only = rows
            .first_key_value()
            .filter(|_| arguments.names_one_machine());
        let lines = match (format, only) {
            (Format::Plain, _) => table::lines(context, &reading, &rows, &overall),
            (_, Some(only)) => machine::lines(context, &reading, only, &overall, &overview),
            (_, None) => overview::lines(context, &reading, &rows, &overall, &overview),
        };
        let width = match format {
            Format::Plain => context.ui.width(),
            _ => Some(context.ui.layout_width()),
        };
        context.ui.results_within(&lines, width)?;
        backups::print(context, &last_backups, &replaced)?;
        hints::print(context, &reading, &rows, &overall);
        if let Some(note) = crate::compose::tunnel::clear_pairs_note(&clear_pairs) {
            context.ui.note(&Line::note(note));
        }
        // The table shows the other kinds.
        for problem in &problems {
            match problem.kind {
                ProblemKind::Data => context.ui.note(&Line::note(&problem.message)),
                ProblemKind::Untested => context.ui.note(&Line::note(format!(
                    "{}; `grid push --behind` tests it",
                    problem.message
                ))),
                _ => {}
            }
        }
        for note in crate::push::pending_images(&state.world(mesh), &reading.loaded.extensions()) {
            context.ui.note(&Line::note(note));
        }
        if overall.running.is_none() {
            super::data::hints(&data)
                .iter()
                .for_each(|hint| context.ui.hint(hint));
        }
    }
    for note in balancer_notes {
        context.ui.note(&Line::note(note));
    }
    drop_later((reading.loaded, reading.state.fleet));
    Ok(if arguments.exit_code && needs_attention {
        Exit::Behind
    } else {
        Exit::Done
    })
}

/// The later push that superseded this declaration. Machines then only appear to be behind, and a push is refused.
fn superseded(context: &Context, reading: &Reading) -> Result<Option<Superseded>, CommandError> {
    if !reading.has_store {
        return Ok(None);
    }
    let mut store = context.open_reading(&reading.folder, "read")?;
    let git = reading.git.as_ref();
    Ok(superseded_by(
        &reading.folder,
        &reading.loaded,
        git,
        &mut store,
    )?)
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

fn view(reading: &Reading, today: Date, rows: BTreeMap<NodeName, Row>) -> StatusView {
    let authorities = reading.state.identities.authorities();
    let authority = authorities.newest().map(|newest| AuthorityView {
        number: newest.number,
        expires: newest.until,
        due: authorities.are_due(today),
    });
    let machines = rows
        .into_iter()
        .map(|(node, row)| {
            let machine = reading.state.fleet.get(&node);
            let sent = machine.and_then(|machine| machine.sent.as_ref());
            let declared = reading.loaded.mesh.nodes.get(&node);
            let moved = previous_location(reading, &node);
            let left_behind = left_behind(reading, &node);
            let failed = match row.status.is_unhealthy() {
                true => row.status.failed_checks,
                false => FailedChecks::no(),
            };
            MachineView {
                state: row.state,
                holds: sent.map(|sent| sent.manifest.digest()),
                reasons: row.status.reasons,
                waits: row
                    .status
                    .waits
                    .iter()
                    .map(|(service, (wait, blocked))| {
                        (service.clone(), WaitingView::new(wait, blocked))
                    })
                    .collect(),
                revoked: row.status.revoked,
                keeps: row.status.keeps,
                outdated: row.status.outdated,
                owes: row.status.owes,
                hold: declared
                    .filter(|_| row.state == MachineState::OnHold)
                    .and_then(|declared| declared.hold.as_ref())
                    .map(phrases::hold),
                unobserved: declared.is_some_and(|declared| !declared.is_observed()),
                fenced: row.status.fenced.map(|fenced| FencedView {
                    push: fenced.push,
                    held: fenced.fence.held,
                    whose: fenced.owner,
                    log: fenced.fence.log,
                }),
                sending: row.status.sending,
                last_push: row.status.last.map(|last| LastPushView {
                    push: last.push,
                    cause: last.cause,
                    declared_otherwise: last.declaration_changed,
                    hint: last.hint,
                    how: last.how,
                    has_output: last.has_output,
                }),
                older: row.status.older,
                unwell: failed.pushes().last().copied(),
                unwell_services: failed.services,
                shut_out: row.status.closed,
                to_be_shut_out: row.status.closing,
                probe: row.probe,
                identity: row.status.identity,
                reached_at: moved,
                left_behind,
                node,
            }
        })
        .collect();
    let mesh = &reading.loaded.mesh;
    StatusView {
        mesh: reading.loaded.mesh.name.clone(),
        push: reading.state.push,
        running: None,
        rollouts: BTreeMap::new(),
        to_be_taken_out: reading
            .to_be_taken_out
            .iter()
            .map(|one| one.key.clone())
            .collect(),
        signals_cross: mesh.signals.as_ref().map(|signals| {
            signals.mode == Some(crate::types::SignalMode::Poll)
                || !reading.state.identities.authorities().swim.is_empty()
        }),
        authority: authority.filter(|_| mesh.signals.is_some()),
        machines,
    }
}
