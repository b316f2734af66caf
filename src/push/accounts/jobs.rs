//! Keeps an account open for the scheduled runs that started with it.
//!
//! A binding is stored before the send that replaces it, so composition keeps its account. [`AwaitRuns`] then asks the
//! machine, and drops the record once no such run is left.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::compose::rules::jobs::{is_open, keeps_account, outlives_release};
use crate::delivery::Dispatch;
use crate::delivery::traffic::Results;
use crate::delivery::traffic::runs::ScheduledRun;
use crate::push::action::ActionKind;
use crate::push::batch::Send;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::state::health::{BindingId, JobBinding};
use crate::state::manifest::ServiceManifest;
use crate::types::text::list;
use crate::types::{FindingKind, NodeName, ServiceName};

const WAIT: Duration = Duration::from_secs(60);
const INTERVAL: Duration = Duration::from_secs(1);

const AWAIT_RUNS: ActionKind = ActionKind {
    name: "await-runs",
    verb: "wait for the scheduled runs of",
};
const LIST_RUNS: ActionKind = ActionKind {
    name: "list-runs",
    verb: "list the scheduled runs of",
};

fn has_timer(held: &ServiceManifest) -> bool {
    let mut installed = held
        .files
        .iter()
        .flat_map(|file| &file.install)
        .map(|path| path.as_str());
    installed.any(|path| path.contains("/grid.") && path.ends_with(".timer"))
}

/// The bindings of `held`, if it has a timer.
fn job_bindings(node: &NodeName, name: &ServiceName, held: &ServiceManifest) -> Vec<JobBinding> {
    let bindings = held.bindings.iter().filter(|_| has_timer(held));
    let records = bindings.map(|(provider, bound)| JobBinding {
        id: BindingId::new(node, name, provider),
        bound: bound.clone(),
        runs: BTreeMap::new(),
    });
    records.collect()
}

/// Whether `held` makes the record `job` redundant. A run outlives a timer that moves or is removed.
fn implies(held: &ServiceManifest, JobBinding { id, bound, .. }: &JobBinding) -> bool {
    keeps_account(held, id, bound) && has_timer(held)
}

impl Run<'_> {
    pub fn expect_runs(&mut self, sends: &[Send]) {
        if !self.inputs.remote.machines.tests_health() {
            return;
        }
        let mut replaced = Vec::new();
        for send in sends {
            for (name, old) in send.base.iter().flat_map(|base| &base.services) {
                if let Some(new) = send.bundle.manifest.services.get(name) {
                    let mut bindings = job_bindings(send.node(), name, old);
                    bindings.retain(|job| !implies(new, job));
                    replaced.extend(bindings);
                }
            }
        }
        self.state
            .edit_health(|records| records.job_bindings.extend(replaced));
    }

    /// Drops the records of failed sends, removed services and closed accounts.
    pub fn forget_obsolete_runs(&mut self) {
        let mut kept = self.state.deployments.health.job_bindings.clone();
        if !kept.is_empty() {
            let world = self.state.world(self.inputs.mesh);
            kept.retain(|job| {
                let held = world.machine(&job.id.node).holds(&job.id.consumer);
                let may_be_used = is_open(&world, &job.id, &job.bound)
                    && held.is_some_and(|held| !implies(held, job));
                may_be_used || world.is_uncertain(&job.id.node)
            });
            self.state
                .edit_health(|records| records.job_bindings = kept);
        }
    }

    fn scheduled_runs(&self, jobs: &[JobBinding]) -> Results<Vec<ScheduledRun>> {
        let nodes: BTreeSet<_> = jobs.iter().map(|job| &job.id.node).collect();
        let targets: Vec<_> = nodes
            .into_iter()
            .filter_map(|node| self.inputs.target(node))
            .collect();
        self.inputs
            .traffic_control(&self.state)
            .scheduled_runs(&targets)
    }
}

fn describe(kind: &ActionKind, jobs: &[JobBinding]) -> Description<'static> {
    let action = |job: &JobBinding| kind.of(&job.id.consumer, Some(&job.id.node));
    Description::Actions(jobs.iter().map(action).collect())
}

impl Planner<'_> {
    pub fn await_scheduled_runs(&self) -> Option<AwaitRuns> {
        let records = &self.state.deployments.health.job_bindings;
        if records.is_empty() || !self.tests_health || self.gate.is_shut() {
            return None;
        }
        let world = self.world();
        let due = records.iter().filter(|job| {
            outlives_release(world, job)
                && self.is_reachable(&job.id.node)
                && !self.progress.accounts.awaited_jobs.contains(*job)
        });
        Some(AwaitRuns(due.cloned().collect())).filter(|step| !step.0.is_empty())
    }

    /// Precedes the sends, after which such a run may have died already.
    pub fn warn_of_runs_losing_accounts(&self) -> Option<WarnOfLostAccounts> {
        let mut jobs: Vec<_> = self
            .state
            .deployments
            .health
            .job_bindings
            .clone()
            .into_iter()
            .collect();
        for (node, machine) in &self.state.fleet {
            jobs.extend(
                machine
                    .possible_composed()
                    .flat_map(|(name, held)| job_bindings(node, name, held)),
            );
        }
        let world = std::cell::LazyCell::new(|| self.world());
        jobs.retain(|job| !is_open(&world, &job.id, &job.bound) && self.is_reachable(&job.id.node));
        (self.tests_health && !jobs.is_empty()).then_some(WarnOfLostAccounts(jobs))
    }
}

pub(in crate::push) struct AwaitRuns(Vec<JobBinding>);

impl Step for AwaitRuns {
    fn key(&self) -> StepKey {
        StepKey::repeatable(self.0.iter().map(|job| &job.id).collect::<Vec<_>>())
    }

    fn describe(&self) -> Description<'_> {
        describe(&AWAIT_RUNS, &self.0)
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        run.state.before_contact()?;
        let (mut waiting, mut left) = (self.0.clone(), Vec::new());
        // Simulated machines need no real time.
        let (started, mut slept) = (Instant::now(), Duration::ZERO);
        loop {
            let answers = run.scheduled_runs(&waiting);
            for job in std::mem::take(&mut waiting) {
                match answers.get(&job.id.node) {
                    Some(Ok(found)) => waiting.extend(with_runs(job, found)),
                    Some(Err(error)) => {
                        let text = format!(
                            "failed to list the runs on {}: {}",
                            job.id.node, error.cause
                        );
                        run.inputs.note_once(FindingKind::Process.note(text));
                        left.push(job);
                    }
                    None => left.push(job),
                }
            }
            if waiting.is_empty()
                || run.inputs.gate.is_shut()
                || started.elapsed().max(slept) >= WAIT
            {
                break;
            }
            for JobBinding { id, runs, .. } in &waiting {
                let (name, node, processes) = (&id.consumer, &id.node, list(runs.values()));
                run.inputs.remark_once(format!("waiting up to a minute for {processes} of {name} on {node}, which has the old account"));
            }
            run.inputs.remote.machines.sleep(INTERVAL);
            slept += INTERVAL;
        }
        left.append(&mut waiting);
        run.progress.accounts.awaited_jobs.extend(left.clone());
        run.state.edit_health(|records| {
            records.job_bindings.retain(|job| !self.0.contains(job));
            records.job_bindings.extend(left);
        });
        Ok(run.state.commit(Vec::new())?)
    }
}

/// `None` once the runs with the binding have ended.
fn with_runs(job: JobBinding, found: &[ScheduledRun]) -> Option<JobBinding> {
    let own = found.iter().filter(|run| {
        if job.runs.is_empty() {
            run.is_old && run.service == job.id.consumer.as_str()
        } else {
            job.runs.contains_key(&run.id)
        }
    });
    let runs: BTreeMap<_, _> = own
        .map(|run| (run.id.clone(), run.process.clone()))
        .collect();
    (!runs.is_empty()).then_some(JobBinding { runs, ..job })
}

pub(in crate::push) struct WarnOfLostAccounts(Vec<JobBinding>);

impl Step for WarnOfLostAccounts {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        describe(&LIST_RUNS, &self.0)
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        run.state.before_contact()?;
        let answers = run.scheduled_runs(&self.0);
        for BindingId {
            node,
            consumer,
            provider,
        } in self.0.iter().map(|job| &job.id)
        {
            // The send reports a machine that does not answer.
            let found = answers.get(node).into_iter().flatten().flatten();
            for ScheduledRun { process, .. } in found.filter(|run| run.service == consumer.as_str())
            {
                let text = format!(
                    "the run of {consumer}.{process} on {node} loses its account on {provider}"
                );
                run.inputs
                    .note_once(FindingKind::Process.warning(text).on(node).of(consumer));
            }
        }
        Ok(())
    }
}
