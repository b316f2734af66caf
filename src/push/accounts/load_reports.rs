//! Grant lists that loaded except for some accounts, and the warnings of load scripts.
//!
//! The machine activates its release after such a load, so that one account blocks no other service. The failed
//! accounts are not acknowledged, the machine stays behind, and the push fails once the remaining rounds have run.

use std::collections::{BTreeMap, BTreeSet};

use super::AccountProgress;
use crate::delivery::{
    FailedStep, Failure, MAX_OUTPUT_LINES, Outcome, Progress, SendRequest, StepKind,
    released_scripts,
};
use crate::kinds::{Account, FailedAccounts, LoadReport, Owner, Redis};
use crate::push::failures::{Failures, Problem};
use crate::push::run::Run;
use crate::state::manifest::{Grant, Grants, Step};
use crate::state::steps::{OVERLAP, STOP};
use crate::store::State;
use crate::types::excerpt::excerpt;
use crate::types::{Finding, FindingKind, NodeName, ServiceName, Severity};

/// Limits the notes and failures that are kept for one machine.
const MAX_REPORTS: usize = 100;

/// The output of a provider's last load.
#[derive(Debug, Default)]
struct Load {
    is_running: bool,
    /// The lines, without their prefixes.
    output: Vec<String>,
    all_failed: bool,
    failed_users: BTreeSet<String>,
}

impl Load {
    fn is_partial(&self) -> bool {
        self.all_failed || !self.failed_users.is_empty()
    }

    fn push_line(&mut self, line: &str) {
        // Accounts that share a database share its error.
        if self.output.last().is_none_or(|last| last != line) {
            self.output.push(line.to_owned());
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Note {
    line: String,
    is_warning: bool,
}

/// What the load scripts of one machine reported in this push.
#[derive(Debug, Default)]
pub(super) struct LoadReports {
    /// The loads of the send in progress.
    loads: BTreeMap<ServiceName, Load>,
    /// Every note so far, of which the first `shown` were passed on. Several rounds may repeat a note.
    notes: Vec<Note>,
    shown: usize,
    /// Whether the last step stops processes.
    is_stopping: bool,
    /// The warnings among the notes of the send in progress.
    warnings: Vec<Finding>,
    /// The providers that have found another mesh on their server, in the send in progress.
    sharers: BTreeSet<ServiceName>,
    /// The partial loads of the last send, if its release is active.
    failure: Option<Failure>,
}

impl LoadReports {
    fn observe(&mut self, progress: &Progress) {
        match progress {
            Progress::Step { step, service } => {
                self.is_stopping = [STOP.name, OVERLAP.name].contains(&step.as_str());
                self.loads
                    .values_mut()
                    .for_each(|load| load.is_running = false);
                if let Some(service) = service.as_ref().filter(|_| step == Step::Load.name()) {
                    let load = Load {
                        is_running: true,
                        ..Load::default()
                    };
                    self.loads.insert(service.clone(), load);
                }
            }
            Progress::Output { service, line } => self.observe_line(service, line),
            Progress::Retrying { .. } | Progress::Sent { .. } => {}
        }
    }

    fn classify(&self, note: &str) -> Finding {
        let default_kind = if self.is_stopping {
            FindingKind::Process
        } else {
            FindingKind::Data
        };
        default_kind.parse_note(Severity::Note, note)
    }

    fn observe_line(&mut self, service: &ServiceName, line: &str) {
        let load = self.loads.get_mut(service).filter(|load| load.is_running);
        match (released_scripts::load_report(line), load) {
            (LoadReport::Note(text), _) => {
                if Redis::reports_other_mesh(text) {
                    self.sharers.insert(service.clone());
                }
                let found = self.classify(text).of(service);
                let is_warning = found.severity != Severity::Note;
                let line = if is_warning {
                    format!("{service}: warning: {found}")
                } else {
                    format!("{service}: {found}")
                };
                let note = Note { line, is_warning };
                if self.notes.len() < MAX_REPORTS && !self.notes.contains(&note) {
                    self.notes.push(note);
                    self.warnings.extend(is_warning.then_some(found));
                }
            }
            (LoadReport::Failed(accounts, text), Some(load)) => {
                load.push_line(text);
                match accounts {
                    FailedAccounts::Named(user) if load.failed_users.len() < MAX_REPORTS => {
                        load.failed_users.insert(user.to_owned());
                    }
                    _ => load.all_failed = true,
                }
            }
            (LoadReport::Text(text), Some(load)) => load.push_line(text),
            (_, None) => {}
        }
    }

    /// Adds the new notes to an outcome. A failed send also shows the output of its partial loads.
    fn annotate(
        &mut self,
        outcome: &mut Outcome,
        partial: &BTreeMap<ServiceName, Load>,
        shows_findings_inline: bool,
    ) {
        let notes = self.notes.iter().skip(self.shown);
        match outcome {
            Outcome::Applied(applied) => {
                let notes = notes.filter(|note| !(note.is_warning && shows_findings_inline));
                applied.notes.extend(notes.map(|note| note.line.clone()));
            }
            Outcome::Refused(failure)
            | Outcome::RolledBack { failure, .. }
            | Outcome::Uncertain(failure) => {
                let lines = std::mem::take(&mut failure.output);
                failure.output.extend(lines.iter().filter_map(|line| {
                    match released_scripts::load_report(line) {
                        LoadReport::Failed(_, text) | LoadReport::Text(text) => {
                            Some(text.to_owned())
                        }
                        LoadReport::Note(_) => None,
                    }
                }));
                let errors = partial
                    .values()
                    .flat_map(|load| excerpt(&load.output, MAX_OUTPUT_LINES));
                let room = MAX_OUTPUT_LINES.saturating_sub(failure.output.len());
                let new = errors
                    .chain(notes.map(|note| note.line.clone()))
                    .filter(|line| !failure.output.contains(line));
                let new: Vec<_> = new.take(room.max(MAX_OUTPUT_LINES / 4)).collect();
                failure.output.extend(new);
                failure.output = excerpt(&failure.output, MAX_OUTPUT_LINES);
            }
            Outcome::KeptBack | Outcome::NotReached(_) | Outcome::Fenced { .. } => return,
        }
        self.shown = self.notes.len();
    }
}

impl Run<'_> {
    /// A load and a verification each show whether another mesh uses the server.
    fn record_shared_servers(
        &mut self,
        node: &NodeName,
        outcome: &Outcome,
        loaded: &BTreeSet<ServiceName>,
    ) {
        let reports = self.progress.accounts.load_reports.get_mut(node);
        let found = reports.map(|reports| std::mem::take(&mut reports.sharers));
        let mut servers = self.state.deployments.health.shared_servers.clone();
        if matches!(outcome, Outcome::Applied(_)) && !self.inputs.remote.machines.is_dry_run() {
            let is_verified = self.progress.round.is_verifying();
            servers
                .retain(|(name, other)| other != node || !(is_verified || loaded.contains(name)));
        }
        servers.extend(found.into_iter().flatten().map(|name| (name, node.clone())));
        if servers != self.state.deployments.health.shared_servers {
            self.state
                .edit_health(|health| health.shared_servers = servers);
        }
    }

    /// Passes an outcome to `record`, then withdraws the acknowledgement of the accounts that failed to load.
    pub fn record_with_loads(
        &mut self,
        node: &NodeName,
        request: &SendRequest,
        mut outcome: Outcome,
        record: fn(&mut Self, &NodeName, &SendRequest, Outcome),
    ) {
        let reports = self.progress.accounts.load_reports.get(node);
        let loaded: BTreeSet<_> = reports
            .into_iter()
            .flat_map(|report| report.loads.keys().cloned())
            .collect();
        self.outdate_inspections(request, &outcome, &loaded);
        self.record_shared_servers(node, &outcome, &loaded);
        let reports = self
            .progress
            .accounts
            .load_reports
            .entry(node.clone())
            .or_default();
        let mut partial = std::mem::take(&mut reports.loads);

        partial.retain(|_, load| load.is_partial());
        reports.annotate(
            &mut outcome,
            &partial,
            self.inputs.hooks.shows_findings_inline,
        );
        let warnings = std::mem::take(&mut reports.warnings);
        if matches!(outcome, Outcome::Applied(_)) {
            reports.failure = partial_failure(&partial, request);
        } else if !matches!(outcome, Outcome::RolledBack { .. }) {
            partial.clear();
        }
        let before: Vec<Grants> = partial
            .keys()
            .map(|provider| acknowledged(&self.state, node, provider))
            .collect();
        let earlier = self
            .state
            .fleet
            .get(node)
            .and_then(|machine| machine.sent.clone());
        record(self, node, request, outcome);
        for warning in warnings {
            self.inputs.note(warning.on(node).with_subject());
        }
        for ((provider, load), before) in partial.iter().zip(before) {
            let mut grants = acknowledged(&self.state, node, provider);
            // An account that was loaded earlier stays usable, so its consumer need not wait.
            grants.retain(|grant| {
                before.contains(grant) || !has_failed(&self.state, request, provider, grant, load)
            });
            if load.all_failed && request.bundle.manifest.frozen.contains(provider) {
                // The load may not have closed any account either.
                let listed = earlier.as_ref().and_then(|sent| sent.grants(provider));
                grants = listed.cloned().unwrap_or_default();
            }
            let sent = self.state.machine(node).sent.as_mut();
            if let Some(sent) = sent.filter(|sent| sent.grants(provider).is_some()) {
                sent.lists.insert(provider.clone(), grants);
            }
        }
    }
}

/// One failure for all partial loads of a send, attributed to the first provider.
fn partial_failure(
    partial: &BTreeMap<ServiceName, Load>,
    request: &SendRequest,
) -> Option<Failure> {
    let (first, load) = partial.first_key_value()?;
    let provides = request
        .bundle
        .manifest
        .services
        .get(first)
        .and_then(|service| service.provides.as_ref());
    let share = (MAX_OUTPUT_LINES / partial.len()).max(2);
    let output = partial.iter().flat_map(|(provider, load)| {
        let lines = excerpt(&load.output, share).into_iter();
        lines.map(move |line| {
            if provider == first {
                line
            } else {
                format!("{provider}: {line}")
            }
        })
    });
    Some(Failure {
        step: FailedStep {
            is_partial_load: true,
            ..FailedStep::of(StepKind::Load)
        },
        service: Some(first.clone()),
        cause: "some accounts could not be loaded or closed".to_owned(),
        output: output.collect(),
        hint: provides.and_then(|provides| provides.kind().diagnose(first, &load.output)),
    })
}

fn acknowledged(state: &State, node: &NodeName, provider: &ServiceName) -> Grants {
    let grants = state
        .fleet
        .get(node)
        .and_then(|machine| machine.admits(provider));
    grants
        .into_iter()
        .flat_map(|grants| grants.iter().cloned())
        .collect()
}

fn has_failed(
    state: &State,
    request: &SendRequest,
    provider: &ServiceName,
    grant: &Grant,
    load: &Load,
) -> bool {
    let username = || {
        let provides = request
            .bundle
            .manifest
            .services
            .get(provider)?
            .provides
            .as_ref()?;
        let provision = state.provisions.get(provider, &grant.consumer)?;
        let credential = provision.get(grant.generation)?;
        Some(provides.kind().username(&Account {
            owner: Owner {
                mesh: &request.target.mesh,
                provider,
            },
            consumer: &grant.consumer,
            generation: grant.generation,
            secret: &credential.secret,
            salt: credential.salt,
            wants: &grant.wants,
        }))
    };
    load.all_failed || username().is_none_or(|name| load.failed_users.contains(&name))
}

impl AccountProgress {
    pub fn observe(&mut self, node: &NodeName, progress: &Progress) {
        let reports = self.load_reports.entry(node.clone()).or_default();
        reports.observe(progress);
    }

    /// Whether the last send to `node` left a list partly loaded.
    pub fn has_partial_load(&self, node: &NodeName) -> bool {
        let reports = self.load_reports.get(node);
        reports.is_some_and(|reports| reports.failure.is_some())
    }

    pub fn partial_loads(&self) -> Failures {
        let reports = self.load_reports.iter();
        reports
            .filter_map(|(node, reports)| {
                Some((node.clone(), Problem::Unwell(reports.failure.clone()?)))
            })
            .collect()
    }
}
