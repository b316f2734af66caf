//! Logins: uses each account from its consumer's machine.
//!
//! [`holds`] tests a changed binding before its send, [`moves`] before a pause, and [`final_test`] at the end of a push.
//! After [`provider_changes`], that test includes [`retests`] of unchanged bindings.

mod callee_ports;
mod callees;
mod custom;
mod explanation;
mod final_test;
mod holds;
mod moves;
pub(super) mod probe;
mod provider_changes;
mod retests;
mod strangers;
mod subject;

use std::collections::{BTreeMap, BTreeSet};

use self::holds::Trial;
use self::provider_changes::ProviderUpdate;
use self::subject::{Subject, held_on, is_testable};
use super::batch::Send;
use super::cached_state::ScheduleInput;
use super::run::Run;
use crate::state::health::BindingId;
use crate::store::Contents;

#[derive(Debug, Default)]
pub(super) struct LoginProgress {
    /// The last test of each changed binding before its send.
    trials: ScheduleInput<BTreeMap<BindingId, Trial>>,
    /// The new and changed bindings in the sends so far, whatever their outcome.
    sent: BTreeMap<BindingId, Subject>,
    /// The bindings to custom providers that a send has given a new address.
    custom: BTreeSet<BindingId>,
    /// Whether each connection that a move needs has passed its test.
    move_connections: BTreeMap<BindingId, bool>,
    /// The time for which the push has waited for each callee to accept connections.
    callee_waits: BTreeMap<crate::types::ServiceName, std::time::Duration>,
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
            } else if is_testable(mesh, id) {
                let subject = Subject::of(mesh, &self.state.provisions, id, change.new);
                progress.sent.insert(id.clone(), subject);
                due.push(change.id);
            }
        }
        self.state
            .edit_health(|records| records.unproven_logins.extend(due));
        self.expect_retests(sends);
    }

    /// Stores the providers that `sends` change, and warns of the consumers that they may stop admitting.
    fn expect_retests(&mut self, sends: &[Send]) {
        let inputs = self.inputs;
        let mesh = inputs.mesh;
        let updates = sends
            .iter()
            .flat_map(|send| ProviderUpdate::all(mesh, send));
        let mut updates: Vec<_> = updates.collect();
        let wanted: BTreeSet<_> = updates
            .iter()
            .flat_map(|update| update.replaced_contents())
            .collect();
        let stored = if wanted.is_empty() {
            Contents::new()
        } else {
            // An unreadable script counts as changed, which only costs a test.
            self.state.contents(&wanted).unwrap_or_default()
        };
        updates.retain(|update| update.is_declared_change(&stored));
        if updates.is_empty() {
            return;
        }
        let world = self.state.world(mesh);
        for warning in updates
            .iter()
            .flat_map(|update| update.exclusions(&world, &stored))
        {
            inputs.note_once(warning);
        }
        let names: BTreeSet<_> = updates.iter().map(|update| &update.service.name).collect();
        let held = mesh.nodes.keys().flat_map(|node| held_on(&world, node));
        let due = held.filter(|id| names.contains(&id.provider) && is_testable(mesh, id));
        let changed: BTreeSet<_> = due.map(|id| id.provider).collect();
        drop(world);
        self.state
            .edit_health(|records| records.changed_providers.extend(changed));
    }
}
