//! Ends the statements of a migration that has timed out, or warns of them. They would block the application, and commit later.

use std::collections::BTreeMap;
use std::time::Instant;

use crate::data::sessions::EndedSessions;
use crate::data::tracking::places;
use crate::delivery::{Dispatch, Outcome, Progress, SendRequest, StepKind};
use crate::kinds::{Account, Owner, SessionControl};
use crate::push::action::ActionKind;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::state::data::{Item, Place};
use crate::state::manifest::Bound;
use crate::types::{Finding, FindingKind, ServiceName};

const END_SESSIONS: ActionKind = ActionKind {
    name: "end-sessions",
    verb: "end the sessions of a killed migration on",
};
const MAX_NAMED_SESSIONS: usize = 10;

#[derive(Debug, Default)]
pub(in crate::push) struct KilledMigrations {
    starts: BTreeMap<ServiceName, Instant>,
    /// The bindings with which each killed migration ran.
    bindings: BTreeMap<ServiceName, BTreeMap<ServiceName, Bound>>,
}

impl KilledMigrations {
    pub fn observe(&mut self, progress: &Progress) {
        if let Progress::Step {
            step,
            service: Some(name),
        } = progress
            && step == "migrate"
        {
            self.starts.insert(name.clone(), Instant::now());
        }
    }

    pub fn record(&mut self, request: &SendRequest, outcome: &Outcome) {
        if let Outcome::Refused(failure)
        | Outcome::RolledBack { failure, .. }
        | Outcome::Uncertain(failure) = outcome
            && failure.step.kind == StepKind::Migrate
            && failure.is_out_of_time()
            && let Some(name) = &failure.service
            && let Some(sent) = request.bundle.manifest.services.get(name)
        {
            self.bindings.insert(name.clone(), sent.bindings.clone());
        }
    }
}

pub(in crate::push) struct EndSessions {
    service: ServiceName,
    provider: ServiceName,
    place: Place,
    database: String,
    account: String,
    start: Instant,
    sessions: SessionControl,
}

impl Planner<'_> {
    pub fn end_migration_sessions(&self) -> Vec<EndSessions> {
        let mut steps = Vec::new();
        for (name, bindings) in &self.progress.data.killed_migrations.bindings {
            let step = |(provider, bound)| self.end_sessions(name, provider, bound);
            steps.extend(bindings.iter().filter_map(step));
        }
        steps
    }

    fn end_sessions(
        &self,
        name: &ServiceName,
        provider: &ServiceName,
        bound: &Bound,
    ) -> Option<EndSessions> {
        let server = self.mesh.services.get(provider)?;
        let sessions = server.traits().sessions?;
        let provision = self.state.provisions.get(provider, name)?;
        let credential = provision.get(bound.generation)?;
        let account = Account {
            owner: Owner {
                mesh: &self.mesh.name,
                provider,
            },
            consumer: name,
            generation: bound.generation,
            secret: &credential.secret,
            salt: credential.salt,
            wants: &bound.wants,
        };
        Some(EndSessions {
            service: name.clone(),
            provider: provider.clone(),
            place: places(self.world(), server).into_iter().next()?,
            database: bound.wants.database_of(name)?.to_owned(),
            account: server.provides.as_ref()?.provider.kind().username(&account),
            start: *self.progress.data.killed_migrations.starts.get(name)?,
            sessions,
        })
    }
}

impl Step for EndSessions {
    fn key(&self) -> StepKey {
        StepKey::once((&self.service, &self.provider, self.start))
    }

    fn describe(&self) -> Description<'_> {
        Description::Actions(vec![
            END_SESSIONS.of(&self.provider, Some(&self.place.node)),
        ])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let (service, provider, place) = (&self.service, &self.provider, &self.place);
        let item = Item::Database {
            name: self.database.clone(),
            account: self.account.clone(),
        };
        let ended = if run.inputs.is_on_hold(&place.node) {
            Err(format!("{} is on hold", place.node))
        } else {
            run.data(provider)
                .act(|control, _| control.end_sessions(place, &item, self.start))?
                .map_err(|error| error.to_string())
        };
        let findings = match ended {
            Ok(ended) => [self.report_ended(&ended), self.report_unknown(&ended)],
            Err(cause) => [Some(self.warn_of_statement(&cause)), None],
        };
        for finding in findings.into_iter().flatten() {
            run.inputs.note(finding.of(service).on(&place.node));
        }
        Ok(())
    }
}

impl EndSessions {
    fn report_ended(&self, ended: &EndedSessions) -> Option<Finding> {
        let text = format!(
            "ended the statements of the migration of {} on {}",
            self.service, self.provider
        );
        let blockers: Vec<_> = ended.blockers.iter().map(String::as_str).collect();
        let finding = if blockers.is_empty() {
            FindingKind::Data.warning(format!("{text}, which were still running"))
        } else {
            let blockers = blockers.join(", ");
            FindingKind::Data
                .warning(format!(
                    "{text}, which waited for a table that {blockers} was using"
                ))
                .with_remedy("retry once that transaction has ended".to_owned())
        };
        (ended.count > 0).then_some(finding)
    }

    fn report_unknown(&self, ended: &EndedSessions) -> Option<Finding> {
        let named = ended.unknown.iter().take(MAX_NAMED_SESSIONS);
        let ids: Vec<_> = named.map(u64::to_string).collect();
        let cause = format!(
            "grid cannot tell whether these active sessions still have a client: {}",
            ids.join(", ")
        );
        (!ids.is_empty()).then(|| self.warn_of_statement(&cause))
    }

    fn warn_of_statement(&self, cause: &str) -> Finding {
        FindingKind::Data
            .warning(format!(
                "a statement of the migration of {} may still block a table on {}: {cause}",
                self.service, self.provider
            ))
            .with_remedy(format!(
                "look for it among the sessions of {} in `{}`, and end it with `{}`",
                self.account, self.sessions.list, self.sessions.end
            ))
    }
}
