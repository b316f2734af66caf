//! `grid hold` and `grid unhold`, which edit the declaration.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;

use super::change::commit;
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::output::phrases;
use crate::cli::view::Changed;
use crate::mesh::{Hold, hold_reason, set_hold_in};
use crate::types::NodeName;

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
    writing.loaded = set_hold_in(&writing.folder, context.environment(), &nodes, Some(&hold))?;
    let changed = nodes
        .into_iter()
        .map(|node| Changed::Held {
            node,
            hold: phrases::hold(&hold),
        })
        .collect();
    commit(context, writing, Vec::new(), changed)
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
    writing.loaded = set_hold_in(&writing.folder, context.environment(), &held, None)?;
    commit(context, writing, Vec::new(), changed)
}

/// Resolves a name or tag without taking the lock.
fn select(context: &Context, text: String) -> Result<BTreeSet<NodeName>, CommandError> {
    let (directory, loaded) = context.load()?;
    context.choose(&directory, &loaded.mesh, &[text])
}
