//! Settles unknown host keys ahead of the first send.

use std::collections::BTreeMap;
use std::time::Duration;

use super::exec::{ExecRequest, Job};
use super::worker::Worker;
use super::{Couriers, FailedStep, Failure, Target};
use crate::types::{Command, NodeName, parallel};

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(10);

impl Couriers {
    /// Logs in to the `targets` that known_hosts lacks, which may ask the operator. Returns those whose key is
    /// rejected. Any other failure is left to the machine's send, which reuses a session that has opened.
    pub(crate) fn settle_host_keys(&self, targets: Vec<Target>) -> BTreeMap<NodeName, Failure> {
        let worker = self.worker().for_single_attempt();
        let rejected = parallel::map(targets, worker.parallel(), |target| {
            Some((target.node.name.clone(), rejection(&worker, &target)?))
        });
        rejected.into_iter().flatten().collect()
    }
}

fn rejection(worker: &Worker, target: &Target) -> Option<Failure> {
    if worker.is_interrupted() || !worker.may_lack_host_key(target) {
        return None;
    }
    let request = ExecRequest {
        command: Command::new(vec!["true".to_owned()]).ok()?,
        service: None,
        timeout: SCRIPT_TIMEOUT,
    };
    let job = Job {
        target,
        request: &request,
        input: None,
        terminal: None,
        is_internal: true,
        is_durable: false,
        raw: None,
    };
    let failure = job.run(worker, &|_| ()).err()?;
    (failure.step == FailedStep::HostKey).then_some(failure)
}
