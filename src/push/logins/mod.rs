//! Logins: uses each account from its consumer's machine.
//!
//! [`holds`] tests a changed binding before its send, [`moves`] before a pause, and [`final_test`] at the end of a push.

mod custom;
mod explanation;
mod final_test;
mod holds;
mod moves;
pub(super) mod probe;
mod strangers;
mod subject;

use std::collections::{BTreeMap, BTreeSet};

use self::holds::Trial;
use self::subject::{Subject, is_testable};
use super::rounds::batch::Send;
use super::run::Run;
use crate::state::health::BindingId;

#[derive(Debug, Default)]
pub(super) struct LoginProgress {
    /// The last test of each changed binding before its send.
    trials: BTreeMap<BindingId, Trial>,
    /// The new and changed bindings in the sends so far, whatever their outcome.
    sent: BTreeMap<BindingId, Subject>,
    /// The bindings to custom providers that a send has given a new address.
    custom: BTreeSet<BindingId>,
    /// Whether each connection that a move needs has passed its test.
    move_connections: BTreeMap<BindingId, bool>,
}

impl Run<'_> {
    /// Stores the bindings that `sends` add or change, so that the next push tests them if this one ends early.
    pub fn expect_logins(&mut self, sends: &[Send]) {
        if !self.inputs.remote.machines.tests_health() {
            return;
        }
        let (mesh, mut due) = (self.inputs.mesh, Vec::new());
        for change in sends.iter().flat_map(subject::changes) {
            let (id, progress) = (&change.id, &mut self.progress.logins);
            if custom::is_due(self.inputs, &change) {
                progress.custom.insert(id.clone());
            } else if is_testable(mesh, &self.inputs.extensions, id) {
                let subject = Subject::of(mesh, &self.state.provisions, id, change.new);
                progress.sent.insert(id.clone(), subject);
                due.push(change.id);
            }
        }
        self.state
            .edit_health(|records| records.unproven_logins.extend(due));
    }
}
