//! Tests the unchanged bindings to a changed provider: enough of them to cover each machine and each account once.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use super::subject::{Outcomes, Subject, held_on, is_testable};
use crate::compose::World;
use crate::login::LoginErrorKind;
use crate::push::health::scope::Scope;
use crate::push::planner::Planner;
use crate::state::health::{BindingId, HealthRecords};
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

#[derive(Default)]
pub(super) struct Retests {
    /// The changed providers that this push answers for.
    providers: BTreeSet<ServiceName>,
    /// The tests that an earlier push has skipped, and that this push makes.
    resumed: BTreeSet<(ServiceName, NodeName)>,
    pub selected: Vec<Subject>,
    /// The bindings whose machine and account other logins cover.
    covered: Vec<Subject>,
    /// The reason for each machine that cannot test a provider.
    skipped: BTreeMap<(ServiceName, NodeName), &'static str>,
}

impl Planner<'_> {
    /// The push tests the bindings in `tested` anyway.
    pub(super) fn retests(&self, world: &World<'_>, tested: &BTreeSet<&BindingId>) -> Retests {
        let mut retests = Retests {
            providers: self.changed_providers_in_scope(),
            resumed: self.skipped_retests_in_scope(world),
            ..Retests::default()
        };
        if retests.is_empty() {
            return retests;
        }
        for id in self.mesh.nodes.keys().flat_map(|node| held_on(world, node)) {
            if !retests.includes(&id) || tested.contains(&id) || !is_testable(self.mesh, &id) {
                continue;
            }
            match self.obstacle_to_login(world, &id.node) {
                Some(reason) => _ = retests.skipped.insert((id.provider, id.node), reason),
                None => retests.covered.extend(Subject::held(world, &id)),
            }
        }
        retests.select(tested);
        retests
    }

    fn changed_providers_in_scope(&self) -> BTreeSet<ServiceName> {
        let scope = LazyCell::new(|| Scope::new(self.inputs, self.state, self.progress));
        let changed = self.state.deployments.health.changed_providers.iter();
        let due = changed.filter(|name| {
            let is_due_on = |node: &NodeName| {
                !self.progress.is_lost(node)
                    && (self.is_retry() || self.has_failed(node) || scope.covers(node, Some(*name)))
            };
            let provider = self.mesh.services.get(*name);
            provider.is_none_or(|provider| {
                provider.nodes.is_empty() || provider.nodes.iter().any(is_due_on)
            })
        });
        due.cloned().collect()
    }

    fn skipped_retests_in_scope(&self, world: &World<'_>) -> BTreeSet<(ServiceName, NodeName)> {
        let scope = LazyCell::new(|| Scope::new(self.inputs, self.state, self.progress));
        let skipped = self.state.deployments.health.skipped_retests.iter();
        let due = skipped.filter(|(_, node)| {
            self.obstacle_to_login(world, node).is_none()
                && (self.is_retry() || scope.covers(node, None))
        });
        due.cloned().collect()
    }

    fn obstacle_to_login(&self, world: &World<'_>, node: &NodeName) -> Option<&'static str> {
        if self.is_on_hold(node) {
            Some("on hold")
        } else if world.is_uncertain(node) {
            Some("uncertain")
        } else {
            self.progress.is_lost(node).then_some("unreachable")
        }
    }
}

impl Retests {
    pub fn is_empty(&self) -> bool {
        self.providers.is_empty() && self.resumed.is_empty()
    }

    /// Whether the provider has changed since the machine of `id` tested it.
    pub fn includes(&self, id: &BindingId) -> bool {
        self.providers.contains(&id.provider) || self.resumed.contains(&machine(id))
    }

    /// Ends the tests that were made, and leaves the others to a later push.
    pub fn record(&self, records: &mut HealthRecords, outcomes: &Outcomes) {
        // Without an endpoint, the binding itself rules out a test.
        let untested = outcomes.iter().filter(|(id, outcome)| {
            self.includes(id)
                && outcome.endpoint.is_some()
                && outcome.has_failed_with(LoginErrorKind::Untested)
        });
        records
            .changed_providers
            .retain(|provider| !self.providers.contains(provider));
        let skipped = &mut records.skipped_retests;
        skipped
            .retain(|retest| !self.providers.contains(&retest.0) && !self.resumed.contains(retest));
        skipped.extend(self.skipped.keys().cloned());
        skipped.extend(untested.map(|(id, _)| machine(id)));
    }

    fn select(&mut self, tested: &BTreeSet<&BindingId>) {
        let mut machines: BTreeSet<_> = tested.iter().map(|id| machine(id)).collect();
        let mut accounts: BTreeSet<_> = tested.iter().map(|id| account(id)).collect();
        // The logins that cover both a new machine and a new account go first.
        for wanted in [2, 1] {
            let useful = self.covered.extract_if(.., |subject| {
                let (machine, account) = (machine(&subject.id), account(&subject.id));
                let gain =
                    u8::from(!machines.contains(&machine)) + u8::from(!accounts.contains(&account));
                if gain == wanted {
                    machines.insert(machine);
                    accounts.insert(account);
                }
                gain == wanted
            });
            self.selected.extend(useful);
        }
    }

    /// The bindings that share a machine or an account with a login that has failed, and so are not covered after all.
    pub fn uncovered(&self, outcomes: &Outcomes) -> Vec<Subject> {
        let (mut machines, mut accounts) = (BTreeSet::new(), BTreeSet::new());
        let mut silent = BTreeSet::new();
        for (id, outcome) in outcomes {
            match outcome.result.as_ref().map_err(|error| error.kind) {
                Ok(()) | Err(LoginErrorKind::Busy) => continue,
                Err(LoginErrorKind::Untested) => silent.insert(machine(id)),
                Err(_) => machines.insert(machine(id)),
            };
            accounts.insert(account(id));
        }
        let uncovered = self.covered.iter().filter(|Subject { id, .. }| {
            !silent.contains(&machine(id))
                && (machines.contains(&machine(id)) || accounts.contains(&account(id)))
        });
        uncovered.cloned().collect()
    }

    pub fn notes(&self) -> impl Iterator<Item = Finding> {
        self.skipped.iter().map(|((provider, node), reason)| {
            let text = format!(
                "{node} is {reason}, so its logins to {provider} are untested after the change of {provider}"
            );
            FindingKind::Login.note(text).on(node).of(provider)
        })
    }
}

fn machine(id: &BindingId) -> (ServiceName, NodeName) {
    (id.provider.clone(), id.node.clone())
}

fn account(id: &BindingId) -> (ServiceName, ServiceName) {
    (id.provider.clone(), id.consumer.clone())
}
