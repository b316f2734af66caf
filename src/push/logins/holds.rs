//! Tests a changed binding before its send. A consumer whose old binding logs in, and whose new one does not, is *held
//! back*: it waits for the provider, so rule 1 keeps its old account open.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use super::LoginProgress;
use super::explanation::Explanation;
use super::final_test::TEST_LOGIN;
use super::subject::{BindingChange, Entries, Subject, changes, is_testable};
use crate::compose::World;
use crate::compose::rules::closed_accounts::has_closed_account;
use crate::compose::rules::data::{is_stopped_by_move, uses_closed_database};
use crate::delivery::Dispatch;
use crate::login::LoginErrorKind;
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::push::batch::Send;
use crate::push::failures::{Failures, Problem};
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::state::health::BindingId;
use crate::state::manifest::Manifest;
use crate::types::{NodeName, ServiceName};

#[derive(Debug)]
pub(super) struct Trial {
    entries: Entries,
    /// The verdict lasts until this changes.
    provider: ProviderState,
    verdict: Verdict,
}

#[derive(Debug)]
enum Verdict {
    /// The test follows a send that changes the provider.
    Postponed,
    Passed,
    /// The final test reports the cause.
    Unproven,
    HeldBack(Explanation),
}

/// For each machine of a provider: its acknowledged [`configuration`], and whether it can still get a send.
type ProviderState = BTreeMap<NodeName, (Option<u64>, bool)>;

/// A hash of the parts of a release that decide whether `provider` accepts an account of its grant list.
fn configuration(release: &Manifest, provider: &ServiceName) -> u64 {
    let mut hasher = DefaultHasher::new();
    for name in [provider.as_str(), FIREWALL_SERVICE] {
        if let Some(service) = release.services.get(name) {
            let list = service.grant_file(provider);
            for file in service.files.iter().filter(|file| Some(*file) != list) {
                (file.path.as_str(), file.sha256).hash(&mut hasher);
            }
            (service.again, service.reloads).hash(&mut hasher);
        }
    }
    hasher.finish()
}

impl Planner<'_> {
    /// The test that must precede `sends`. `behind` gives the machines of a further round.
    pub fn trials_before(
        &self,
        world: &World<'_>,
        sends: &[Send],
        behind: impl FnOnce() -> BTreeSet<NodeName>,
    ) -> Option<TryBindings> {
        if !self.tests_health || self.has_transferred_data() {
            return None;
        }
        let behind = LazyCell::new(behind);
        let (mut step, mut is_changing) = (TryBindings::default(), BTreeMap::new());
        for (send, change) in sends
            .iter()
            .flat_map(|send| changes(send).into_iter().map(move |change| (send, change)))
        {
            let id = &change.id;
            // The old binding would not outlast a send that changes both sides.
            if send.changes(&id.provider) || !self.may_hold_back(world, send, &change) {
                continue;
            }
            let new = Subject::of(self.mesh, world.provisions, id, change.new);
            let old = Subject::held(world, id).filter(|old| old.entries != new.entries);
            let Some(old) = old.filter(|_| self.verdict(&new).is_none()) else {
                continue;
            };
            let is_changing = is_changing
                .entry(id.provider.clone())
                .or_insert_with(|| self.is_about_to_change(world, &id.provider, &behind));
            if *is_changing {
                step.postponed.push(new);
            } else {
                step.new.push(new);
                step.old.push(old);
            }
        }
        (!step.new.is_empty() || !step.postponed.is_empty()).then_some(step)
    }

    /// The old binding may then lead to a former copy, or its consumer is stopped until the send.
    fn has_transferred_data(&self) -> bool {
        let options = &self.inputs.deploy.data;
        self.progress.data.has_paused() || !options.moves.is_empty() || !options.accepted.is_empty()
    }

    fn may_hold_back(&self, world: &World<'_>, send: &Send, change: &BindingChange<'_>) -> bool {
        let (
            BindingId {
                node,
                consumer,
                provider,
            },
            new,
        ) = (&change.id, change.new);
        let Some(old) = change.old else {
            return false;
        };
        // A rollback ends an outage, so it must not wait for a provider.
        let is_rolling_back = self.rolls_back(consumer, old, &send.bundle.manifest);
        let data = &world.deployments.data.services;
        // After a restore, the running version may not fit the data.
        let is_restored = old.again != new.again
            || data
                .values()
                .any(|data| data.restored_schemas.contains_key(consumer));
        let follows_data = old.bindings.iter().any(|(name, before)| {
            data.contains_key(name)
                && new
                    .bindings
                    .get(name)
                    .is_some_and(|now| now.nodes != before.nodes)
        });
        // The old binding leads to a former copy, or the consumer stays stopped until this send.
        let is_moved = follows_data
            || uses_closed_database(world, consumer, node)
            || is_stopped_by_move(world, consumer, consumer, node);
        // A consumer that is held back keeps all of its bindings, also one that a cut has closed.
        let is_urgent =
            has_closed_account(world, consumer, old) || is_rolling_back || is_restored || is_moved;
        is_testable(self.mesh, &change.id)
            // With `wait = false`, the account need not exist yet.
            && !new.unwaited.contains(provider)
            && !is_urgent
    }

    fn is_about_to_change(
        &self,
        world: &World<'_>,
        provider: &ServiceName,
        behind: &BTreeSet<NodeName>,
    ) -> bool {
        self.provider_state(provider)
            .iter()
            .any(|(node, (acknowledged, _))| {
                behind.contains(node)
                    && (self.composer.release(world, node)).is_ok_and(|(target, _)| {
                        Some(configuration(&target, provider)) != *acknowledged
                    })
            })
    }

    fn provider_state(&self, provider: &ServiceName) -> ProviderState {
        let state = |node: &NodeName| {
            let sent = self
                .state
                .fleet
                .get(node)
                .and_then(|machine| machine.sent.as_ref());
            let acknowledged = sent.map(|sent| configuration(&sent.manifest, provider));
            let can_change =
                self.is_available(node) || self.progress.isolation.may_change(node, provider);
            (node.clone(), (acknowledged, can_change))
        };
        let declared = self.mesh.services.get(provider).into_iter();
        declared
            .flat_map(|service| &service.nodes)
            .map(state)
            .collect()
    }

    fn verdict(&self, subject: &Subject) -> Option<&Verdict> {
        let trial = self.progress.logins.trials.get(&subject.id)?;
        let is_current = trial.entries == subject.entries
            && trial.provider == self.provider_state(&subject.id.provider);
        is_current.then_some(&trial.verdict)
    }

    pub(super) fn has_passed_trial(&self, subject: &Subject) -> bool {
        matches!(self.verdict(subject), Some(Verdict::Passed))
    }

    /// The changed bindings that their consumers must not get yet.
    pub fn withheld_bindings(&self) -> BTreeSet<BindingId> {
        let withheld = self.progress.logins.trials.iter().filter(|(id, trial)| {
            matches!(trial.verdict, Verdict::Postponed | Verdict::HeldBack(_))
                && trial.provider == self.provider_state(&id.provider)
                && !self.has_transferred_data()
        });
        withheld.map(|(id, _)| id.clone()).collect()
    }
}

impl LoginProgress {
    /// The machines of the consumers that are still held back.
    pub fn failures(&self, withheld: &BTreeSet<BindingId>) -> Failures {
        let failure = |id: &BindingId| match &self.trials.get(id)?.verdict {
            Verdict::HeldBack(explanation) => Some((
                id.node.clone(),
                Problem::Unwell(explanation.failure().of_new_binding()),
            )),
            _ => None,
        };
        withheld.iter().filter_map(failure).collect()
    }
}

#[derive(Default)]
pub(in crate::push) struct TryBindings {
    new: Vec<Subject>,
    /// The bindings that `new` would replace.
    old: Vec<Subject>,
    postponed: Vec<Subject>,
}

impl Step for TryBindings {
    fn key(&self) -> StepKey {
        let subjects = self.new.iter().chain(&self.postponed);
        StepKey::repeatable(subjects.map(|subject| &subject.id).collect::<Vec<_>>())
    }

    fn describe(&self) -> Description<'_> {
        Description::Actions(self.new.iter().map(|new| new.action(&TEST_LOGIN)).collect())
    }

    fn execute(mut self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let outcomes = run.log_in(&self.new)?;
        let mut refusals = run.explain(&outcomes);
        // These say nothing about the binding.
        self.old.retain(|old| {
            let kind = refusals.get(&old.id).map(|refusal| refusal.kind);
            !matches!(
                kind,
                None | Some(
                    LoginErrorKind::Busy | LoginErrorKind::Untested | LoginErrorKind::Unverified
                )
            )
        });
        let mut working = run.log_in(&self.old)?;
        working.retain(|_, outcome| match &outcome.result {
            Ok(()) => true,
            Err(error) => error.kind == LoginErrorKind::Unverified,
        });
        for subject in self.new {
            let verdict = match refusals.remove(&subject.id) {
                None => Verdict::Passed,
                Some(refusal) if working.contains_key(&subject.id) => Verdict::HeldBack(refusal),
                Some(_) => Verdict::Unproven,
            };
            record(run, subject, verdict);
        }
        for subject in self.postponed {
            record(run, subject, Verdict::Postponed);
        }
        Ok(())
    }
}

fn record(run: &mut Run<'_>, subject: Subject, verdict: Verdict) {
    let trial = Trial {
        provider: run.planner().provider_state(&subject.id.provider),
        entries: subject.entries,
        verdict,
    };
    let trials = run.progress.logins.trials.edit(&mut run.state);
    trials.insert(subject.id, trial);
}
