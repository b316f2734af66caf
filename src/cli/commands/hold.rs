//! `grid hold` and `grid unhold`, which edit the declaration.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;

use super::change::{commit_with, composer};
use crate::cli::context::Context;
use crate::cli::context::Writing;
use crate::cli::exit::CommandError;
use crate::cli::exit::Exit;
use crate::cli::output::phrases;
use crate::cli::ui::Line;
use crate::cli::view::Changed;
use crate::compose::Composer;
use crate::delivery::CourierSettings;
use crate::mesh::{Hold, hold_reason, set_hold};
use crate::ops::status;
use crate::push::{Hooks, Ports, PushOptions, maintenance, survey};
use crate::store::{Store as _, SystemRandom};
use crate::types::{FindingKind, NodeName};

/// Arguments of `grid hold`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid hold eridanus \"disk replacement\"\n  \
        grid hold @eu \"data centre move\" --until 2026-12-01\n\n\
        A machine on hold stays declared, but pushes skip it. Services that need a change on it wait, and are reported \
        with the reason for the hold.")]
pub struct HoldArguments {
    /// Machine name or @TAG
    node: String,
    /// One-line reason for the hold
    reason: String,
    /// Date on which pushes resume
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    until: Option<jiff::civil::Date>,
    /// Also take the machine out of its load balancers, until the hold ends
    #[arg(long)]
    drain: bool,
}

/// Arguments of `grid unhold`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid unhold eridanus\n  \
        grid unhold @eu")]
pub struct UnholdArguments {
    /// Machine name or @TAG
    node: String,
}

fn parse_day(text: &str) -> Result<jiff::civil::Date, String> {
    text.parse()
        .map_err(|_| "expected a date like 2026-12-01".to_owned())
}

pub(super) fn hold(context: &mut Context, arguments: HoldArguments) -> crate::cli::Result {
    if let Some(until) = arguments.until.filter(|until| *until <= context.today) {
        return Err(
            CommandError::usage(format!("a hold until {until} would have ended already"))
                .hint("pass a future date, or omit `--until` to hold until `grid unhold`"),
        );
    }
    let reason = hold_reason(&arguments.reason).map_err(|error| {
        CommandError::usage(format!("invalid reason {:?}: {error}", arguments.reason))
    })?;
    let hold = Hold {
        reason,
        until: arguments.until,
    };
    let nodes = select(context, arguments.node)?;
    let mut writing = context.writing("hold", Duration::ZERO)?;
    writing.loaded = set_hold(&writing.folder, context.environment(), &nodes, Some(&hold))?;
    let changed = nodes
        .iter()
        .map(|node| Changed::Held {
            node: node.clone(),
            hold: phrases::hold(&hold),
        })
        .collect();
    let composer = composer(context, &writing.folder, &writing.loaded);
    let failures = if arguments.drain {
        set_drained(context, &mut writing, &nodes, true)?
    } else {
        warn_if_undrained(context, &writing, &composer, &nodes);
        Vec::new()
    };
    finish(context, writing, &composer, changed, &failures)
}

pub(super) fn unhold(context: &mut Context, arguments: UnholdArguments) -> crate::cli::Result {
    let nodes = select(context, arguments.node)?;
    let mut writing = context.writing("unhold", Duration::ZERO)?;
    let mesh = &writing.loaded.mesh;
    let is_held = |node: &NodeName| mesh.nodes.get(node).is_some_and(|node| node.hold.is_some());
    let (held, free): (BTreeSet<_>, BTreeSet<_>) = nodes.into_iter().partition(is_held);
    let not_held = free.into_iter().map(|node| Changed::NotHeld { node });
    let unheld = held
        .iter()
        .map(|node| Changed::Unheld { node: node.clone() });
    let changed: Vec<Changed> = unheld.chain(not_held).collect();
    writing.loaded = set_hold(&writing.folder, context.environment(), &held, None)?;
    let mut drained = held.clone();
    drained.retain(|node| writing.state.deployments.drains.contains_key(node));
    let composer = composer(context, &writing.folder, &writing.loaded);
    let mut failures = Vec::new();
    if !drained.is_empty() {
        failures = set_drained(context, &mut writing, &held, false)?;
        drained.retain(|node| !writing.state.deployments.drains.contains_key(node));
        warn_if_behind(context, &writing, &composer, &drained);
    }
    finish(context, writing, &composer, changed, &failures)
}

/// Warns of the `held` machines that keep getting requests for an outdated release, although a drain could stop that.
fn warn_if_undrained(
    context: &Context,
    writing: &Writing,
    composer: &Composer,
    held: &BTreeSet<NodeName>,
) {
    let mesh = &writing.loaded.mesh;
    let mut drainable = held.clone();
    drainable.retain(|node| {
        !writing.state.deployments.drains.contains_key(node)
            && maintenance::can_drain_remotely(mesh, &writing.state.fleet, node)
    });
    // A checkout without the sources cannot tell.
    if drainable.is_empty() || !writing.loaded.missing_sources.is_empty() {
        return;
    }
    let outdated = status::outdated_machines(composer, mesh, &writing.state, context.today);
    for node in drainable.intersection(&outdated) {
        let text = format!(
            "{node} is behind, but stays in its balancers: it serves its earlier release whenever it is up"
        );
        let remedy = "repeat this command with `--drain`".to_owned();
        let warning = FindingKind::Route.warning(text).with_remedy(remedy);
        context.ui.report(warning.on(node));
    }
}

fn warn_if_behind(
    context: &Context,
    writing: &Writing,
    composer: &Composer,
    returned: &BTreeSet<NodeName>,
) {
    // A checkout without the sources cannot tell.
    if !writing.loaded.missing_sources.is_empty() {
        return;
    }
    let mesh = &writing.loaded.mesh;
    for (node, summary) in survey(composer, &writing.state.world(mesh)) {
        if returned.contains(&node) && summary.is_behind() {
            let text = format!(
                "{node} is back in its balancers, but behind: it serves its earlier release until the next push"
            );
            context
                .ui
                .report(FindingKind::Route.warning(text).on(&node));
        }
    }
}

fn set_drained(
    context: &mut Context,
    writing: &mut Writing,
    nodes: &BTreeSet<NodeName>,
    is_drained: bool,
) -> Result<Vec<String>, CommandError> {
    let mut settings = CourierSettings::new(writing.folder.clone());
    let gate = context.gate()?;
    settings.passphrases = context.ui.passphrase_prompt(&gate);
    let options = PushOptions::behind(context.today);
    let print_note = context.ui.stderr_printer();
    let ports = Ports {
        couriers: &mut context.couriers(settings, &writing.loaded),
        sources: context.sources_of(&writing.folder, &writing.loaded, &writing.sealed_for),
        store: &mut writing.store,
        chance: &mut SystemRandom,
        gate,
        hear: &mut |_| {},
    };
    let hooks = Hooks {
        note: Some(&|note| print_note(&Line::finding(&note))),
        ..Hooks::default()
    };
    let failures = maintenance::set_drained(
        &writing.loaded.mesh,
        &options,
        ports,
        hooks,
        nodes,
        is_drained,
    )?;
    writing.state = writing.store.load()?;
    Ok(failures)
}

/// The hold stands even if a balancer failed.
fn finish(
    context: &mut Context,
    writing: Writing,
    composer: &Composer,
    changed: Vec<Changed>,
    failures: &[String],
) -> crate::cli::Result {
    let exit = commit_with(context, writing, composer, Vec::new(), changed)?;
    match failures {
        [] => Ok(exit),
        _ => Err(CommandError::new(
            Exit::Incomplete,
            anyhow::anyhow!(failures.join("; ")),
        )),
    }
}

/// Resolves a name or tag without taking the lock.
fn select(context: &Context, text: String) -> Result<BTreeSet<NodeName>, CommandError> {
    let (directory, loaded) = context.load()?;
    context.choose(&directory, &loaded.mesh, &[text])
}
