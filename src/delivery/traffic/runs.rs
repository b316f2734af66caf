//! Lists the scheduled runs that are in progress.

use std::time::Duration;

use super::{Operation, Results, TrafficControl, fields};
use crate::delivery::Target;
use crate::delivery::invocation::Invocation;

const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct ScheduledRun {
    pub service: String,
    pub process: String,
    pub id: String,
    /// Whether it began before the machine's last switch.
    pub is_old: bool,
}

pub(super) fn invocation(target: &Target) -> Invocation {
    Invocation::new(include_str!("runs.sh"), &[target.mesh.as_str()], TIMEOUT)
}

fn parse(line: &str) -> Option<ScheduledRun> {
    let words: Vec<_> = line.split(['.', ' ']).collect();
    let ["grid", _, service, process, "service", id, age] = *words else {
        return None;
    };
    Some(ScheduledRun {
        service: service.to_owned(),
        process: process.to_owned(),
        id: id.to_owned(),
        is_old: age == "old",
    })
}

impl TrafficControl {
    pub fn scheduled_runs(&self, targets: &[Target]) -> Results<Vec<ScheduledRun>> {
        let runs = |output: String| match fields(&output, "end").next() {
            Some(_) => Ok(fields(&output, "run")
                .filter_map(|line| parse(&self.printable(line)))
                .collect()),
            None => Err("the answer is incomplete".to_owned().into()),
        };
        let answers = self
            .run(targets, Operation::ScheduledRuns, str::to_owned)
            .into_iter();
        answers
            .map(|(node, answer)| (node, answer.and_then(runs)))
            .collect()
    }
}
