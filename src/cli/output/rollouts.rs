//! The lines and hints on rollouts and rollbacks that `push` and `status` share.

use std::collections::BTreeMap;

use super::phrases::short_list;
use super::ui::{Line, TextStyle};
use crate::push::RolloutStatus;
use crate::types::ServiceName;

pub(crate) fn lines(rollouts: &BTreeMap<ServiceName, RolloutStatus>) -> Vec<Line> {
    let mut lines = Vec::new();
    for (service, status) in rollouts {
        if let Some(to) = status.rolled_back_to {
            let line = Line::new().look(TextStyle::Warn, format!("{service} is rolled back"));
            lines.push(line.plain(format!(
                " to the version of push {to}, until its declared version changes"
            )));
        }
        let remaining = match status.remaining.is_empty() {
            true => String::new(),
            false => format!("; not updated: {}", short_list(&status.remaining)),
        };
        if let Some(halt) = &status.halted {
            let line = Line::new().look(TextStyle::Bad, format!("rollout of {service} halted"));
            lines.push(line.plain(format!(
                " at {} in push {} ({}){remaining}",
                halt.node, halt.push, halt.cause
            )));
        } else if !remaining.is_empty() {
            lines.push(
                Line::new()
                    .look(
                        TextStyle::Warn,
                        format!("rollout of {service} is unfinished"),
                    )
                    .plain(remaining),
            );
        }
    }
    lines
}

pub(crate) fn hints(
    rollouts: &BTreeMap<ServiceName, RolloutStatus>,
) -> impl Iterator<Item = String> {
    let halted = rollouts
        .iter()
        .filter(|(_, status)| status.halted.is_some());
    halted.map(|(service, _)| {
        format!("push a fixed version of {service}, retry with `grid push --resume`, or run `grid rollback {service}`")
    })
}
