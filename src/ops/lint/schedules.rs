//! Warns about schedules that systemd rejects. None is an error here, since a machine may have another systemd.

use std::process::Command;
use std::time::Duration;

use crate::mesh::{Loaded, calendar};
use crate::types::child::{self, ChildError};

const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_OUTPUT_BYTES: u64 = 1 << 20;

pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let mut schedules = Vec::new();
    for (service, declared) in &loaded.mesh.services {
        for (name, process) in &declared.application.run {
            schedules.extend(
                process
                    .schedule
                    .iter()
                    .map(|schedule| (service, name, schedule.calendar.as_str())),
            );
        }
    }
    // One call clears a valid declaration. A program that rejects "daily" is broken.
    let all: Vec<_> = schedules.iter().map(|(_, _, event)| *event).collect();
    let asks_systemd = !all.is_empty() && systemd_rejects(&all) && !systemd_rejects(&["daily"]);
    let warnings = schedules.into_iter().filter_map(|(service, name, event)| {
        let hint = match calendar::translate(event) {
            Some(translated) => format!("write \"{translated}\""),
            None if asks_systemd && systemd_rejects(&[event]) => calendar::HINT.to_owned(),
            None => return None,
        };
        Some(format!(
            "systemd rejects the schedule \"{event}\" of `run.{name}` of {service}: {hint}"
        ))
    });
    warnings.collect()
}

/// False on a computer without systemd.
fn systemd_rejects(events: &[&str]) -> bool {
    let mut command = Command::new("systemd-analyze");
    command.args(["calendar", "--"]).args(events);
    let result = child::output(&mut command, TIMEOUT, MAX_OUTPUT_BYTES, drop);
    matches!(result, Err(ChildError::Failed(_)))
}
