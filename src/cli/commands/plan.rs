//! `grid plan`: shows the rounds, files, grants and restarts of a push.

use std::collections::BTreeMap;

use clap::Args;

use super::push;
use crate::cli::context::{Context, recipients};
use crate::cli::exit::Exit;
use crate::cli::frontend::Terminal;
use crate::cli::output::{phrases, summary};
use crate::cli::ui::{Line, TextStyle};
use crate::cli::view::plan::PlanView;
use crate::cli::view::{AccessView, PushSummary};
use crate::compose::Composer;
use crate::mesh::Mesh;
use crate::mesh::is_generated_service;
use crate::ops::push::{DryRun, Observer, PushRequest};
use crate::ops::status::rollouts;
use crate::ops::{site_service, sites};
use crate::provision::ProvisionId;
use crate::push::plan::{Deferral, FileChange, Plan, PlannedSend, PlannedStep};
use crate::push::{Difference, Event};
use crate::types::ServiceName;

/// The number of files listed per send without `--verbose`.
const MAX_FILES: usize = 12;

/// Arguments of `grid plan`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid plan              the work of `grid push --behind`\n  \
        grid plan web2         the work of `grid push web2`\n  \
        grid plan --resume     also continue halted rollouts\n\n\
        Runs the push against a copy of the store and assumes that every send succeeds. No machine is contacted and \
        nothing is changed. Recorded data is assumed to exist.\n\n\
        Exit codes:\n  \
        0  the push would complete, or would wait only for data that the plan cannot inspect\n  \
        1  general error\n  \
        2  usage error, such as an unknown machine\n  \
        3  the declaration is invalid\n  \
        4  a machine would fail or wait, or a rollout would stay halted\n  \
        5  the push would reach its round limit\n  \
        7  a later push superseded this declaration\n  \
        8  the store is corrupt, is encrypted for others, or belongs to another mesh or environment")]
pub struct Arguments {
    /// Machines to send to first: names or @TAG
    #[arg(value_name = "NODE", conflicts_with_all = ["behind", "all"])]
    nodes: Vec<String>,
    /// Plan a push to the machines that are behind (the default)
    #[arg(long, conflicts_with = "all")]
    behind: bool,
    /// Plan a push to every machine that is not on hold
    #[arg(long)]
    all: bool,
    /// Continue halted rollouts
    #[arg(long)]
    resume: bool,
    /// Plan even if the last push used a newer declaration or a newer version of grid
    #[arg(long)]
    older: bool,
}

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
    let (directory, loaded) = context.load()?;
    let targets = push::targets(
        context,
        (&directory, &loaded),
        &arguments.nodes,
        arguments.all,
    )?;
    let mut request = PushRequest::new(targets, context.today);
    request.deploy.resume = arguments.resume;
    request.allows_older = arguments.older;
    let mut dry_run = DryRun::open(&mut Terminal::new(context), (directory, loaded), &request)?;
    let mut accounts = Vec::new();
    let (Plan { rounds, actions }, result) = dry_run.plan(Observer {
        progress: &drop,
        event: &mut |event| {
            if let Event::Minted {
                provider, consumer, ..
            } = event
            {
                accounts.push(ProvisionId {
                    provider: provider.clone(),
                    consumer: consumer.clone(),
                });
            }
        },
        note: &context.ui.reporter(),
        remark: &context.ui.remark_printer(),
    })?;
    // The block consumes the dry run, which closes its store.
    let DryRun {
        reading, sources, ..
    } = { dry_run };
    let mesh = &reading.loaded.mesh;
    let mut site_restarts = BTreeMap::new();
    if reading.has_store && mesh.signals.is_some() && !rounds.is_empty() {
        let store = &mut context.open_reading(&reading.folder, "plan")?;
        site_restarts = sites::restarts(&reading, store, &rounds, context.today)?;
    }
    let composer = Composer::new(mesh, sources);
    let earlier = rollouts(&composer, mesh, &reading.state, context.today);
    let earlier = earlier.into_iter().filter(|(_, rollout)| {
        !rollout.unsoaked.is_empty() && (arguments.resume || rollout.halted.is_none())
    });
    let pending_soaks = earlier
        .map(|(service, rollout)| (service, rollout.unsoaked))
        .collect();

    let access = context.pending_access();

    let view = PlanView {
        access: AccessView::of(&access),
        mesh: mesh.name.clone(),
        accounts,
        pending_soaks,
        rounds,
        steps: actions,
        site_restarts,
        problems: result.problems.clone(),
        findings: context.ui.findings(),
        verified: result.report.contacted.clone(),
        summary: PushSummary::of(&result, true),
    };
    if context.ui.json {
        context.ui.json(&view, false)?;
    } else {
        let max_files = if context.ui.verbose {
            usize::MAX
        } else {
            MAX_FILES
        };
        for step in recipients::planned_steps(&access) {
            context.ui.result(&Line::of(step))?;
        }
        context.ui.results(&lines(&view, mesh, max_files))?;
        let loaded = &reading.loaded;
        summary::print(
            &mut context.ui,
            loaded,
            &result,
            &push::causes(&result),
            summary::Mode::DryRun,
        )?;
    }
    Ok(Exit::of_push(&result))
}

fn lines(view: &PlanView, mesh: &Mesh, max_files: usize) -> Vec<Line> {
    let mut lines: Vec<Line> = view
        .accounts
        .iter()
        .map(|id| Line::of(format!("mint {id}")))
        .collect();
    let soaks = view.pending_soaks.iter();
    lines.extend(soaks.map(|(service, nodes)| {
        Line::of(format!("soak {service} on {}", phrases::short_list(nodes)))
    }));
    let actions_after = |rounds| {
        view.steps
            .iter()
            .filter(move |action| action.after_rounds == rounds)
            .map(|planned| Line::of(&planned.action.description))
    };
    for (index, round) in view.rounds.iter().enumerate() {
        lines.extend(actions_after(index));
        lines.push(Line::new().look(TextStyle::Strong, format!("round {}", round.round)));
        for send in &round.sends {
            let why = round
                .deferred
                .get(&send.node)
                .map(|why| format!(" ({})", reason(why)));
            lines.push(
                Line::of("  ")
                    .look(TextStyle::Strong, &send.node)
                    .plain(why.unwrap_or_default()),
            );
            lines.extend(
                steps(send, mesh, max_files)
                    .iter()
                    .map(|step| Line::of(format!("    {step}"))),
            );
        }
    }
    lines.extend(site_restarts(view));
    lines.extend(actions_after(view.rounds.len()));
    if !view.verified.is_empty() {
        lines.push(Line::of(format!(
            "verify {}",
            phrases::short_list(&view.verified)
        )));
    }
    lines
}

/// Daemons with the same reasons share a line.
fn site_restarts(view: &PlanView) -> impl Iterator<Item = Line> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (node, reasons) in &view.site_restarts {
        groups.entry(reasons.join("; ")).or_default().push(node);
    }
    groups.into_iter().map(|(reasons, nodes)| {
        let nodes = phrases::short_list(nodes);
        Line::of(format!("the site daemon restarts on {nodes}: {reasons}"))
    })
}

fn reason(deferral: &Deferral) -> String {
    match deferral {
        Deferral::LaterWave(service) => format!("in a later wave of {service}"),
        Deferral::KeepsServing(service) => {
            format!("after the others, so that {service} keeps serving")
        }
        Deferral::AfterHealthTest(service) => format!("after the health test of {service}"),
        Deferral::AfterBalancer => "after the balancer".to_owned(),
        Deferral::AfterDrain => "after a drain that needs the machines that leave".to_owned(),
        Deferral::AfterProviders => "after its providers".to_owned(),
    }
}

fn restart_reason(send: &PlannedSend, name: &ServiceName) -> String {
    let reasons = send.restart_reasons.get(name).into_iter().flatten();
    match reasons.copied().collect::<Vec<_>>().join(" and ").as_str() {
        "" => "on request".to_owned(),
        reasons => format!("new {reasons}"),
    }
}

fn steps(send: &PlannedSend, mesh: &Mesh, max_files: usize) -> Vec<String> {
    let mut steps = Vec::new();
    for (path, change) in send.files.iter().take(max_files) {
        let sign = match change {
            FileChange::Added => '+',
            FileChange::Modified => '~',
            FileChange::Deleted => '-',
        };
        steps.push(format!("{sign} {path}"));
    }
    if send.files.len() > max_files {
        let more = phrases::count(send.files.len() - max_files, "more file");
        steps.push(format!("{more} (--verbose lists all)"));
    }
    for name in &send.images {
        steps.push(format!(
            "load the image of {name} (skipped if the machine has it)"
        ));
    }
    for PlannedStep {
        step,
        service,
        skipped_if,
    } in &send.steps
    {
        steps.push(format!("{step} {service} (skipped if {skipped_if})"));
    }
    steps.extend(send.migrations.iter().map(|name| format!("migrate {name}")));
    for (provider, change) in &send.grants {
        let grants = Difference::Grants {
            provider: provider.clone(),
            added: change.added.clone(),
            removed: change.removed.clone(),
        };
        steps.push(grants.to_string());
    }
    for (name, drain) in &send.drains {
        let balancers = phrases::short_list(&drain.balancers);
        steps.push(if drain.last {
            format!("do not drain {name}: no other machine serves it")
        } else {
            format!("drain {name} from {} on {balancers}", drain.via)
        });
    }
    for work in &send.conditional {
        steps.push(format!(
            "{} (skipped if {})",
            work.description, work.skipped_if
        ));
    }
    for (verb, services) in [
        ("start", &send.starts),
        ("restart", &send.restarts),
        ("remove", &send.removals),
    ] {
        steps.extend(services.iter().map(|name| match verb {
            // The daemon's `apply` only starts it.
            "restart" if site_service::is_named(mesh, name.as_str()) => format!("apply {name}"),
            "restart" if is_generated_service(name) => format!("apply {name}"),
            "restart" => format!("restart {name} ({})", restart_reason(send, name)),
            _ => format!("{verb} {name}"),
        }));
    }
    steps.extend(
        send.soaks
            .iter()
            .map(|(name, seconds)| format!("soak {name} for {seconds} s")),
    );
    if steps.is_empty() {
        steps.push("no file changes or restarts".to_owned());
    }
    steps
}
