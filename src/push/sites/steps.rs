//! The steps that restart and read site daemons.

use std::collections::BTreeMap;

use super::diagnosis::{diagnose, has_daemon};
use crate::delivery::site_daemon::DaemonAction;
use crate::delivery::traffic::Operation;
use crate::delivery::{Dispatch, Secrets, StepKind, Target, failure};
use crate::push::action::{Action, ActionKind};
use crate::push::failures::Problem;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::types::text::short_list;
use crate::types::{AbsolutePath, FindingKind, NodeName, ServiceName, Severity};

const RESTART: ActionKind = ActionKind {
    name: "restart-site-daemons",
    verb: "restart the daemons of",
};
const READ: ActionKind = ActionKind {
    name: "read-site-daemons",
    verb: "look for faults of",
};

/// At least one daemon.
struct Daemons {
    service: ServiceName,
    state_directory: AbsolutePath,
    targets: Vec<Target>,
}

impl Daemons {
    fn describe(&self, kind: &ActionKind) -> Description<'_> {
        let action = kind.of(&self.service, None);
        let nodes = short_list(self.targets.iter().map(|target| &target.node.name));
        let description = format!("{} on {nodes}", action.description);
        Description::Actions(vec![Action {
            description,
            ..action
        }])
    }
}

impl Planner<'_> {
    pub fn restart_site_daemons(&self) -> Option<RestartDaemons> {
        let is_requested = self.inputs.deploy.restarts_site_daemons;
        self.daemons(|node| is_requested && self.options.names(node))
            .map(RestartDaemons)
    }

    pub fn read_site_daemon_faults(&self) -> Option<ReadDaemons> {
        let changed = &self.progress.sites.changed;
        let is_restarted =
            |node: &NodeName| self.inputs.deploy.restarts_site_daemons && self.options.names(node);
        self.daemons(|node| {
            self.inputs.inspects(node) || is_restarted(node) || changed.contains(node)
        })
        .map(ReadDaemons)
    }

    fn daemons(&self, is_wanted: impl Fn(&NodeName) -> bool) -> Option<Daemons> {
        let (signals, service) = self.mesh.site_service()?;
        if !self.tests_health || self.gate.is_shut() {
            return None;
        }
        let nodes = self.mesh.nodes.values().filter(|node| {
            is_wanted(&node.name) && self.is_available(&node.name) && has_daemon(self.state, node)
        });
        let targets: Vec<_> = nodes
            .filter_map(|node| self.inputs.target(&node.name))
            .collect();
        (!targets.is_empty()).then(|| Daemons {
            service,
            state_directory: signals.state.clone(),
            targets,
        })
    }
}

/// `apply` only starts a daemon, because a running one reloads its files.
pub(in crate::push) struct RestartDaemons(Daemons);

impl Step for RestartDaemons {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        self.0.describe(&RESTART)
    }

    /// Goes one by one and stops at a failure, so that a broken program does not take every site down.
    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let inputs = run.inputs;
        if inputs.remote.machines.is_dry_run() {
            return Ok(());
        }
        run.state.before_contact()?;
        let operation = Operation::SiteDaemon(DaemonAction::Restart, &self.0.state_directory);
        let mut has_failed = false;
        for target in &self.0.targets {
            let node = &target.node.name;
            if has_failed || inputs.gate.is_shut() {
                inputs.note(
                    FindingKind::Site
                        .warning(format!("the site daemon on {node} was not restarted"))
                        .on(node),
                );
                continue;
            }
            let mut results = inputs.remote.machines.run(
                operation,
                std::slice::from_ref(target),
                &Secrets::default(),
            );
            if let Some(Err(error)) = results.remove(node) {
                let cause = format!("failed to restart the site daemon: {}", error.cause);
                let mut found = failure(StepKind::Apply, cause);
                found.service = Some(self.0.service.clone());
                run.fail(node, Problem::Unwell(found));
                has_failed = true;
            } else {
                inputs.remark(format!("restarted the site daemon on {node}"));
            }
        }
        Ok(())
    }
}

/// Faults are only warnings, or one unreachable peer would block every push.
pub(in crate::push) struct ReadDaemons(Daemons);

impl Step for ReadDaemons {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        self.0.describe(&READ)
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let inputs = run.inputs;
        let machines = &*inputs.remote.machines;
        if machines.is_dry_run() {
            return Ok(());
        }
        run.state.before_contact()?;
        let mut sites = BTreeMap::<String, Vec<NodeName>>::new();
        for (node, health) in diagnose(
            machines,
            inputs.mesh,
            &run.state,
            &self.0.targets,
            inputs.options.today,
        ) {
            // The site's own `check` has just accepted a daemon that starts only after the push.
            let findings = health.findings.into_iter().filter(|_| health.has_started);
            for finding in findings.filter(|finding| finding.severity != Severity::Expected) {
                sites.entry(finding.message).or_default().push(node.clone());
            }
        }
        for (message, nodes) in sites {
            let text = format!("site on {}: {message}", short_list(nodes));
            inputs.note(FindingKind::Site.warning(text));
        }
        Ok(())
    }
}
