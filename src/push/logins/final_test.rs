//! The logins at the end of a push: with every binding on a named machine, with those that have yet to log in, and
//! with those to a changed provider.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use super::callees::undeployed_warning;
use super::explanation::Explanation;
use super::retests::Retests;
use super::subject::{Subject, held_on, is_testable};
use crate::compose::World;
use crate::delivery::Dispatch;
use crate::delivery::traffic::health::HealthFailures;
use crate::login::LoginErrorKind;
use crate::push::action::ActionKind;
use crate::push::health::scope::Scope;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::state::health::BindingId;
use crate::store::StoreError;
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

pub(super) const TEST_LOGIN: ActionKind = ActionKind {
    name: "test-login",
    verb: "test the login of",
};

#[derive(Default)]
pub(in crate::push) struct TestLogins {
    held: Vec<Subject>,
    undeployed_callees: Vec<Finding>,
    /// The bindings of failed sends, which may be the cause.
    undelivered: Vec<Subject>,
    /// The bindings that logged in before their send.
    passed: BTreeSet<BindingId>,
    /// The unproven logins whose binding is gone, or is no longer tested.
    obsolete: BTreeSet<BindingId>,
    retests: Retests,
}

impl Planner<'_> {
    pub fn test_logins(&self) -> Option<TestLogins> {
        if !self.tests_health || self.gate.is_shut() {
            return None;
        }
        let (world, mut step) = (self.world(), TestLogins::default());
        let mut due = self.unproven_in_scope();
        step.obsolete.extend(due.extract_if(.., |id| {
            !is_testable(self.mesh, id)
                || !(world.is_uncertain(&id.node) || held_on(world, &id.node).contains(id))
        }));
        due.extend(self.changed_callers(world));
        due.retain(|id| self.is_reachable(&id.node));
        self.add_named(world, &mut due);
        step.undeployed_callees
            .extend(due.iter().filter_map(|id| undeployed_warning(world, id)));
        for subject in due.iter().filter_map(|id| Subject::held(world, id)) {
            if self.has_passed_trial(&subject) {
                _ = step.passed.insert(subject.id)
            } else {
                step.held.push(subject)
            }
        }
        let undelivered = self.progress.logins.sent.values().filter(|sent| {
            self.has_failed(&sent.id.node)
                && self.is_reachable(&sent.id.node)
                && !self.has_passed_trial(sent)
                && Subject::held(world, &sent.id).is_none_or(|held| held.entries != sent.entries)
        });
        step.undelivered.extend(undelivered.cloned());
        let tested = step.held.iter().map(|held| &held.id).chain(&step.passed);
        step.retests = self.retests(world, &tested.collect());
        (!due.is_empty() || !step.obsolete.is_empty() || !step.retests.is_empty()).then_some(step)
    }

    /// Whether a service that the push concerns uses `provider` on `node`, with a login that the push cannot test.
    pub fn has_untested_login(&self, node: &NodeName, provider: &ServiceName) -> bool {
        held_on(self.world(), node).iter().any(|id| {
            id.provider == *provider
                && self.inputs.deploy.scope.concerns(&id.consumer)
                && !is_testable(self.mesh, id)
        })
    }

    fn unproven_in_scope(&self) -> BTreeSet<BindingId> {
        let scope = LazyCell::new(|| Scope::new(self.inputs, self.state, self.progress));
        let unproven = self.state.deployments.health.unproven_logins.iter();
        let due = unproven.filter(|id| {
            self.is_retry()
                || self.has_failed(&id.node)
                || self.progress.changed.contains(&id.consumer)
                || !self.mesh.nodes.contains_key(&id.node)
                || scope.covers(&id.node, Some(&id.consumer))
        });
        due.cloned().collect()
    }

    /// Also adds the machines whose send has failed. `--all` takes one machine for each account.
    fn add_named(&self, world: &World<'_>, due: &mut BTreeSet<BindingId>) {
        let account = |id: &BindingId| (id.provider.clone(), id.consumer.clone());
        let mut accounts: BTreeSet<_> = due.iter().map(account).collect();
        for node in self
            .mesh
            .nodes
            .keys()
            .filter(|node| self.is_reachable(node))
        {
            let has_failed = self.has_failed(node);
            if !self.options.names(node) && !has_failed {
                continue;
            }
            for id in held_on(world, node) {
                let scope = &self.inputs.deploy.scope;
                if is_testable(self.mesh, &id)
                    && (has_failed || scope.concerns(&id.consumer) || scope.concerns(&id.provider))
                    && (accounts.insert(account(&id))
                        || !self.inputs.deploy.names_all
                        || has_failed)
                {
                    due.insert(id);
                }
            }
        }
    }
}

impl Step for TestLogins {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        Description::Actions(
            self.held
                .iter()
                .chain(&self.retests.selected)
                .map(|held| held.action(&TEST_LOGIN))
                .collect(),
        )
    }

    fn execute(mut self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        self.retests.notes().for_each(|note| run.inputs.note(note));
        // Like a health test, a plan assumes that an earlier failure lasts.
        if run.inputs.remote.machines.is_dry_run() {
            return Ok(());
        }
        for warning in self.undeployed_callees {
            run.inputs.note(warning.with_subject());
        }
        explain_failed_sends(run, &self.undelivered)?;
        let (mut settled, mut refused) = (self.obsolete, BTreeMap::new());
        let required: BTreeSet<_> = self.held.iter().map(|held| held.id.clone()).collect();
        self.held.append(&mut self.retests.selected);
        let mut outcomes = run.log_in(&self.held)?;
        let uncovered = self.retests.uncovered(&outcomes);
        outcomes.append(&mut run.log_in(&uncovered)?);
        let mut failures = run.explain(&outcomes);
        run.state
            .edit_health(|records| self.retests.record(records, &outcomes));
        for id in outcomes.into_keys() {
            match failures.remove(&id) {
                None => _ = self.passed.insert(id),
                // The consumers' own connections may fill the server.
                Some(found) if found.kind == LoginErrorKind::Busy && !required.contains(&id) => {
                    run.inputs.note(found.note());
                }
                Some(mut found) if found.is_fault() => {
                    if self.retests.includes(&id) {
                        blame_change(&mut found, &id.provider);
                    }
                    refused.insert(id, found);
                }
                Some(found) => {
                    run.inputs.note(found.note());
                    settled.insert(id);
                }
            }
        }
        announce(run, &self.passed, &self.retests);
        settled.append(&mut self.passed);
        settle(run, &settled);
        Ok(record_refusals(run, refused)?)
    }
}

fn blame_change(found: &mut Explanation, provider: &ServiceName) {
    if found.kind != LoginErrorKind::Busy {
        found.finding.message += &format!("; the likely cause is the change of {provider}");
    }
    // The usual remedy repairs the accounts, which leaves the cause in place.
    if found.kind == LoginErrorKind::Account {
        found.finding.remedy = Some(format!("correct the change of {provider}, and push again"));
    }
}

fn explain_failed_sends(run: &mut Run<'_>, subjects: &[Subject]) -> Result<(), StoreError> {
    let outcomes = run.log_in(subjects)?;
    let failures = run.explain(&outcomes);
    let world = LazyCell::new(|| run.state.world(run.inputs.mesh));
    for subject in subjects {
        // A provider that has failed too lacks the account, and may not even listen.
        if let Some(found) = failures.get(&subject.id)
            && (subject.is_granted(&world)
                || matches!(
                    found.kind,
                    LoginErrorKind::Blocked | LoginErrorKind::Unresolved
                ))
        {
            run.inputs.note(found.note());
        }
    }
    Ok(())
}

/// Names the bindings that have logged in for the first time since a change or a failure.
fn announce(run: &Run<'_>, passed: &BTreeSet<BindingId>, retests: &Retests) {
    let mut accounts = BTreeMap::<_, Vec<_>>::new();
    let records = &run.state.deployments.health;
    let is_news = |id: &&BindingId| records.unproven_logins.contains(*id) || retests.includes(id);
    // After a failed send, that would be the old binding.
    let delivered = passed
        .iter()
        .filter(|id| !run.progress.failed.contains_key(&id.node));
    for id in delivered.filter(is_news) {
        accounts
            .entry((&id.consumer, &id.provider))
            .or_default()
            .push(&id.node);
    }
    for ((consumer, provider), nodes) in accounts {
        let place = match nodes.as_slice() {
            [node] => node.to_string(),
            _ => format!("{} machines", nodes.len()),
        };
        let text = if run.inputs.mesh.is_callee(provider) {
            format!("connected to {provider} for {consumer} from {place}")
        } else {
            format!("logged in to {provider} as {consumer} from {place}")
        };
        run.inputs.note(FindingKind::Login.note(text).of(consumer));
    }
}

fn is_unhealthy(run: &Run<'_>, id: &BindingId) -> bool {
    let machine = run.state.fleet.get(&id.node);
    machine.is_some_and(|machine| machine.unwell.services.contains_key(&id.consumer))
}

/// Clears the records of the `settled` logins. The health test has found any other fault of their consumers again.
fn settle(run: &mut Run<'_>, settled: &BTreeSet<BindingId>) {
    let unproven = run.state.deployments.health.unproven_logins.iter().cloned();
    let (ended, left): (BTreeSet<_>, BTreeSet<_>) = unproven.partition(|id| {
        settled.contains(id)
            && !(run.progress.failed.contains_key(&id.node) && is_unhealthy(run, id))
    });
    let instance = |id: &BindingId| (id.node.clone(), id.consumer.clone());
    let mut faulty: BTreeSet<_> = left.iter().map(instance).collect();
    faulty.extend(run.progress.health.unhealthy().cloned());
    for id in ended {
        if is_unhealthy(run, &id) && !faulty.contains(&instance(&id)) {
            run.state
                .machine(&id.node)
                .unwell
                .services
                .remove(&id.consumer);
        }
    }
    run.state
        .edit_health(|records| records.unproven_logins = left);
}

fn record_refusals(
    run: &mut Run<'_>,
    refused: BTreeMap<BindingId, Explanation>,
) -> Result<(), StoreError> {
    let mut findings = HealthFailures::new();
    // A machine's report has only one failure.
    let mut reported: BTreeSet<_> = run.progress.failed.keys().cloned().collect();
    reported.extend(
        run.progress
            .health
            .unhealthy()
            .map(|(node, _)| node.clone()),
    );
    for (id, found) in &refused {
        if !reported.insert(id.node.clone()) {
            run.inputs.note(found.note());
        }
        let instance = (id.node.clone(), id.consumer.clone());
        if !run.progress.health.is_unhealthy(&instance) {
            findings.entry(instance).or_insert_with(|| found.failure());
        }
        // No push verifies a machine that is behind, so the same send would fail every time.
        if found.kind == LoginErrorKind::Account && run.progress.failed.contains_key(&id.node) {
            run.state.reload_accounts(&id.node, &id.provider, |grant| {
                grant.consumer == id.consumer
            });
        }
    }
    run.state
        .edit_health(|records| records.unproven_logins.extend(refused.into_keys()));
    run.health().record_findings(findings)
}
