//! Settles unknown host keys ahead of the first send.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::exec::{ExecRequest, Job};
use super::worker::{Worker, uses_ssh};
use super::{Couriers, Failure, StepKind, Target};
use crate::types::{Command, NodeName, parallel};

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(10);
/// Limits the time for which a silent machine delays the first send.
const SCAN_TIMEOUT: Duration = Duration::from_secs(10);

impl Couriers {
    pub(crate) fn has_host_key_prompt(&self) -> bool {
        self.worker().host_key_prompt.is_some()
    }

    /// The SSH machines among `targets` that known_hosts lacks. Opens no connection.
    pub(crate) fn unlisted_hosts(&self, targets: &[Target]) -> BTreeSet<NodeName> {
        let mut targets: Vec<_> = targets.iter().filter(|target| uses_ssh(target)).collect();
        self.worker().ssh.retain_unknown(&mut targets);
        targets
            .iter()
            .map(|target| target.node.name.clone())
            .collect()
    }

    /// Asks about `targets` from [`Self::unlisted_hosts`]. A declined machine fails only at its send: an earlier
    /// failure would count towards `--max-failures` before any other machine has had its turn.
    pub(crate) fn ask_about_host_keys(&self, targets: Vec<Target>) {
        let worker = self.worker();
        parallel::map(targets, worker.parallel(), |target| {
            worker.ask_about_host_key(&target, SCAN_TIMEOUT);
        });
    }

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
    (failure.step.kind == StepKind::HostKey).then_some(failure)
}
