//! Journals each machine's outcome at the end of a push, and collects the unused contents.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;

use crate::delivery::Failure;
use crate::delivery::released_scripts::{Admission, LogEntry};
use crate::mesh::is_generated_service;
use crate::mesh::tunnel::TUNNEL_SERVICE;
use crate::ops::git;
use crate::push::{Event, FenceOwner, Problem, Report, retained_contents};
use crate::store::{Change, Entry, Fence, JournalRecord, Store, StoreError, Touch, Touched};
use crate::types::NodeName;

const HELD_BACK_HINT: &str = "correct the server or the declaration";

/// Collects each machine's outcome for the journal.
#[derive(Debug, Default)]
pub(crate) struct PushLog {
    push: Option<u64>,
    machines: BTreeMap<NodeName, Touched>,
    /// The machines that took a send beside the failure of a service, which stays their outcome.
    partly_sent: BTreeSet<NodeName>,
}

impl PushLog {
    /// Records an event. `describe` gives a problem's message and underlying failure.
    pub fn record(&mut self, event: &Event, describe: fn(&Problem) -> (String, Option<&Failure>)) {
        match event {
            Event::Began { push, .. } => self.push = Some(*push),
            Event::Sent { node, .. }
                if self
                    .machines
                    .get(node)
                    .is_some_and(|machine| machine.why.is_some()) =>
            {
                self.partly_sent.insert(node.clone());
            }
            Event::Sent { node, .. } => self.touch(node, Touched::new(Touch::Applied)),
            Event::Contacted { node, applied } => {
                let how = self.contacted(node);
                let touched = Touched {
                    mended: how == Touch::Verified && applied.has_mended(),
                    ..Touched::new(how)
                };
                self.touch(node, touched);
            }
            Event::Failed { node, problem, .. } => {
                let how = match problem {
                    Problem::Unsettled(_) | Problem::NotReached(_) => Touch::NotReached,
                    Problem::Uncomposable(_) => Touch::Uncomposed,
                    Problem::Refused(_) => Touch::Refused,
                    Problem::Unwell(_) => self.contacted(node),
                    Problem::RolledBack { .. } => Touch::RolledBack,
                    Problem::Uncertain(_) => Touch::Uncertain,
                    Problem::Fenced { .. } => Touch::Fenced,
                };
                let (message, failure) = describe(problem);
                let service = match problem {
                    Problem::Uncomposable(error) => error.service(),
                    _ => failure.and_then(|failure| failure.service.as_ref()),
                };
                if self.contacted(node) == Touch::Applied
                    && service.is_some_and(|name| !is_generated_service(name))
                {
                    self.partly_sent.insert(node.clone());
                }
                let mut touched = Touched {
                    why: Some(message),
                    fence: fence(problem),
                    ..Touched::new(how)
                };
                if let Some(failure) = failure {
                    touched = touched.printed(&failure.output);
                    touched.hint = match problem {
                        _ if failure.is_of_new_binding() => {
                            failure.hint.clone().or(Some(HELD_BACK_HINT.to_owned()))
                        }
                        // Of the failed tests, only that of a tunnel blocks the next send.
                        Problem::Unwell(_) if !is_of_tunnel(failure) => None,
                        _ => failure.hint.clone(),
                    };
                }
                self.touch(node, touched);
            }
            _ => {}
        }
    }

    /// The outcome after a verification. An earlier send in the same push takes precedence.
    fn contacted(&self, node: &NodeName) -> Touch {
        match self.machines.get(node).map(|touched| touched.how) {
            Some(Touch::Applied) => Touch::Applied,
            _ => Touch::Verified,
        }
    }

    fn touch(&mut self, node: &NodeName, touched: Touched) {
        self.machines.insert(node.clone(), touched);
    }

    /// Journals the end of the push, successful or not, and deletes unreferenced contents.
    pub fn commit(self, store: &mut dyn Store, mut entry: Entry) -> Result<(), StoreError> {
        let state = store.load()?;
        entry.push = self.push;
        entry.machines = self.machines;
        for (node, touched) in &mut entry.machines {
            if matches!(touched.how, Touch::Applied | Touch::Verified)
                || self.partly_sent.contains(node)
            {
                let machine = state.fleet.get(node);
                let sent = machine.and_then(|machine| machine.sent.as_ref());
                touched.digest = sent.map(|sent| sent.manifest.digest());
            }
        }
        // Collection reads every content, and a push that touched no machine leaves no garbage.
        let collect = !entry.machines.is_empty();
        let push = self.push.unwrap_or(state.push);
        let mut changes = vec![Change::Push(push), Change::Journal(entry)];
        if collect {
            changes.push(Change::KeepContents(retained_contents(store, &state)?));
        }
        store.commit(&changes)
    }
}

fn is_of_tunnel(failure: &Failure) -> bool {
    let service = failure.service.as_ref();
    service.is_some_and(|name| name.as_str() == TUNNEL_SERVICE)
}

fn fence(problem: &Problem) -> Option<Fence> {
    match problem {
        Problem::Fenced { held, log, .. } => Some(Fence {
            held: *held,
            log: last_accepted(log).cloned(),
        }),
        _ => None,
    }
}

/// The line of a machine's log for the last send it accepted, or the last line if it accepted none.
fn last_accepted(log: &[String]) -> Option<&String> {
    let is_accepted = |line: &&String| LogEntry::parse(line).admission == Admission::Accepted;
    log.iter().rfind(is_accepted).or(log.last())
}

/// The machines in `report` whose release another store sent from a commit that the repository at `directory` lacks.
pub(crate) fn other_projects(directory: &Utf8Path, report: &Report) -> BTreeSet<NodeName> {
    let is_foreign = |problem: &Problem| match problem {
        Problem::Fenced {
            whose: FenceOwner::OtherStore,
            log,
            ..
        } => last_accepted(log)
            .and_then(|line| LogEntry::parse(line).commit)
            .is_some_and(|commit| git::lacks_commit(directory, commit)),
        _ => false,
    };
    let fenced = report
        .failed
        .iter()
        .filter(|(_, problem)| is_foreign(problem));
    fenced.map(|(node, _)| node.clone()).collect()
}

/// The fenced machines in `report` that were forgotten within the last `max_entries` journal entries.
pub(crate) fn forgotten(
    store: &mut dyn Store,
    max_entries: usize,
    report: &Report,
) -> Result<BTreeSet<NodeName>, StoreError> {
    let is_fenced =
        |node: &NodeName| matches!(report.failed.get(node), Some(Problem::Fenced { .. }));
    if !report.failed.keys().any(is_fenced) {
        return Ok(BTreeSet::new());
    }
    Ok(forgotten_in(&store.journal(max_entries)?, &is_fenced))
}

/// The selected machines that `records` show as forgotten.
pub(in crate::ops) fn forgotten_in(
    records: &[JournalRecord],
    is_selected: &dyn Fn(&NodeName) -> bool,
) -> BTreeSet<NodeName> {
    let touched = records.iter().flat_map(|record| &record.entry.machines);
    touched
        .filter(|(node, touched)| touched.is_forgotten_whole() && is_selected(node))
        .map(|(node, _)| node.clone())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::last_accepted;

    #[test]
    fn last_accepted_skips_refused_sends() {
        let log =
            |lines: &[&str]| -> Vec<String> { lines.iter().map(|&line| line.to_owned()).collect() };
        let both = log(&[
            "day maria@a push 1: 12ab applied",
            "day maria@a push 2: 34cd rolled-back (check web it exited with 1)",
            "day fred@b push 1: 56ef fenced",
            "day fred@b push 2: 56ef refused (lock - it is held)",
        ]);
        assert_eq!(last_accepted(&both), both.get(1));
        let only = log(&["day fred@b push 1: 56ef fenced"]);
        assert_eq!(last_accepted(&only), only.first());
        assert_eq!(last_accepted(&[]), None);
    }
}
