//! `grid push`: turns the arguments into a request, and prints the summary.

use std::time::Duration;

use camino::Utf8Path;
use clap::Args;

use super::data;
use crate::cli::context::{Context, recipients};
use crate::cli::duration::{parse_limit, parse_wait};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::frontend::Terminal;
use crate::cli::hints::push::StoredCauses;
use crate::cli::output::summary;
use crate::data::problems::DataState;
use crate::mesh::Loaded;
use crate::ops::background::drop_later;
use crate::ops::push::{
    DEFAULT_PARALLEL, Declaration, DryRun, Preparation, PushRequest, Targets, forgotten,
    no_preparation, other_projects, prepare_fallback, run_push,
};
use crate::ops::store::{Basis, MAX_JOURNAL_ENTRIES};
use crate::push::problems::{blocking_holds, data_problems};
use crate::push::{DataOptions, DeployOptions, PushOptions, PushResult, Scope};

/// Arguments of `grid push`.
#[derive(Debug, Args)]
#[command(
    override_usage = "grid push [OPTIONS] <NODE>...\n       grid push [OPTIONS] --behind\n       grid push [OPTIONS] --all"
)]
#[command(after_help = "Examples:\n  \
        grid push borealis            one machine, then any that are behind\n  \
        grid push @eu --parallel 4    all machines with a tag, four at a time\n  \
        grid push --behind            only machines that are behind\n  \
        grid push --keep-versions     new accounts and secrets, but no code\n  \
        grid push --all --dry-run     preview without changing anything\n\n\
        A push mints the required accounts, sends releases, and flushes every machine that is behind, in as many rounds \
        as needed. It reports each machine it sent to and each that is not current at the end.\n\n\
        Exit codes: 0 success, 4 a machine failed or is waiting, 5 round limit reached, 7 another \
        push holds the lock or superseded this declaration, 8 a machine has a release from another store, \
        130 interrupted.\n\n\
        Ctrl-C finishes the sends in progress, starts no more and reports the machines still behind. A second Ctrl-C \
        quits immediately.")]
pub struct Arguments {
    /// Machines to send to: names or @TAG
    #[arg(value_name = "NODE", conflicts_with_all = ["behind", "all"])]
    nodes: Vec<String>,
    /// Send only to machines that are behind
    #[arg(long, conflicts_with = "all")]
    behind: bool,
    /// Push to every machine that is not on hold
    #[arg(long)]
    all: bool,
    /// Show what would be minted and sent, without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Continue halted rollouts. Without machines, implies --behind
    #[arg(long)]
    resume: bool,
    /// Deliver only accounts, secrets, `stopped` and `count`, to the deployed services. Without machines, implies --behind
    #[arg(long, conflicts_with_all = ["resume", "take_over", "migrate", "retire_balancer"])]
    pub(super) keep_versions: bool,
    /// With --keep-versions: also deliver the checkout's machines, routes, `encrypt` and addresses of managed providers
    #[arg(long, requires = "keep_versions")]
    network: bool,
    /// Maximum number of concurrent sends
    #[arg(long, value_name = "N", default_value_t = DEFAULT_PARALLEL, value_parser = clap::value_parser!(u16).range(1..=1024))]
    parallel: u16,
    /// Maximum rounds after the first. Default: twice the longest consumer chain, plus four
    #[arg(long, value_name = "N")]
    max_rounds: Option<usize>,
    /// Timeout for the whole send to one machine (90s, 10m). Default: only per-step timeouts apply
    #[arg(long, value_name = "TIME", value_parser = parse_limit)]
    timeout: Option<Duration>,
    /// Stop sending after N machines fail, except to providers that consumers are waiting for
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    max_failures: Option<u32>,
    /// Replace a machine's release even if another store sent it
    #[arg(long)]
    take_over: bool,
    /// Push even if the last push used a newer declaration, image or version of grid
    #[arg(long)]
    older: bool,
    /// Wait up to TIME for another push to finish (10m if TIME is omitted)
    #[arg(long, value_name = "TIME", num_args = 0..=1, require_equals = true, default_missing_value = "10m", value_parser = parse_wait)]
    wait: Option<Duration>,
    /// Let SERVICE use an empty or outdated copy of its data, and run the migrations on it. Sets aside the files
    /// that it has written outside `persist`
    #[arg(long, value_name = "SERVICE")]
    accept_data: Vec<String>,
    /// Run the `migrate` command of SERVICE although this version has run it before
    #[arg(long, value_name = "SERVICE")]
    migrate: Vec<String>,
    /// Take the routes from NODE, a replaced balancer to which DNS no longer points. Without machines, implies --behind
    #[arg(long, value_name = "NODE")]
    retire_balancer: Vec<String>,
}

impl Arguments {
    fn data_options(
        &self,
        context: &Context,
        (directory, loaded): (&Utf8Path, &Loaded),
    ) -> Result<DataOptions, CommandError> {
        let mut options = DataOptions::default();
        for name in &self.accept_data {
            let service = context
                .choose_service(directory, &loaded.mesh, name, &[])?
                .0;
            options.accepted.insert(service.name.clone());
        }
        for name in &self.migrate {
            let name = &context
                .choose_service(directory, &loaded.mesh, name, &[])?
                .0
                .name;
            if loaded
                .mesh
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
        self.resume || self.keep_versions || !self.retire_balancer.is_empty()
    }
}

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
    let mut deploy_options = DeployOptions {
        resume: arguments.resume,
        delivers_network: arguments.network,
        allows_older: arguments.older,
        ..DeployOptions::default()
    };
    if arguments.keep_versions {
        deploy_options.scope = Scope::keep_versions();
        let names = arguments.nodes.iter().chain(&arguments.accept_data);
        context.work_from(Basis::for_push(names, &deploy_options));
    }
    let (directory, loaded) = context.declaration()?;
    let released = context.choose(&directory, &loaded.mesh, &arguments.retire_balancer)?;
    let targets = targets(
        context,
        (&directory, &loaded),
        &arguments.nodes,
        arguments.all,
    )?;
    let request = PushRequest {
        options: PushOptions {
            take_over: arguments.take_over,
            max_rounds: arguments.max_rounds,
            max_failures: arguments
                .max_failures
                .map(|max| usize::try_from(max).unwrap_or(usize::MAX)),
            ..PushOptions::behind(context.today)
        },
        deploy: DeployOptions {
            data: arguments.data_options(context, (&directory, &loaded))?,
            ..deploy_options
        },
        allows_older: arguments.older,
        parallel: arguments.parallel,
        timeout: arguments.timeout,
        wait: arguments.wait,
        ..PushRequest::new(targets, context.today)
    };
    let execute = if arguments.dry_run { dry_run } else { deploy };
    execute(context, (directory, loaded), &request, &|mesh, store, _| {
        if released.is_empty() {
            return Ok(());
        }
        let change = crate::ops::layout::release(mesh, &store.load()?, &released);
        Ok(store.commit(&[change.map_err(CommandError::usage)?])?)
    })
}

/// Reports an unknown name at once, before any wait for the lock.
pub(super) fn targets(
    context: &Context,
    (directory, loaded): (&Utf8Path, &Loaded),
    nodes: &[String],
    all: bool,
) -> Result<Targets, CommandError> {
    context.choose(directory, &loaded.mesh, nodes)?;
    Ok(match nodes {
        _ if all => Targets::All,
        [] => Targets::Behind,
        _ => Targets::selected(nodes),
    })
}

pub(super) fn deploy(
    context: &mut Context,
    declaration: Declaration,
    request: &PushRequest,
    prepare: Preparation<'_, CommandError>,
) -> crate::cli::Result {
    let (mut writing, result) =
        run_push(&mut Terminal::new(context), declaration, request, prepare)?;
    let exit = Exit::of_push(&result);
    // JSON callers may check only the exit code, so failures also go to stderr.
    if !context.ui.json || exit != Exit::Done {
        let stored = StoredCauses {
            forgotten: forgotten(&mut writing.store, MAX_JOURNAL_ENTRIES, &result.report)?,
            other_projects: other_projects(&writing.folder, &result.report),
            ..causes(&result)
        };
        let loaded = &writing.loaded;
        summary::print(
            &mut context.ui,
            loaded,
            &result,
            &stored,
            summary::Mode::Push,
        )?;
    }
    for (name, rollout) in &result.report.rollouts {
        let is_named = rollout.lasting_rollback.as_ref() == Some(name);
        if is_named && rollout.since == result.report.push && !context.ui.json {
            context.ui.hint(&format!(
                "pushes keep this version of {name}; once the fault is fixed, run `grid rollback {name} --end`"
            ));
        }
    }
    let fallback = prepare_fallback(&mut Terminal::new(context), &mut writing, request, &result)?;
    drop(writing.store);
    if let Some(request) = fallback {
        // The declared version has failed, whatever this push achieves.
        deploy(
            context,
            (writing.folder, writing.loaded),
            &request,
            &no_preparation,
        )?;
        return Ok(exit);
    }
    drop_later((writing.loaded, writing.state.fleet));
    Ok(exit)
}

pub(super) fn dry_run(
    context: &mut Context,
    declaration: Declaration,
    request: &PushRequest,
    prepare: Preparation<'_, CommandError>,
) -> crate::cli::Result {
    let mut dry_run = DryRun::open(&mut Terminal::new(context), declaration, request)?;
    let access = context.pending_access();
    recipients::note_pending(context, &access);
    let result = dry_run.run(&mut Terminal::new(context), prepare)?;
    if !context.ui.json {
        let mode = if request.options.take_over {
            summary::Mode::InspectingDryRun
        } else {
            summary::Mode::DryRun
        };
        let loaded = &dry_run.reading.loaded;
        summary::print(&mut context.ui, loaded, &result, &causes(&result), mode)?;
    }
    Ok(Exit::of_push(&result))
}

pub(super) fn causes(result: &PushResult) -> StoredCauses {
    let is_stopped = result.report.interrupted || result.is_declined;
    let (unmoved, others): (Vec<_>, _) =
        data_problems(&result.problems)
            .into_iter()
            .partition(|problem| {
                is_stopped && problem.state == DataState::Elsewhere && !problem.is_unconfirmed
            });
    let mut data_hints = data::hints(&others);
    data_hints.extend(data::stopped_move_hint(&unmoved));
    StoredCauses {
        blocking_holds: blocking_holds(&result.problems).collect(),
        data_hints,
        failed_service_hints: result.services.hints.clone(),
        has_stopped_move: !unmoved.is_empty(),
        ..StoredCauses::default()
    }
}
