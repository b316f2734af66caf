//! Updates the recorded machine states from the outcome of a send.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::compose::rules::provider_departure::{closes, may_be_shared};
use crate::delivery::{Applied, Outcome, SendRequest, SkippedServices, skipped_services};
use crate::kinds::Provider;
use crate::mesh::Mesh;
use crate::push::failures::Problem;
use crate::push::report::event::Event;
use crate::push::restarts::restarted_services;
use crate::push::rollout::migrations::record_migration;
use crate::push::run::Run;
use crate::state::bundle::Bundle;
use crate::state::location::Location;
use crate::state::manifest::Manifest;
use crate::state::sent::{Machine, Sent};
use crate::store::State;
use crate::types::{NodeName, ServiceName, Token};

impl Run<'_> {
    /// Records the outcome of a send. A crash before the next commit only leaves the machine uncertain.
    ///
    /// The order is fixed by the machine's record: first the concerns that compare it with the request, then the update
    /// of the record, and last the consequences of a failure, which start from the release that the machine has now.
    pub fn record_outcome(&mut self, node: &NodeName, request: &SendRequest, mut outcome: Outcome) {
        if let Outcome::Refused(failure)
        | Outcome::RolledBack { failure, .. }
        | Outcome::Uncertain(failure) = &mut outcome
            && let Some(service) = failure
                .service
                .as_ref()
                .and_then(|name| self.inputs.mesh.services.get(name))
            && service.apply.is_none()
        {
            failure.omit_advice_on_apply();
        }

        // The record still describes the machine before the send.
        self.progress
            .isolation
            .record_attempt(request, matches!(outcome, Outcome::Applied(_)));
        if matches!(outcome, Outcome::Applied(_) | Outcome::RolledBack { .. }) {
            let bundle = &request.bundle;
            self.reload_elsewhere(node, &bundle.manifest, &bundle.goes_on);
        }
        self.record_restarts(node, request, &outcome);
        if let Outcome::Applied(applied) = &outcome {
            self.record_applied(request, applied);
            for name in request.bundle.manifest.migrations().keys() {
                record_migration(self.inputs, &mut self.state, name, node);
            }
        }
        let external_consumer_notes =
            external_consumer_notes(self.inputs.mesh, &self.state, node, &request.bundle);

        // Update the record.
        let redelivered = self.redelivered.remove(node).unwrap_or_default();
        if let Outcome::Fenced { held: None, .. } = outcome
            && let Some(problem) = self.refuse_resend(node)
        {
            not_received(self.state.machine(node), redelivered);
            return self.fail(node, problem);
        }
        let machine = self.state.machine(node);
        let problem = match outcome {
            Outcome::Applied(mut applied) => {
                applied.notes.extend(external_consumer_notes);
                let replaced = machine.token.filter(|_| request.take_over);
                let left = untouched_by(request, machine);
                let mut failed_checks = std::mem::take(&mut machine.unwell);
                acknowledge(machine, request);
                failed_checks.leave(left.unverified.is_empty(), |service| {
                    left.unverified.contains(service)
                        || left.untouched.contains(service)
                        || request.bundle.manifest.frozen.contains(service)
                });
                machine.unwell = failed_checks;
                self.progress.sent.insert(node.clone());
                self.progress.isolation.record_send(&mut self.state, node);
                self.leave_unverified(node, left.unverified);
                self.drop_replaced_locations(node, replaced);
                (self.emit)(Event::Sent {
                    node: node.clone(),
                    round: self.progress.round.number(),
                    applied,
                });
                None
            }
            Outcome::KeptBack => {
                not_received(machine, redelivered);
                self.record_skipped(node);
                None
            }
            Outcome::NotReached(failure) => {
                not_received(machine, redelivered);
                Some(Problem::NotReached(failure))
            }
            Outcome::Refused(failure) => {
                not_received(machine, redelivered);
                Some(Problem::Refused(failure))
            }
            Outcome::RolledBack { failure, lists } => {
                roll_back(machine, request, &lists);
                Some(Problem::RolledBack { failure, lists })
            }
            Outcome::Uncertain(failure) => Some(Problem::Uncertain(failure)),
            Outcome::Fenced { held: None, .. } if self.progress.emptied.insert(node.clone()) => {
                // No token means that the machine was wiped, not taken by another store. Resend everything.
                *machine = emptied(machine, request);
                (self.emit)(Event::Emptied { node: node.clone() });
                None
            }
            // Keep the attempt, so that status shows the machine as uncertain and the next push queries it.
            Outcome::Fenced { held, log } => {
                mark_refused(machine);
                Some(self.fenced(node, held, log))
            }
        };

        if let Some(problem) = problem {
            self.rollouts().halt(&request.bundle.manifest, &problem);
            self.record_down_services(node);
            self.fail_send(node, problem);
        }
    }

    /// Notes the restarts that count for the waves of a rollout.
    fn record_restarts(&mut self, node: &NodeName, request: &SendRequest, outcome: &Outcome) {
        if let Some(base) = &request.base
            && base
                .services
                .keys()
                .any(|name| self.inputs.composer.has_rollout(name))
            && !matches!(
                outcome,
                Outcome::KeptBack | Outcome::Fenced { held: None, .. }
            )
        {
            for name in restarted_services(base, &request.bundle.manifest) {
                let has_failed = match outcome {
                    Outcome::Applied(_) => false,
                    // A further send repeats the restart without the other service.
                    Outcome::Refused(failure) | Outcome::RolledBack { failure, .. } => {
                        failure.service.as_ref().is_none_or(|failed| {
                            *failed == name || !self.planner().can_isolate(node, failed)
                        })
                    }
                    _ => true,
                };
                self.progress
                    .rollout
                    .record_restart(&mut self.state, name, node, has_failed);
            }
        }
    }

    /// Notes the services that a send or a repair has applied, which a health test must cover.
    pub fn record_applied(&mut self, request: &SendRequest, applied: &Applied) {
        let (node, new) = (&request.target.node.name, &request.bundle.manifest);
        self.record_access(request, applied);
        let mut names: BTreeSet<_> = applied.applied.iter().cloned().collect();
        // A dry run reports none.
        names.extend(
            request
                .base
                .iter()
                .flat_map(|old| restarted_services(old, new)),
        );
        for name in names {
            let deployment = self.state.deployments.services.get(&name);
            let is_in_wave = self
                .state
                .schedule()
                .restarts
                .get(&name)
                .is_some_and(|wave| wave.nodes.contains(node));
            let is_waved =
                is_in_wave && deployment.is_some_and(|deployment| !deployment.is_reverted);
            self.progress.rollout.record_applied(&name, node, is_waved);
            self.progress.health.record_check(node, &name);
            self.progress.isolation.record_start(node, &name);
            self.progress.changed.insert(name);
        }
    }

    /// Forces other machines to reload the grant lists of providers whose accounts `node` may have closed by applying
    /// `wanted`.
    pub fn reload_elsewhere(
        &mut self,
        node: &NodeName,
        wanted: &Manifest,
        continuing: &BTreeSet<ServiceName>,
    ) {
        let known = self.state.fleet.get(node);
        let closed = known.map(|machine| closes(machine, wanted, continuing));
        let closed = closed.into_iter().flatten();
        let shared = closed.filter(|(_, held)| {
            may_be_shared(held)
                || held
                    .provides
                    .as_ref()
                    .is_some_and(Provider::may_replicate_accounts)
        });
        let shared: BTreeSet<ServiceName> = shared.map(|(name, _)| name.clone()).collect();
        for provider in shared {
            let fleet = self.state.fleet.iter();
            let holders = fleet.filter(|(other, machine)| {
                *other != node && machine.possible().any(|(name, _)| *name == provider)
            });
            let holders: Vec<NodeName> = holders.map(|(other, _)| other.clone()).collect();
            for other in holders {
                self.state.machine(&other).reload(&provider);
            }
        }
    }

    /// After a takeover of `node`, drops other machines' previous locations whose release it `replaced`.
    fn drop_replaced_locations(&mut self, node: &NodeName, replaced: Option<Token>) {
        let Some(replaced) = replaced else { return };
        let has_replaced_release =
            |machine: &Machine| machine.former.iter().any(|former| former.took(&replaced));
        let fleet = self.state.fleet.iter();
        let others =
            fleet.filter(|(other, machine)| *other != node && has_replaced_release(machine));
        let others: Vec<NodeName> = others.map(|(other, _)| other.clone()).collect();
        for other in others {
            self.state
                .machine(&other)
                .former
                .retain(|former| !former.took(&replaced));
        }
    }
}

/// Records that the fence rejected the attempt.
pub(in crate::push) fn mark_refused(machine: &mut Machine) {
    if let Some(attempt) = &mut machine.attempt {
        attempt.is_refused = true;
    }
}

/// Undoes `Machine::begin` for a send that did not arrive.
fn not_received(machine: &mut Machine, redelivered: BTreeSet<ServiceName>) {
    machine.attempt = None;
    machine.forgotten.extend(redelivered);
}

fn acknowledge(machine: &mut Machine, request: &SendRequest) {
    *machine = Machine {
        token: Some(request.token),
        sent: Some(Sent::acknowledged(
            Arc::clone(&request.bundle.manifest),
            Location::of(&request.target.node),
        )),
        notes: std::mem::take(&mut machine.notes),
        ..reset(machine)
    };
    machine.prune_notes();
}

/// An empty state that keeps the machine's previous locations and counters.
fn reset(machine: &Machine) -> Machine {
    Machine {
        former: machine.former.clone(),
        again: machine.again.clone(),
        reloads: machine.reloads.clone(),
        ..Machine::unknown()
    }
}

/// The state of a machine found without a token. Its files may still be present, so every service is forced to reapply.
pub(in crate::push) fn emptied(machine: &Machine, request: &SendRequest) -> Machine {
    let mut emptied = reset(machine);
    emptied.force_reapply(request.bundle.manifest.services.keys());
    emptied
}

/// Records a rollback. The grant `lists` that stayed loaded count as acknowledged. After a takeover the restored
/// release may be another store's, so the machine stays uncertain.
fn roll_back(machine: &mut Machine, request: &SendRequest, lists: &BTreeSet<ServiceName>) {
    machine.token = Some(request.token);
    machine.note_put_back(&request.target.node);
    if !request.take_over {
        machine.attempt = None;
    }
    machine.rolled_back = Some(request.bundle.digest);
    if let Some(sent) = &mut machine.sent {
        for provider in lists {
            let newer = request.bundle.manifest.services.get(provider);
            if let Some(grants) = newer.and_then(|service| service.grants.clone()) {
                sent.lists.insert(provider.clone(), grants);
            }
        }
    }
}

/// The services that sending `request` leaves untouched, given the previous state `machine`.
fn untouched_by(request: &SendRequest, machine: &Machine) -> SkippedServices {
    let manifest = &request.bundle.manifest;
    if request.take_over {
        // Another store may already have delivered any of them, so assume that nothing was applied.
        return skipped_services(Some(manifest), |_| false, manifest);
    }
    let base = request.base.as_deref().map(|release| &**release);
    let stayed = machine.sent.as_ref().map(|sent| &sent.lists);
    let is_loaded =
        |provider: &ServiceName| stayed.is_some_and(|lists| lists.contains_key(provider));
    skipped_services(base, is_loaded, manifest)
}

/// Notes about external consumers of a provider that moves off `node`. The operator must give them the new host.
fn external_consumer_notes(
    mesh: &Mesh,
    state: &State,
    node: &NodeName,
    bundle: &Bundle,
) -> Vec<String> {
    let known = state.fleet.get(node);
    let closed = known.map(|machine| closes(machine, &bundle.manifest, &bundle.goes_on));
    let moved: BTreeSet<&ServiceName> = closed
        .into_iter()
        .flatten()
        .map(|(name, _)| name)
        .filter(|name| mesh.endpoint(name).is_some())
        .collect();
    let accounts = moved.into_iter().flat_map(|provider| {
        let all = state.provisions.of(provider);
        all.map(move |(consumer, provision)| (provider, consumer, provision))
    });
    let outside = accounts.filter(|(_, consumer, provision)| {
        provision.by_hand && !provision.is_revoked() && !mesh.services.contains_key(*consumer)
    });
    let notes = outside.map(|(provider, consumer, _)| {
            format!(
                "{consumer} is outside this mesh and may still connect to {provider} here: `grid provisions {provider}/{consumer} --show-secrets` shows the new host"
            )
        });
    notes.collect()
}
