//! The lines and hints on rollouts and rollbacks that `push`, `plan`, `status` and `diff` share.

use std::collections::{BTreeMap, BTreeSet};

use super::phrases::short_list;
use super::ui::{Line, TextStyle};
use crate::compose::rules::rollouts::LeaderState;
use crate::mesh::Mesh;
use crate::push::{HeldService, RolloutStatus, unreached_balancer};
use crate::state::deployment::Halt;
use crate::types::{NodeName, ServiceName};

pub(crate) fn lines(rollouts: &BTreeMap<ServiceName, RolloutStatus>) -> Vec<Line> {
    let mut lines = Vec::new();
    for (service, status) in rollouts {
        let mut line = |style, subject: String, detail: String| {
            lines.push(Line::new().look(style, subject).plain(detail));
        };
        if let Some(text) = rollback_ends(service, status) {
            line(TextStyle::Warn, text, String::new());
        }
        if let Some(to) = status.rolled_back_to {
            let detail = format!(
                " to the version of push {to}, until {}",
                rollback_end(status)
            );
            line(TextStyle::Warn, format!("{service} is rolled back"), detail);
        }
        let not_updated = match &status.held {
            Some(held) => suffix("not updated", &held.nodes),
            None => suffix("not updated", &(&status.remaining - &status.updated)),
        } + &suffix("not soaked", &status.unsoaked);
        if let Some(halt) = status.version_halt() {
            let not_updated = if status.reverted && status.updated.is_empty() {
                "; its machines have the last completed version".to_owned()
            } else {
                not_updated
            };
            line(
                TextStyle::Bad,
                format!("rollout of {service} halted"),
                failure(halt) + &not_updated,
            );
        } else if let Some(held) = &status.held {
            line(
                TextStyle::Warn,
                format!("{service} is held"),
                format!(": {}{not_updated}", held_cause(held)),
            );
        } else if !not_updated.is_empty() {
            line(
                TextStyle::Warn,
                format!("rollout of {service} is unfinished"),
                not_updated,
            );
        }
        let not_restarted = suffix("not restarted", &status.pending_restarts);
        if let Some(halt) = &status.restart_halt {
            line(
                TextStyle::Bad,
                format!("restart of {service} halted"),
                failure(halt) + &not_restarted,
            );
        } else if !not_restarted.is_empty() {
            line(
                TextStyle::Warn,
                format!("restart of {service} is unfinished"),
                not_restarted,
            );
        }
    }
    lines
}

/// The event that ends a rollback.
pub(super) fn rollback_end(status: &RolloutStatus) -> String {
    match &status.lasting_rollback {
        Some(origin) => format!("`grid rollback {origin} --end`"),
        None => "its declared version changes".to_owned(),
    }
}

/// The notes for the diff of `node`, on the rollbacks of its services that the next push ends.
pub(crate) fn ending_rollbacks(
    mesh: &Mesh,
    rollouts: &BTreeMap<ServiceName, RolloutStatus>,
    node: &NodeName,
) -> Vec<String> {
    let note = |(name, status): (&ServiceName, &RolloutStatus)| {
        let nodes = &mesh.services.get(name)?.nodes;
        rollback_ends(name, status).filter(|_| nodes.contains(node))
    };
    rollouts.iter().filter_map(note).collect()
}

fn rollback_ends(service: &ServiceName, status: &RolloutStatus) -> Option<String> {
    let to = status.ends_rollback_to?;
    let cause = if status.declares_rollback_target {
        "that version is declared again"
    } else {
        "the declaration changed, so its declared version is due again, with any rolled-back changes that it still has"
    };
    Some(format!(
        "the rollback of {service} to push {to} ends: {cause}"
    ))
}

/// The notes for the diff of `node`, on the changes that a push does not deliver.
pub(crate) fn diff_notes(
    rollouts: &BTreeMap<ServiceName, RolloutStatus>,
    node: &NodeName,
) -> Vec<String> {
    let mut notes = Vec::new();
    for (service, status) in rollouts {
        let not_shown = format!("the new version of {service} is not shown, because");
        if status.version_halt().is_some()
            && status.remaining.contains(node)
            && !status.updated.contains(node)
        {
            notes.push(format!("{not_shown} its rollout is halted"));
        } else if let Some(held) = status
            .held
            .as_ref()
            .filter(|held| held.nodes.contains(node))
        {
            notes.push(format!("{not_shown} {}", held_cause(held)));
        }
        if status.restart_halt.is_some() && status.pending_restarts.contains(node) {
            notes.push(format!(
                "a push does not change {service} here, because its restart is halted"
            ));
        }
    }
    notes
}

fn held_cause(held: &HeldService) -> String {
    let leader = &held.leader;
    let state = match held.state {
        LeaderState::Unfinished => "whose rollout is unfinished",
        LeaderState::Halted => "whose rollout is halted",
        LeaderState::RolledBack => "which is rolled back",
    };
    match &held.shared_source {
        Some(path) => format!("it shares the changed source {path} with {leader}, {state}"),
        None => format!("it follows {leader}, {state}"),
    }
}

fn failure(halt: &Halt) -> String {
    format!(" at {} in push {} ({})", halt.node, halt.push, halt.cause)
}

fn suffix(label: &str, nodes: &BTreeSet<NodeName>) -> String {
    if nodes.is_empty() {
        String::new()
    } else {
        format!("; {label}: {}", short_list(nodes))
    }
}

/// `fix` names the thing to fix in a halted rollout, if it knows more than the machine.
pub(crate) fn hints(
    rollouts: &BTreeMap<ServiceName, RolloutStatus>,
    fix: impl Fn(&RolloutStatus) -> Option<String>,
) -> impl Iterator<Item = String> {
    let mut hints = Vec::new();
    for (service, status) in rollouts {
        if let Some(halt) = status.version_halt() {
            let node = &halt.node;
            let step = match fix(status) {
                Some(fix) => format!("{fix}, then"),
                None if halt.cause.starts_with("receipt: ") && status.updated.contains(node) => {
                    format!("{node} has finished its update of {service}, so")
                }
                None => match halt
                    .cause
                    .split_once(": ")
                    .and_then(|(_, cause)| unreached_balancer(cause))
                {
                    Some(balancer) => format!("restore or hold {balancer}, then"),
                    None => format!("fix {service} or the error on {node}, then"),
                },
            };
            let undo = if status.can_roll_back {
                format!("; or run `grid rollback {service}`")
            } else {
                String::new()
            };
            hints.push(format!("{step} run `grid push --resume`{undo}"));
        }
        if status.restart_halt.is_some() {
            hints.push(format!(
                "correct the change that restarts {service} and push again, or retry with `grid push --resume`"
            ));
        }
        let held = status
            .held
            .as_ref()
            .filter(|_| !status.remaining.is_empty());
        if let Some(held) = held.filter(|held| held.state == LeaderState::RolledBack) {
            hints.push(format!(
                "push a changed version of {} to release {service}",
                held.leader
            ));
        }
    }
    hints.into_iter()
}
