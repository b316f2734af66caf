//! `grid push`: connects the push engine to the store, couriers and terminal.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use camino::Utf8Path;
use clap::Args;

use super::data;
use super::renamed::refuse_renamed;
use crate::cli::context::{Context, Reading, Writing, recipients, superseded_hint};
use crate::cli::duration::{parse_limit, parse_wait};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::hints::push::StoredCauses;
use crate::cli::output::narrator::{Heading, Narrator};
use crate::cli::output::{phrases, summary};
use crate::cli::ui::Line;
use crate::cli::view::{PushEvent, PushOutput, PushSummary};
use crate::compose::sources::Sources;
use crate::delivery::{CourierSettings, Dispatch, Gate};
use crate::mesh::Loaded;
use crate::mesh::Mesh;
use crate::ops::background::drop_later;
use crate::ops::lint::hazards;
use crate::ops::persist::data_left_behind;
use crate::ops::push::{
    DryRunStore, JournalingStore, PushLog, TakeOverPreview, forgotten, preview,
};
use crate::ops::store::{MAX_JOURNAL_ENTRIES, record_checkout, superseded_by};
use crate::push::DataOptions;
use crate::push::pending_images;
use crate::push::problems::{blocking_holds, data_problems};
use crate::push::{
    DeployOptions, DryRunDispatch, Event, Hooks, Named, Ports, PushOptions, PushResult, Superseded,
    push_with_hooks,
};
use crate::store::{Holder, MeshStore, Store, SystemRandom};
use crate::types::NodeName;
use crate::types::ServiceName;

pub(super) const DEFAULT_PARALLEL: u16 = 16;

/// Arguments of `grid push`.
#[derive(Debug, Clone, Default, Args)]
#[command(
    override_usage = "grid push [OPTIONS] <NODE>...\n       grid push [OPTIONS] --behind\n       grid push [OPTIONS] --all"
)]
#[command(after_help = "Examples:\n  \
        grid push borealis            one machine, then any that are behind\n  \
        grid push @eu --parallel 4    all machines with a tag, four at a time\n  \
        grid push --behind            only machines that are behind\n  \
        grid push --all --dry-run     preview without changing anything\n\n\
        A push mints the required accounts, sends releases, and flushes every machine that is behind, in as many rounds \
        as needed. It reports each machine it sent to and each that is not current at the end.\n\n\
        Exit codes: 0 nothing is behind or waiting, 4 a machine failed or is waiting, 5 round limit reached, 7 another \
        push holds the lock or superseded this declaration, 8 a machine has a release from another store, \
        130 interrupted.\n\n\
        Ctrl-C finishes the sends in progress, starts no more and reports the machines still behind. A second Ctrl-C \
        quits immediately.")]
pub struct Arguments {
    /// Machines to send to: names or @TAG
    #[arg(value_name = "NODE", conflicts_with_all = ["behind", "all"])]
    pub nodes: Vec<String>,
    /// Send only to machines that are behind
    #[arg(long, conflicts_with = "all")]
    pub behind: bool,
    /// Push to every machine that is not on hold
    #[arg(long)]
    pub all: bool,
    /// Show what would be minted and sent, without changing anything
    #[arg(long)]
    pub dry_run: bool,
    /// Continue halted rollouts. Without machines, implies --behind
    #[arg(long)]
    pub resume: bool,
    /// Maximum number of concurrent sends
    #[arg(long, value_name = "N", default_value_t = DEFAULT_PARALLEL, value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub parallel: u16,
    /// Maximum rounds after the first. Default: twice the longest consumer chain, plus four
    #[arg(long, value_name = "N")]
    pub max_rounds: Option<usize>,
    /// Timeout for the whole send to one machine (90s, 10m). Default: only per-step timeouts apply
    #[arg(long, value_name = "TIME", value_parser = parse_limit)]
    pub timeout: Option<Duration>,
    /// Stop sending after N machines fail, except to providers that consumers are waiting for
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub max_failures: Option<u32>,
    /// Replace a machine's release even if another store sent it
    #[arg(long)]
    pub take_over: bool,
    /// Push even if the last push used a newer declaration or a newer version of grid
    #[arg(long)]
    pub older: bool,
    /// Wait up to TIME for another push to finish (10m if TIME is omitted)
    #[arg(long, value_name = "TIME", num_args = 0..=1, require_equals = true, default_missing_value = "10m", value_parser = parse_wait)]
    pub wait: Option<Duration>,
    /// Let SERVICE use an empty or outdated copy of its data, and run the migrations on it
    #[arg(long, value_name = "SERVICE")]
    pub(super) accept_data: Vec<String>,
    /// Run the `migrate` command of SERVICE although this version has run it before
    #[arg(long, value_name = "SERVICE")]
    pub(super) migrate: Vec<String>,
    /// Take the routes from NODE, a replaced balancer to which DNS no longer points. Without machines, implies --behind
    #[arg(long, value_name = "NODE")]
    pub(super) release: Vec<String>,
    #[arg(skip)]
    pub(super) moves: BTreeSet<ServiceName>,
    /// False in the pushes of other commands.
    #[arg(skip = true)]
    pub(super) resolves_images: bool,
}

impl Arguments {
    fn data_options(
        &self,
        context: &Context,
        (directory, loaded): (&Utf8Path, &Loaded),
    ) -> Result<DataOptions, CommandError> {
        let mut options = DataOptions {
            moves: self.moves.clone(),
            ..DataOptions::default()
        };
        for name in &self.accept_data {
            let service = context
                .choose_service(directory, &loaded.mesh, name, &[])?
                .0;
            if !crate::ops::layout::may_replace_service(loaded, service) {
                data::choose(context, (directory, loaded), name, &[])?;
            }
            options.accepted.insert(service.name.clone());
        }
        for name in &self.migrate {
            let name = &context
                .choose_service(directory, &loaded.mesh, name, &[])?
                .0
                .name;
            if loaded
                .policies
                .get(name)
                .is_none_or(|policy| policy.migrate.is_none())
            {
                return Err(CommandError::usage(format!(
                    "{name} has no `migrate` command"
                )));
            }
            options.migrated.insert(name.clone());
        }
        Ok(options)
    }

    fn implies_behind(&self) -> bool {
        self.resume || !self.release.is_empty()
    }

    pub(super) fn deploy_options(&self) -> DeployOptions {
        DeployOptions {
            resume: self.resume,
            keeps_all_versions: true,
            now: Some(jiff::Timestamp::now()),
        }
    }
}

/// A change to the store that precedes a push, under the same lock.
type Preparation<'a> =
    &'a dyn Fn(&Mesh, &mut dyn Store, &Arc<dyn Sources>) -> Result<(), CommandError>;

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    if arguments.nodes.is_empty()
        && !arguments.behind
        && !arguments.all
        && !arguments.implies_behind()
    {
        return Err(CommandError::usage(
            "no machines specified: use `grid push NODE…` (names or @TAG), `grid push --behind` or `grid push --all`",
        ));
    }
    if arguments.release.is_empty() {
        return run_after(context, arguments, &|_, _, _| Ok(()));
    }
    let (directory, loaded) = context.load()?;
    let nodes = context.choose(&directory, &loaded.mesh, &arguments.release)?;
    run_after(context, arguments, &|mesh, store, sources| {
        let change =
            crate::ops::layout::release(mesh, &sources.extensions(), &store.load()?, &nodes);
        Ok(store.commit(&[change.map_err(CommandError::usage)?])?)
    })
}

pub(super) fn run_after(
    context: &mut Context,
    arguments: &Arguments,
    prepare: Preparation<'_>,
) -> crate::cli::Result {
    if arguments.dry_run {
        return dry_run(context, arguments, prepare);
    }
    let (mut writing, result) = push_locked(context, arguments, prepare, None)?;
    let exit = Exit::of_push(&result);
    // JSON callers may check only the exit code, so failures also go to stderr.
    if !context.ui.json || exit != Exit::Done {
        let stored = StoredCauses {
            forgotten: forgotten(&mut writing.store, MAX_JOURNAL_ENTRIES, &result.report)?,
            ..causes(&result)
        };
        let loaded = (writing.folder.as_path(), &writing.loaded);
        summary::print(
            &mut context.ui,
            loaded,
            &result,
            &stored,
            summary::Mode::Push,
        )?;
    }
    drop(writing.store);
    drop_later((writing.loaded, writing.state.fleet));
    Ok(exit)
}

pub(super) fn causes(result: &PushResult) -> StoredCauses {
    StoredCauses {
        blocking_holds: blocking_holds(&result.problems).collect(),
        data_hints: data::hints(&data_problems(&result.problems)),
        ..StoredCauses::default()
    }
}

/// Takes the lock, pushes and journals the result. A `listener` replaces the progress output.
pub(super) fn push_locked(
    context: &mut Context,
    arguments: &Arguments,
    prepare: Preparation<'_>,
    listener: Option<&mut dyn FnMut(&Event)>,
) -> Result<(Writing, PushResult), CommandError> {
    // Report an unknown name before waiting for the lock.
    let (directory, loaded) = context.load()?;
    named(context, &directory, &loaded.mesh, arguments)?;
    let data = arguments.data_options(context, (&directory, &loaded))?;
    let wait = arguments.wait.unwrap_or(Duration::ZERO);
    context.set_take_over(arguments.take_over);
    let mut writing = context.writing_to(directory, loaded, Holder::PUSH, wait)?;
    refuse_renamed(&writing.loaded.mesh, &writing.state.fleet)?;
    if !arguments.older {
        refuse_superseded(writing.superseded.take())?;
    } else if writing.superseded.is_some() {
        // This push keeps the recipients, but the next one from the same declaration will not.
        let access = writing
            .store
            .access_changes(&writing.loaded.mesh.recipients)?;
        recipients::note_pending(context, &access);
    }
    let gate = context.gate()?.while_allowed(writing.store.watch_lock()?);
    let options = options(
        context,
        (&writing.folder, &writing.loaded.mesh),
        arguments,
        writing.git.as_ref(),
    )?;
    let mut settings = CourierSettings::new(writing.folder.clone());
    settings.parallel = usize::from(arguments.parallel);
    settings.limit = arguments.timeout;
    settings.passphrases = context.ui.passphrase_prompt(&gate);
    settings.gate = gate.clone();
    let verified = crate::ops::push::fully_verified(&options.named, &writing.state.fleet);
    let mut couriers = (context.couriers(settings, &writing.loaded)).fully_verifying(verified);
    let send_time = couriers.send_times();
    let heading = heading(context, writing.git.as_ref(), false);
    let sources = context.sources_of(&writing.folder, &writing.loaded, &writing.sealed_for);
    sources.preload_into(&mut writing.store, &writing.loaded, &writing.state.fleet)?;
    let sources: Arc<dyn Sources> = sources;
    let mut log = PushLog::default();
    for warning in hazards(&writing.folder, &writing.loaded, &sources) {
        context.ui.note(&Line::note(warning));
    }
    let is_moving = writing
        .state
        .deployments
        .data
        .services
        .values()
        .any(|data| {
            data.transfer
                .as_ref()
                .is_some_and(|transfer| transfer.committed.is_some())
        });
    let left_behind = data_left_behind(&writing.loaded, &writing.state.fleet);
    for warning in left_behind
        .into_iter()
        .filter(|_| arguments.moves.is_empty() && !is_moving)
    {
        context.ui.note(&Line::note(warning));
    }
    prepare(&writing.loaded.mesh, &mut writing.store, &sources)?;
    record_checkout(&mut writing)?;
    let start_entry = context.entry(&writing, Exit::Done);
    let mut store = JournalingStore::new(&mut writing.store, start_entry);
    let pushed = execute(
        context,
        &writing.loaded.mesh,
        &options,
        arguments.deploy_options(),
        heading,
        PushIo {
            store: &mut store,
            couriers: &mut couriers,
            sources,
            gate,
            send_time: &send_time,
            log: &mut log,
            data,
            keeps_image_names: !arguments.resolves_images,
        },
        listener,
    );
    for note in couriers.fallback_notes() {
        context.ui.chat(&Line::note(note));
    }
    let exit = match &pushed {
        Ok(result) => Exit::of_push(result),
        Err(error) => error.exit,
    };
    let entry = context.entry(&writing, exit);
    let written = log.commit(&mut writing.store, entry);
    let result = pushed?;
    written?;
    if let Some(note) =
        crate::ops::swim_keys::stored_note(&writing.loaded.mesh, &mut writing.store)?
    {
        context.ui.note(&Line::note(note));
    }
    Ok((writing, result))
}

fn refuse_superseded(superseded: Option<Superseded>) -> Result<(), CommandError> {
    let Some(superseded) = superseded else {
        return Ok(());
    };
    let remedy = superseded_hint(&superseded);
    let hint = format!("{remedy}; to deploy this version anyway, add `--older`");
    Err(CommandError::new(Exit::Locked, superseded).hint(hint))
}

/// The inputs of a push against an in-memory copy of the state.
pub(super) struct DryRun {
    pub reading: Reading,
    pub options: PushOptions,
    pub store: DryRunStore<Box<MeshStore>>,
    pub sources: Arc<dyn Sources>,
}

pub(super) fn prepare_dry_run(
    context: &mut Context,
    arguments: &Arguments,
) -> Result<DryRun, CommandError> {
    let reading = context.reading()?;
    let mesh = &reading.loaded.mesh;
    refuse_renamed(mesh, &reading.state.fleet)?;
    let mut real = reading
        .has_store
        .then(|| context.open_reading(&reading.folder, "read"))
        .transpose()?;
    if let Some(store) = real.as_mut().filter(|_| !arguments.older) {
        let (directory, loaded) = (&reading.folder, &reading.loaded);
        refuse_superseded(superseded_by(
            directory,
            loaded,
            reading.git.as_ref(),
            store,
        )?)?;
    }
    for warning in [
        data_left_behind(&reading.loaded, &reading.state.fleet),
        pending_images(
            &reading.state.world(&reading.loaded.mesh),
            &reading.loaded.extensions(),
        ),
    ]
    .concat()
    {
        context.ui.note(&Line::note(warning));
    }
    let sources = context.sources_of(&reading.folder, &reading.loaded, &reading.sealed_for);
    sources.preload(&reading.loaded, &reading.state.fleet);
    let shared: Arc<dyn Sources> = sources.clone();
    for warning in hazards(&reading.folder, &reading.loaded, &shared) {
        context.ui.note(&Line::note(warning));
    }
    let options = options(
        context,
        (&reading.folder, mesh),
        arguments,
        reading.git.as_ref(),
    )?;
    let store = DryRunStore::new(reading.state.clone(), real.map(Box::new));
    Ok(DryRun {
        reading,
        options,
        store,
        sources,
    })
}

fn dry_run(
    context: &mut Context,
    arguments: &Arguments,
    prepare: Preparation<'_>,
) -> crate::cli::Result {
    let DryRun {
        reading,
        options,
        mut store,
        sources,
    } = prepare_dry_run(context, arguments)?;
    let mesh = &reading.loaded.mesh;
    let access = context.pending_access();
    recipients::note_pending(context, &access);
    let data = arguments.data_options(context, (&reading.folder, &reading.loaded))?;
    prepare(mesh, &mut store, &sources)?;
    let mut inspectors = arguments
        .take_over
        .then(|| super::take_over::couriers(context, &reading, arguments));
    let mut preview = inspectors
        .as_mut()
        .map(|couriers| TakeOverPreview::new(couriers, &reading.state.fleet));
    let mut simulated = DryRunDispatch;
    let couriers: &mut dyn Dispatch = match &mut preview {
        Some(preview) => preview,
        None => &mut simulated,
    };
    let heading = heading(context, reading.git.as_ref(), true);
    let result = execute(
        context,
        mesh,
        &options,
        arguments.deploy_options(),
        heading,
        PushIo {
            store: &mut store,
            couriers,
            sources,
            gate: Gate::default(),
            send_time: &|_| None,
            log: &mut PushLog::default(),
            data,
            keeps_image_names: true,
        },
        None,
    )?;
    if let Some(preview) = &preview {
        super::take_over::note_losses(context, mesh, preview);
    }
    if !context.ui.json {
        let mode = match arguments.take_over {
            true => summary::Mode::InspectingDryRun,
            false => summary::Mode::DryRun,
        };
        let loaded = (reading.folder.as_path(), &reading.loaded);
        summary::print(&mut context.ui, loaded, &result, &causes(&result), mode)?;
    }
    Ok(Exit::of_push(&result))
}

fn named(
    context: &Context,
    directory: &Utf8Path,
    mesh: &Mesh,
    arguments: &Arguments,
) -> Result<Named, CommandError> {
    if arguments.behind
        || (arguments.implies_behind() && arguments.nodes.is_empty() && !arguments.all)
    {
        return Ok(Named::Behind);
    }
    let is_sent_to = |node: &&crate::mesh::Node| node.hold_in_force(context.today).is_none();
    if arguments.all {
        let nodes = mesh.nodes.values().filter(is_sent_to);
        return Ok(Named::Nodes(nodes.map(|node| node.name.clone()).collect()));
    }
    let mut nodes = BTreeSet::new();
    for text in &arguments.nodes {
        let mut chosen = context.choose(directory, mesh, std::slice::from_ref(text))?;
        if text.starts_with('@') {
            // Like --all, a tag skips machines on hold.
            chosen.retain(|node| mesh.nodes.get(node).as_ref().is_none_or(is_sent_to));
        }
        nodes.extend(chosen);
    }
    Ok(Named::Nodes(nodes))
}

fn options(
    context: &Context,
    (directory, mesh): (&Utf8Path, &Mesh),
    arguments: &Arguments,
    git: Option<&crate::cli::git::GitCheckout>,
) -> Result<PushOptions, CommandError> {
    let mut sender = format!(
        "{} grid {} {}",
        context.holder("").who,
        env!("CARGO_PKG_VERSION"),
        context.typed
    );
    if let Some(git) = git {
        sender.push_str(&format!(", {git}"));
    }
    if let Some(job) = crate::cli::who::ci_job() {
        sender.push_str(&format!(", {job}"));
    }
    Ok(PushOptions {
        named: named(context, directory, mesh, arguments)?,
        max_rounds: arguments.max_rounds,
        max_failures: arguments
            .max_failures
            .map(|max| usize::try_from(max).unwrap_or(usize::MAX)),
        take_over: arguments.take_over,
        sender: crate::cli::ui::clean(&sender).chars().take(400).collect(),
        today: context.today,
    })
}

fn heading(
    context: &Context,
    git: Option<&crate::cli::git::GitCheckout>,
    dry_run: bool,
) -> Heading {
    Heading {
        git: git.map(ToString::to_string),
        who: context.holder("").who,
        dry_run,
    }
}

struct PushIo<'a> {
    store: &'a mut dyn Store,
    couriers: &'a mut dyn Dispatch,
    sources: Arc<dyn Sources>,
    gate: Gate,
    send_time: &'a dyn Fn(&NodeName) -> Option<Duration>,
    log: &'a mut PushLog,
    data: DataOptions,
    keeps_image_names: bool,
}

fn execute(
    context: &mut Context,
    mesh: &Mesh,
    options: &PushOptions,
    deploy: DeployOptions,
    heading: Heading,
    io: PushIo<'_>,
    listener: Option<&mut dyn FnMut(&Event)>,
) -> Result<PushResult, CommandError> {
    let push = if heading.dry_run {
        preview
    } else {
        push_with_hooks
    };
    let send_time = io.send_time;
    let extensions = io.sources.extensions();
    let print_note = context.ui.stderr_printer();
    let in_progress = context.under_way.clone();
    let run = |print: &mut dyn FnMut(&Event)| {
        let mut on_event = |event: Event| {
            match &event {
                Event::Sending { node, .. } => in_progress.send_started(node),
                Event::Sent { node, .. }
                | Event::Failed { node, .. }
                | Event::Emptied { node }
                | Event::KeptBack { node } => in_progress.send_finished(node),
                _ => {}
            }
            io.log.record(&event, |problem| {
                (phrases::problem(problem), phrases::failure_of(problem))
            });
            print(&event);
        };
        let ports = Ports {
            store: io.store,
            couriers: io.couriers,
            sources: io.sources,
            chance: &mut SystemRandom,
            gate: io.gate,
            hear: &mut on_event,
        };
        let hooks = Hooks {
            note: Some(&|note| {
                print_note(&Line::note(&note));
                #[cfg(debug_assertions)]
                crate::cli::stop_after::on_note(&note);
            }),
            data: io.data,
            keeps_image_names: io.keeps_image_names,
            ..Hooks::default()
        };
        push(mesh, options, deploy, ports, hooks)
    };
    if let Some(listener) = listener {
        return Ok(run(listener)?);
    }
    if context.ui.json {
        let mut output_error: Option<CommandError> = None;
        let result = run(&mut |event| {
            let mut milliseconds = 0;
            if let Event::Sent { node, .. } = event {
                let took = send_time(node).unwrap_or_default();
                milliseconds = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
            }
            if !matches!(event, Event::Ended(_))
                && let Some(view) = PushEvent::of(event, milliseconds, heading.dry_run)
                && let Err(error) = context.ui.json(&view, true)
            {
                output_error.get_or_insert(error);
            }
        })?;
        let last = PushOutput {
            event: PushEvent::Ended(Box::new(PushSummary::of_result(&result, heading.dry_run))),
            problems: result.problems.clone(),
        };
        context.ui.json(&last, true)?;
        return output_error.map_or(Ok(result), Err);
    }
    let mut narrator = Narrator::new(&mut context.ui, mesh, &extensions, heading, send_time);
    #[cfg(debug_assertions)]
    let stop_after = crate::cli::stop_after::StopAfter::default();
    let result = run(&mut |event| {
        narrator.on_event(event);
        #[cfg(debug_assertions)]
        stop_after.on_event(event);
    });
    let finished = narrator.finish();
    let result = result?;
    finished?;
    Ok(result)
}
