//! Updates the recorded machine states from the outcome of a send.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::contact::left_by;
use super::event::Event;
use super::report::Problem;
use super::run::Run;
use crate::compose::bundle::Bundle;
use crate::compose::goes_on::{closes, may_be_shared};
use crate::compose::location::Location;
use crate::compose::manifest::Manifest;
use crate::compose::sent::{Machine, Sent};
use crate::delivery::{Outcome, Parcel};
use crate::words::{NodeName, ServiceName, Token};

impl Run<'_> {
    /// Records the outcome of a send. A crash before the next commit only leaves the machine uncertain.
    pub(super) fn record(&mut self, node: &NodeName, parcel: &Parcel, outcome: Outcome) {
        if matches!(outcome, Outcome::Applied(_) | Outcome::RolledBack { .. }) {
            let bundle = &parcel.bundle;
            self.reload_elsewhere(node, &bundle.manifest, &bundle.goes_on);
        }
        let to_be_told = self.to_be_told(node, &parcel.bundle);
        self.unrecorded.insert(node.clone());
        let said_gone = self.said_gone.remove(node).unwrap_or_default();
        let machine = self.state.edit().fleet.entry(node.clone()).or_default();
        let problem = match outcome {
            Outcome::Applied(mut applied) => {
                applied.notes.extend(to_be_told);
                let replaced = machine.token.filter(|_| parcel.take_over);
                let left = left_by(parcel, machine);
                let mut unwell = std::mem::take(&mut machine.unwell);
                acknowledge(machine, parcel);
                unwell.leave(left.unverified.is_empty(), |service| {
                    left.unverified.contains(service) || left.untouched.contains(service)
                });
                machine.unwell = unwell;
                self.sent.insert(node.clone());
                self.leave_unverified(node, left.unverified);
                self.is_no_more_left_behind(node, replaced);
                (self.hear)(Event::Sent {
                    node: node.clone(),
                    round: self.round,
                    applied,
                });
                None
            }
            Outcome::KeptBack => {
                not_received(machine, said_gone);
                self.keep_back(node);
                None
            }
            Outcome::NotReached(failure) => {
                not_received(machine, said_gone);
                Some(Problem::NotReached(failure))
            }
            Outcome::Refused(failure) => {
                not_received(machine, said_gone);
                Some(Problem::Refused(failure))
            }
            Outcome::RolledBack { failure, lists } => {
                roll_back(machine, parcel, &lists);
                Some(Problem::RolledBack { failure, lists })
            }
            Outcome::Uncertain(failure) => Some(Problem::Uncertain(failure)),
            Outcome::Fenced { held: None, .. } if self.emptied.insert(node.clone()) => {
                // No token means that the machine was wiped, not taken by another store. Resend everything.
                *machine = emptied(machine, parcel);
                (self.hear)(Event::Emptied { node: node.clone() });
                None
            }
            // Keep the attempt, so that status shows the machine as uncertain and the next push queries it.
            Outcome::Fenced { held, log } => {
                refused(machine);
                Some(self.fenced(node, held, log))
            }
        };
        if let Some(problem) = problem {
            self.fail(node, problem);
        }
    }

    /// Forces other machines to reload the grant lists of providers whose accounts `node` may have closed by applying
    /// `wanted`.
    pub(super) fn reload_elsewhere(
        &mut self,
        node: &NodeName,
        wanted: &Manifest,
        go_on: &BTreeSet<ServiceName>,
    ) {
        let known = self.state.fleet.get(node);
        let closed = known.map(|machine| closes(machine, wanted, go_on));
        let closed = closed.into_iter().flatten();
        let shared = closed.filter(|(_, held)| may_be_shared(held));
        let shared: BTreeSet<ServiceName> = shared.map(|(name, _)| name.clone()).collect();
        for provider in shared {
            let fleet = self.state.fleet.iter();
            let holders = fleet.filter(|(other, machine)| {
                *other != node && machine.possible().any(|(name, _)| *name == provider)
            });
            let holders: Vec<NodeName> = holders.map(|(other, _)| other.clone()).collect();
            for other in holders {
                self.machine(&other).reload(&provider);
            }
        }
    }

    /// Notes about external consumers of a provider that moves off `node`. The operator must give them the new host.
    fn to_be_told(&self, node: &NodeName, bundle: &Bundle) -> Vec<String> {
        let known = self.state.fleet.get(node);
        let closed = known.map(|machine| closes(machine, &bundle.manifest, &bundle.goes_on));
        let moved: BTreeSet<&ServiceName> = closed
            .into_iter()
            .flatten()
            .map(|(name, _)| name)
            .filter(|name| self.mesh.endpoint(name).is_some())
            .collect();
        let accounts = moved.into_iter().flat_map(|provider| {
            let all = self.state.provisions.of(provider);
            all.map(move |(consumer, provision)| (provider, consumer, provision))
        });
        let outside = accounts.filter(|(_, consumer, provision)| {
            !provision.is_revoked() && !self.mesh.services.contains_key(*consumer)
        });
        let told = outside.map(|(provider, consumer, _)| {
            format!(
                "{consumer} is outside of this mesh, and may look for {provider} here: `grid provisions {provider}/{consumer} --show-secrets` has its host now"
            )
        });
        told.collect()
    }

    /// After a takeover of `node`, drops other machines' previous locations whose release it `replaced`.
    fn is_no_more_left_behind(&mut self, node: &NodeName, replaced: Option<Token>) {
        let Some(replaced) = replaced else { return };
        let lay_there =
            |machine: &Machine| machine.former.iter().any(|former| former.took(&replaced));
        let fleet = self.state.fleet.iter();
        let others = fleet.filter(|(other, machine)| *other != node && lay_there(machine));
        let others: Vec<NodeName> = others.map(|(other, _)| other.clone()).collect();
        for other in others {
            self.machine(&other)
                .former
                .retain(|former| !former.took(&replaced));
        }
    }
}

/// Records that the fence rejected the attempt.
pub(super) fn refused(machine: &mut Machine) {
    if let Some(attempt) = &mut machine.attempt {
        attempt.is_refused = true;
    }
}

/// Undoes `Machine::begin` for a send that did not arrive.
fn not_received(machine: &mut Machine, said_gone: BTreeSet<ServiceName>) {
    machine.attempt = None;
    machine.forgotten.extend(said_gone);
}

fn acknowledge(machine: &mut Machine, parcel: &Parcel) {
    *machine = Machine {
        token: Some(parcel.token),
        sent: Some(Sent {
            manifest: Arc::clone(&parcel.bundle.manifest),
            lists: BTreeMap::new(),
            at: Location::of(&parcel.target.node),
            is_foreign: false,
            is_hearsay: false,
        }),
        ..made_anew(machine)
    };
}

/// An empty state that keeps the machine's previous locations and counters.
fn made_anew(machine: &Machine) -> Machine {
    Machine {
        former: machine.former.clone(),
        again: machine.again.clone(),
        reloads: machine.reloads.clone(),
        ..Machine::unknown()
    }
}

/// The state of a machine found without a token. Its files may still be present, so every service is forced to reapply.
pub(super) fn emptied(machine: &Machine, parcel: &Parcel) -> Machine {
    let mut emptied = made_anew(machine);
    emptied.put_again(parcel.bundle.manifest.services.keys());
    emptied
}

/// Records a rollback. The grant `lists` that stayed loaded count as acknowledged. After a takeover the restored
/// release may be another store's, so the machine stays uncertain.
fn roll_back(machine: &mut Machine, parcel: &Parcel, lists: &BTreeSet<ServiceName>) {
    machine.token = Some(parcel.token);
    machine.note_put_back(&parcel.target.node);
    if !parcel.take_over {
        machine.attempt = None;
    }
    machine.rolled_back = Some(parcel.bundle.digest);
    if let Some(sent) = &mut machine.sent {
        for provider in lists {
            let newer = parcel.bundle.manifest.services.get(provider);
            if let Some(grants) = newer.and_then(|service| service.grants.clone()) {
                sent.lists.insert(provider.clone(), grants);
            }
        }
    }
}
