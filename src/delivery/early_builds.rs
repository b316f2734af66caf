//! Runs early builds in the background, at most as many at a time as sends.
//!
//! No failure is reported: the machine's regular send repeats the work that is missing.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Condvar, Mutex};
use std::time::Duration;

use super::worker::Worker;
use super::{Applied, Outcome, SendRequest};
use crate::types::sync::MutexExt as _;
use crate::types::{Digest, NodeName, parallel};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A request to discard a build can overtake the build itself.
const DISCARD_ATTEMPTS: usize = 8;

#[derive(Debug, Clone, Copy)]
pub(super) enum EarlyAction {
    Build,
    /// Stops the build, and deletes its result.
    Discard,
}

impl EarlyAction {
    pub fn word(self) -> &'static str {
        match self {
            Self::Build => "build",
            Self::Discard => "discard",
        }
    }
}

#[derive(Debug, Default)]
struct Builds {
    queued: VecDeque<SendRequest>,
    running: BTreeMap<NodeName, SendRequest>,
    complete: BTreeMap<NodeName, (SendRequest, Applied)>,
    threads: usize,
}

impl Builds {
    fn is_pending(&self, node: &NodeName) -> bool {
        self.running.contains_key(node)
            || self.queued.iter().any(|request| node_of(request) == node)
    }

    /// The next build of a thread. Without one, the thread counts as ended.
    fn start_next(&mut self) -> Option<SendRequest> {
        let request = self.queued.pop_front();
        match &request {
            Some(request) => {
                _ = self
                    .running
                    .insert(node_of(request).clone(), request.clone())
            }
            None => self.threads = self.threads.saturating_sub(1),
        }
        request
    }
}

fn node_of(request: &SendRequest) -> &NodeName {
    &request.target.node.name
}

#[derive(Debug, Default)]
pub(super) struct EarlyBuilds {
    builds: Mutex<Builds>,
    ended: Condvar,
}

impl EarlyBuilds {
    /// Returns at once. A machine has one early build at a time.
    pub fn start(&self, worker: &Worker, mut requests: Vec<SendRequest>) {
        let mut builds = self.builds.locked();
        requests.retain(|request| {
            !builds.is_pending(node_of(request)) && !builds.complete.contains_key(node_of(request))
        });
        let free = worker.parallel().saturating_sub(builds.threads);
        for _ in 0..free.min(requests.len()) {
            let worker = worker.for_early_build(EarlyAction::Build);
            let spawned =
                std::thread::Builder::new().spawn(move || worker.early_builds.work(&worker));
            builds.threads += usize::from(spawned.is_ok());
        }
        if builds.threads > 0 {
            builds.queued.extend(requests);
        }
    }

    fn work(&self, worker: &Worker) {
        let next = || self.builds.locked().start_next();
        while let Some(request) = next() {
            let (outcome, node) = (
                worker.send(&request, &mut |_| {}),
                node_of(&request).clone(),
            );
            let mut builds = self.builds.locked();
            builds.running.remove(&node);
            if let Outcome::Applied(applied) = outcome {
                builds.complete.insert(node, (request, applied));
            }
            self.ended.notify_all();
        }
    }

    /// Whether the build on `node` is over, after a short wait.
    fn has_ended(&self, node: &NodeName) -> bool {
        let waited = self
            .ended
            .wait_timeout_while(self.builds.locked(), POLL_INTERVAL, |builds| {
                builds.is_pending(node)
            });
        !waited.is_ok_and(|(_, result)| result.timed_out())
    }

    /// Waits for the builds of these releases, each of which has the deadline of a send. Other builds on their
    /// machines are discarded.
    pub fn finish(&self, worker: &Worker, releases: &BTreeMap<NodeName, Digest>) {
        self.discard(worker, |request| {
            releases
                .get(node_of(request))
                .is_some_and(|digest| *digest != request.bundle.digest)
        });
        for node in releases.keys() {
            while !self.has_ended(node) && !worker.is_interrupted() {}
        }
    }

    pub fn discard(&self, worker: &Worker, is_obsolete: impl Fn(&SendRequest) -> bool) {
        let mut builds = self.builds.locked();
        builds.queued.retain(|request| !is_obsolete(request));
        let complete = builds.complete.values().map(|(request, _)| request);
        let started = builds.running.values().chain(complete);
        let obsolete: Vec<_> = started
            .filter(|request| is_obsolete(request))
            .cloned()
            .collect();
        drop(builds);
        let worker = worker.for_early_build(EarlyAction::Discard);
        parallel::map(obsolete, worker.parallel(), |request| {
            self.discard_one(&worker, &request)
        });
    }

    fn discard_one(&self, worker: &Worker, request: &SendRequest) {
        for _ in 0..DISCARD_ATTEMPTS {
            self.take_result(request);
            if !matches!(worker.send(request, &mut |_| {}), Outcome::Applied(_)) {
                return;
            }
            if self.has_ended(node_of(request)) && self.take_result(request).is_none() {
                return;
            }
        }
    }

    /// The report of the complete early build of this release.
    pub fn take_result(&self, request: &SendRequest) -> Option<Applied> {
        let (built, applied) = self.builds.locked().complete.remove(node_of(request))?;
        (built.bundle.digest == request.bundle.digest).then_some(applied)
    }
}
