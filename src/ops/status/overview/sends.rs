//! Finds the pushes that sent to a machine, from its token and the journal.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::state::sent::Machine;
use crate::store::{Entry, GitCommit, JournalRecord, Outcome, State, Touch};
use crate::types::NodeName;

/// The time, author and source of a push.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct PushOrigin {
    /// The start time.
    #[schemars(with = "String")]
    pub started: Timestamp,
    /// The operator as `user@host`; not authenticated.
    pub who: String,
    /// The command line.
    pub command: String,
    /// The commit that the declaration was read from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<GitCommit>,
    /// The CI job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ci: Option<String>,
}

/// The newest entry of each push.
pub(super) struct Pushes<'a>(BTreeMap<u64, &'a Entry>);

impl<'a> Pushes<'a> {
    pub fn of(journal: &'a [JournalRecord]) -> Self {
        let mut pushes = BTreeMap::new();
        for JournalRecord { entry, .. } in journal {
            pushes.extend(entry.push.map(|push| (push, entry)));
        }
        Self(pushes)
    }

    pub fn origin(&self, push: u64) -> Option<PushOrigin> {
        self.0.get(&push).map(|entry| PushOrigin {
            started: entry.started,
            who: entry.who.clone(),
            command: entry.command.clone(),
            commit: entry.commit.clone(),
            ci: entry.ci.clone(),
        })
    }

    /// Whether the push is running, or was killed.
    pub fn is_unfinished(&self, push: u64) -> bool {
        let entry = self.0.get(&push);
        entry.is_some_and(|entry| entry.outcome == Outcome::Begun)
    }

    /// The push that sent the acknowledged release.
    pub fn last_send(&self, state: &State, node: &NodeName, machine: &Machine) -> Option<u64> {
        let accepted = last_accepted(state, machine)?;
        let digest = machine.sent.as_ref()?.manifest.digest();
        let journaled = self.0.iter().rev().find_map(|(push, entry)| {
            let touched = entry.machines.get(node)?;
            // A failure has a digest if the push delivered the other services.
            let is_partial = touched.how != Touch::Verified && touched.digest.is_some();
            (touched.how == Touch::Applied || is_partial).then_some((*push, touched.digest))
        });
        match journaled {
            Some((push, applied)) if applied == Some(digest) => Some(push),
            // A send that is rolled back leaves its token too.
            _ if machine.rolled_back.is_some_and(|failed| failed != digest) => None,
            _ => Some(accepted),
        }
    }
}

/// The push of the machine's token, unless another store has numbered it.
pub(super) fn last_accepted(state: &State, machine: &Machine) -> Option<u64> {
    let is_foreign = machine.sent.as_ref().is_some_and(|sent| sent.is_foreign);
    let token = machine.token?;
    (token.store == state.id && !is_foreign).then_some(token.push)
}

/// Whether the entry is a push that sent a release to `node` or had to repair it, with any outcome.
pub(crate) fn has_sent_to(state: &State, entry: &Entry, node: &NodeName) -> bool {
    let is_journaled = entry
        .machines
        .get(node)
        .is_some_and(|touched| match touched.how {
            Touch::Applied
            | Touch::Refused
            | Touch::RolledBack
            | Touch::Uncertain
            | Touch::Fenced => true,
            Touch::Verified => touched.mended || touched.why.is_some(),
            Touch::Uncomposed => touched.digest.is_some(),
            Touch::NotReached | Touch::Forgotten | Touch::Cleared => false,
        });
    // A push that is running or was killed has journaled no machine.
    let has_token = state.fleet.get(node).is_some_and(|machine| {
        let attempted = machine.attempt.as_ref().map(|attempt| attempt.token.push);
        [attempted, last_accepted(state, machine)].contains(&entry.push)
    });
    entry.push.is_some() && (is_journaled || has_token)
}
