//! Acts on each machine of a batch once it is prepared: shares its assets, and drains it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use super::assets::AssetExchanges;
use crate::delivery::traffic::assets::{AssetDirectories, AssetReports, AssetScript};
use crate::delivery::traffic::{Member, ScriptError, TrafficControl};
use crate::delivery::{Outcome, SendHook, SendRequest, Target};
use crate::mesh::drain::DrainMethod;
use crate::push::batch::tasks::{DrainTask, Tasks};
use crate::types::{Finding, NodeName, ServiceName, Severity};

/// The time allowed for all copies of one service's assets.
const ASSETS_TIME: Duration = Duration::from_secs(3600);

const DRAIN_FAILED: &str = "failed to drain ";
const UNREACHABLE: &str = ", which is unreachable: ";

/// The balancer that a drain failed to reach. The journal and a halt keep only the text of a failure's cause.
pub(crate) fn unreached_balancer(cause: &str) -> Option<NodeName> {
    let (drain, _) = cause.strip_prefix(DRAIN_FAILED)?.split_once(UNREACHABLE)?;
    match drain.split(' ').collect::<Vec<_>>().as_slice() {
        [_, "from", _, "on", balancer] => NodeName::new(balancer).ok(),
        _ => None,
    }
}

/// The course of one send.
#[derive(Debug, Default)]
pub(super) struct SendLog {
    /// The services that the machine was about to restart or remove.
    pub disturbed: BTreeSet<ServiceName>,
    /// By service: the balancers that may have taken the machine out.
    pub disabled: BTreeMap<ServiceName, BTreeSet<NodeName>>,
    assets: AssetReports,
    /// Whether the hook stopped the send.
    pub is_vetoed: bool,
    pub outcome: Option<Outcome>,
    /// The notes that the outcome does not carry.
    pub notes: Vec<String>,
    pub warnings: Vec<Finding>,
}

#[derive(Debug)]
pub(in crate::push) struct BatchHook {
    pub(super) control: TrafficControl,
    pub(super) tasks: BTreeMap<NodeName, Tasks>,
    assets: AssetExchanges,
    logs: Mutex<BTreeMap<NodeName, SendLog>>,
    /// Held while a balancer is changed, so that two machines cannot each rely on the other.
    balancers: Mutex<()>,
}

impl BatchHook {
    pub fn new(
        control: TrafficControl,
        tasks: BTreeMap<NodeName, Tasks>,
        assets: AssetExchanges,
    ) -> Self {
        Self {
            assets,
            control,
            tasks,
            logs: Mutex::default(),
            balancers: Mutex::default(),
        }
    }

    fn log<T>(&self, node: &NodeName, edit: impl FnOnce(&mut SendLog) -> T) -> T {
        let mut logs = self.logs.lock().unwrap_or_else(PoisonError::into_inner);
        edit(logs.entry(node.clone()).or_default())
    }

    fn drains(&self, request: &SendRequest) -> impl Iterator<Item = (&ServiceName, &DrainTask)> {
        let tasks = self.tasks.get(&request.target.node.name).into_iter();
        tasks.flat_map(|tasks| &tasks.drains)
    }

    pub(super) fn take_log(&self, node: &NodeName) -> SendLog {
        self.log(node, std::mem::take)
    }

    /// Records the outcome of a send, and adds the notes to a successful one.
    pub fn observe(&self, node: &NodeName, outcome: &mut Outcome) {
        self.log(node, |log| {
            if let Outcome::Applied(applied) = outcome {
                applied.notes.append(&mut log.notes);
            }
            log.outcome = Some(outcome.clone());
        });
    }

    fn run(&self, request: &SendRequest, log: &mut SendLog) -> Result<(), String> {
        let Some(tasks) = self.tasks.get(&request.target.node.name) else {
            return Ok(());
        };
        for (service, assets) in &tasks.assets {
            if log.disturbed.contains(service) {
                let report = log.assets.remove(service);
                self.assets.share(
                    assets,
                    &self.control,
                    service,
                    request,
                    report,
                    &mut log.notes,
                );
            }
        }
        for (service, task) in &tasks.drains {
            if log.disturbed.contains(service) && !task.is_in_turn() {
                let member = Member {
                    service,
                    machine: &request.target,
                    drain: &task.drain,
                };
                self.drain(member, task, log)?;
            }
        }
        for drain in tasks.reloads.iter().filter(|drain| !drain.is_managed()) {
            if log.disturbed.contains(&drain.via) {
                self.control.before_reload(drain, &request.target);
            }
        }
        Ok(())
    }

    fn drain(&self, member: Member<'_>, task: &DrainTask, log: &mut SendLog) -> Result<(), String> {
        let (service, via) = (member.service, &task.drain.via);
        task.obstacle.clone().map_or(Ok(()), Err)?;
        if task.is_last {
            let note = format!("{service} was not drained: no other machine serves it");
            log.notes.push(note);
            return Ok(());
        }
        let failed = |balancer: &NodeName, error: &ScriptError| {
            let separator = if error.has_started { ": " } else { UNREACHABLE };
            let cause = &error.cause;
            format!("{DRAIN_FAILED}{service} from {via} on {balancer}{separator}{cause}")
        };
        let answers = {
            let _turn = self.balancers.lock();
            self.control
                .disable(member, &task.balancers, task.is_leaving)
        };
        let disabled = log.disabled.entry(service.clone()).or_default();
        let (mut watching, mut error) = (task.balancers.clone(), None);
        for (balancer, answer) in answers {
            let subject = format!("{via} on {balancer}");
            match answer {
                Ok(answer) if answer.is_last => {
                    watching.retain(|other| other.node.name != balancer);
                    let note = format!("{service} was not drained: {subject} has no other server");
                    log.notes.push(note);
                }
                Ok(answer) if answer.is_unlisted && task.is_leaving => {}
                Ok(answer) if answer.is_unlisted => log.notes.push(format!(
                    "{service} was not drained: {subject} has no server with this machine's name or address"
                )),
                Ok(answer) => {
                    watching.retain(|other| !answer.is_idle || other.node.name != balancer);
                    let notes = answer.notes.iter();
                    log.notes.extend(notes.map(|note| format!("{subject}: {note}")));
                    disabled.insert(balancer);
                }
                Err(failure) => {
                    let cause = failed(&balancer, &failure);
                    if task.retained.contains(&balancer) {
                        watching.retain(|other| other.node.name != balancer);
                        log.notes.push(cause);
                    } else {
                        error.get_or_insert(cause);
                    }
                    disabled.extend(failure.has_started.then_some(balancer));
                }
            }
        }
        error.map_or(Ok(()), Err)?;
        for (watcher, answer) in self.control.await_requests(member, &watching) {
            let notes = match answer.map_err(|failure| failed(&watcher, &failure)) {
                Err(cause) if task.retained.contains(&watcher) => {
                    log.notes.push(cause);
                    continue;
                }
                answer => answer?,
            };
            for note in notes {
                match note.severity {
                    Severity::Note => log.notes.push(format!(
                        "the drain of {service} timed out on {watcher}: {note}"
                    )),
                    _ => log.warnings.push(note.of(service)),
                }
            }
        }
        Ok(())
    }
}

impl SendHook for BatchHook {
    fn pause(&self, request: &SendRequest) -> Duration {
        let Some(tasks) = self.tasks.get(&request.target.node.name) else {
            return Duration::ZERO;
        };
        // In the worst case, every other machine of the batch has its turn first.
        let turns = u32::try_from(self.tasks.len() + 1).unwrap_or(u32::MAX);
        let drains = tasks.drains.values().map(|task| &task.drain);
        let drains = drains.chain(&tasks.reloads).map(TrafficControl::step_time);
        let assets = tasks.assets.values().map(|_| ASSETS_TIME);
        (drains.map(|time| time.saturating_mul(turns)))
            .chain(assets)
            .fold(Duration::ZERO, Duration::saturating_add)
    }

    fn before_disturbing(
        &self,
        request: &SendRequest,
        services: &BTreeSet<ServiceName>,
    ) -> Result<(), String> {
        let mut log = SendLog {
            disturbed: services.clone(),
            assets: self.take_log(&request.target.node.name).assets,
            ..SendLog::default()
        };
        let result = self.run(request, &mut log);
        log.is_vetoed = result.is_err();
        self.log(&request.target.node.name, |stored| *stored = log);
        result
    }

    fn asset_script(&self, request: &SendRequest) -> AssetScript {
        let tasks = self.tasks.get(&request.target.node.name).into_iter();
        AssetScript::of(
            tasks
                .flat_map(|tasks| &tasks.assets)
                .map(|(service, task)| AssetDirectories {
                    service,
                    paths: &task.paths,
                    release: Some(request.bundle.digest),
                }),
        )
    }

    fn observe_assets(&self, request: &SendRequest, reports: AssetReports) {
        self.log(&request.target.node.name, |log| log.assets = reports);
    }

    fn web_services(&self, request: &SendRequest) -> Vec<ServiceName> {
        let web_services = self.drains(request).filter(|(_, task)| task.is_in_turn());
        web_services.map(|(name, _)| name.clone()).collect()
    }

    fn hold(&self, request: &SendRequest, web_service: &ServiceName) -> Result<(), String> {
        let Some((service, task)) = self.drains(request).find(|(name, _)| *name == web_service)
        else {
            return Ok(());
        };
        let member = Member {
            service,
            machine: &request.target,
            drain: &task.drain,
        };
        let mut own = SendLog::default();
        let result = self.drain(member, task, &mut own);
        self.log(&request.target.node.name, |log| {
            // A second drain belongs to a rollback, which has another cause.
            log.is_vetoed |= result.is_err() && !log.disabled.contains_key(web_service);
            log.notes.append(&mut own.notes);
            log.warnings.append(&mut own.warnings);
            let disabled = log.disabled.entry(web_service.clone()).or_default();
            disabled.extend(own.disabled.into_values().flatten());
        });
        result
    }

    /// A balancer that does not answer says nothing about the version. The final test reports it.
    fn confirm_reach(&self, request: &SendRequest, service: &ServiceName) -> Result<(), String> {
        let node = &request.target.node.name;
        let task = self
            .tasks
            .get(node)
            .and_then(|tasks| tasks.drains.get(service));
        let Some((task, endpoint)) = task.and_then(|task| Some((task, task.endpoint?))) else {
            return Ok(());
        };
        let disabled = self.log(node, |log| {
            log.disabled.get(service).cloned().unwrap_or_default()
        });
        let mut balancers = task.balancers.clone();
        balancers.retain(|one| {
            disabled.contains(&one.node.name) && !task.retained.contains(&one.node.name)
        });
        let member = Member {
            service,
            machine: &request.target,
            drain: &task.drain,
        };
        for (balancer, answer) in self.control.lost_reach(member, &balancers, endpoint) {
            if let Ok(Some(cause)) = answer {
                let via = &task.drain.via;
                return Err(format!(
                    "{via} on {balancer} reached the previous version, but not this one at {cause}"
                ));
            }
        }
        Ok(())
    }

    fn expected_targets(&self) -> Vec<Target> {
        let (mut first, mut others) = (BTreeMap::new(), BTreeMap::new());
        for tasks in self.tasks.values() {
            let drains = tasks
                .drains
                .iter()
                .filter(|(name, task)| !task.is_last && tasks.changed.contains(*name));
            first.extend(
                drains
                    .flat_map(|(_, task)| &task.balancers)
                    .map(|target| (&target.node.name, target)),
            );
            for (name, task) in &tasks.assets {
                if tasks.changed.contains(name) && !self.assets.is_surveyed(name) {
                    others.extend(
                        task.holders
                            .iter()
                            .map(|holder| (&holder.node.name, holder)),
                    );
                }
            }
        }
        others.retain(|node, _| !first.contains_key(node));
        first
            .into_values()
            .chain(others.into_values())
            .cloned()
            .collect()
    }

    /// A failure is left to the end of the batch, which tries again. So is the wait for the balancer's own health check.
    fn after_activation(&self, request: &SendRequest, web_service: Option<&ServiceName>) {
        let node = &request.target.node.name;
        let drains = self
            .drains(request)
            .filter(|(name, task)| match web_service {
                Some(web_service) => *name == web_service,
                None => !task.is_leaving && !task.is_in_turn(),
            });
        for (service, task) in drains {
            let mut disabled =
                self.log(node, |log| log.disabled.remove(service).unwrap_or_default());
            let mut balancers = task.balancers.clone();
            balancers.retain(|balancer| disabled.contains(&balancer.node.name));
            let mut drain = task.drain.clone();
            if matches!(drain.method, DrainMethod::Haproxy { .. }) {
                drain.timeout_seconds = 0;
            }
            let _turn = self.balancers.lock();
            let answers = self.control.enable(
                Member {
                    service,
                    machine: &request.target,
                    drain: &drain,
                },
                &balancers,
            );
            for (balancer, answer) in answers {
                let Ok(mut notes) = answer else { continue };
                let warnings = notes.extract_if(.., |note| note.severity != Severity::Note);
                self.log(node, |log| {
                    log.warnings
                        .extend(warnings.map(|warning| warning.of(service)))
                });
                if notes.is_empty() {
                    disabled.remove(&balancer);
                }
            }
            self.log(node, |log| log.disabled.insert(service.clone(), disabled));
        }
    }
}
