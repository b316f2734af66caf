//! The trait through which a push sends to machines and operates their balancers and assets.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::assets::{AssetAction, AssetDirectories};
use super::balancer::{BalancerAction, Member, haproxy};
use super::connections::{self, Destinations};
use super::health::{BackendTest, HealthTest};
use super::tunnel::TunnelAction;
use super::visit::Visit;
use super::{Results, ScriptError};
use crate::delivery::invocation::Invocation;
use crate::delivery::site_daemon::DaemonAction;
use crate::delivery::{
    Couriers, DeliveryEvent, Dispatch, Outcome, Progress, Secrets, SendHook, SendRequest, StepKind,
    Target, failure, relay,
};
use crate::login::{Login, LoginResult};
use crate::mesh::drain::Drain;
use crate::types::{AbsolutePath, Digest, NodeName, parallel};

const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
const NAMES_TIMEOUT: Duration = Duration::from_secs(30);
const APPEND_NAME: &str = r#"root=${GRID_RELEASE%/current}
umask 022
mkdir -p "$root" && echo "$2" >>"$root/$1" && cat "$root/$1""#;
const REMOVE_NAMES: &str = r#"rm -f "${GRID_RELEASE%/current}/$1""#;
const UNSUPPORTED: &str = "`drain`, `assets` and `soak` need `Dispatch::couriers`, which this dispatcher does not implement";

#[derive(Debug, Clone, Copy)]
pub(crate) enum Operation<'a> {
    /// Concerns one machine of a drained service.
    Member(BalancerAction, Member<'a>),
    /// Concerns a whole backend.
    Backend(BalancerAction, &'a Drain),
    Assets(AssetAction<'a>, AssetDirectories<'a>),
    MachineHealth(&'a HealthTest),
    BackendHealth(&'a BackendTest),
    Visit(&'a Visit),
    /// Reads the journal of the visited service.
    Journal(&'a Visit),
    /// Appends the machine's name to this file in its root, and prints the file.
    AppendName(&'a str),
    RemoveNames(&'a str),
    /// Concerns the site daemon with this state directory.
    SiteDaemon(DaemonAction, &'a AbsolutePath),
    /// Only logs in.
    Reach,
    /// Runs the firewall's script with these arguments.
    Firewall(&'a [&'a str]),
    Connect(&'a Destinations),
    Listeners,
    Tunnel(TunnelAction<'a>),
    ScheduledRuns,
    /// Prints these variables of the services' environment files, which may be secrets.
    Variables(&'a [&'a str]),
}

impl Operation<'_> {
    /// The output of a success.
    pub fn assumed_output(self) -> String {
        let members = match self {
            Self::BackendHealth(test) => test.members.as_slice(),
            _ => &[],
        };
        members.iter().fold("end\n".to_owned(), |text, member| {
            format!("{text}listed {}\n", member.node.name)
        })
    }
}

type OnEvent<'a> = &'a mut dyn FnMut(&NodeName, DeliveryEvent);

pub(crate) trait Machines: std::fmt::Debug + Send + Sync {
    /// Like [`Dispatch::send`], and calls `hook` for each prepared machine.
    fn send(
        &self,
        dispatch: &mut dyn Dispatch,
        requests: Vec<SendRequest>,
        hook: Option<Arc<dyn SendHook>>,
        on_event: OnEvent<'_>,
    );

    /// The output of `operation` on each target to which it applies. `secrets` are redacted from errors.
    fn run(
        &self,
        operation: Operation<'_>,
        targets: &[Target],
        secrets: &Secrets,
    ) -> Results<String>;

    /// Whether [`Self::stand_by`] works. Without that, a service counts as prepared once it can be composed.
    fn can_stand_by(&self) -> bool {
        false
    }

    /// Sends releases that the machines only prepare.
    fn stand_by(&self, _requests: Vec<SendRequest>) -> BTreeMap<NodeName, Outcome> {
        BTreeMap::new()
    }

    /// Starts to log in to these machines over SSH, in the background.
    fn open_sessions(&self, _targets: Vec<Target>) {}

    /// Starts to build these releases in the background.
    fn build_early(&self, _requests: Vec<SendRequest>) {}

    /// Waits for the early builds of these releases, and discards any other on their machines.
    fn finish_early_builds(&self, _releases: &BTreeMap<NodeName, Digest>) {}

    /// Stops and deletes the early builds that no send has used.
    fn discard_early_builds(&self) {}

    /// Makes each machine's logins, and returns their results in the same order.
    fn log_in(&self, sessions: Vec<(Target, Vec<Login>)>) -> BTreeMap<NodeName, Vec<LoginResult>> {
        let assume = |(target, logins): (Target, Vec<Login>)| {
            (target.node.name.clone(), vec![Ok(()); logins.len()])
        };
        sessions.into_iter().map(assume).collect()
    }

    /// Opens a TCP connection from the controller, and closes it.
    fn connect(&self, _host: &str, _port: u16) -> std::io::Result<()> {
        Ok(())
    }

    /// Lets time pass for the machines.
    fn sleep(&self, time: Duration) {
        std::thread::sleep(time);
    }

    /// Whether [`Self::run`] can test health. Without that, only the checks of a send count.
    fn tests_health(&self) -> bool {
        true
    }

    /// Whether operations only pretend to succeed.
    fn is_dry_run(&self) -> bool {
        false
    }
}

impl Machines for Couriers {
    fn can_stand_by(&self) -> bool {
        true
    }

    fn stand_by(&self, requests: Vec<SendRequest>) -> BTreeMap<NodeName, Outcome> {
        let mut outcomes = BTreeMap::new();
        Dispatch::send(&mut self.clone(), requests, &mut |node, event| {
            if let DeliveryEvent::Settled(outcome) = event {
                outcomes.insert(node.clone(), outcome);
            }
        });
        outcomes
    }

    fn open_sessions(&self, targets: Vec<Target>) {
        self.worker().early_sessions.open(self, targets);
    }

    fn build_early(&self, requests: Vec<SendRequest>) {
        let worker = self.worker();
        worker.early_builds.start(&worker, requests);
    }

    fn finish_early_builds(&self, releases: &BTreeMap<NodeName, Digest>) {
        let worker = self.worker();
        worker.early_builds.finish(&worker, releases);
    }

    fn discard_early_builds(&self) {
        let worker = self.worker();
        worker.early_builds.discard(&worker, |_| true);
    }

    fn send(
        &self,
        dispatch: &mut dyn Dispatch,
        requests: Vec<SendRequest>,
        hook: Option<Arc<dyn SendHook>>,
        on_event: OnEvent<'_>,
    ) {
        let Some(hook) = hook else {
            return dispatch.send(requests, on_event);
        };
        let mut expected = Some(hook.expected_targets());
        let mut couriers = self.clone().with_send_hook(hook);
        Dispatch::send(&mut couriers, requests, &mut |node, event| {
            // Logs in while the machines prepare. By the first step, the sends have taken their own sessions.
            let has_begun = matches!(event, DeliveryEvent::Progress(Progress::Step { .. }));
            if let Some(targets) = expected.take_if(|_| has_begun) {
                self.open_sessions(targets);
            }
            on_event(node, event);
        });
    }

    fn run(
        &self,
        operation: Operation<'_>,
        targets: &[Target],
        secrets: &Secrets,
    ) -> Results<String> {
        // A drain syncs only its own mark, because visitors may be waiting.
        let is_durable = match operation {
            Operation::Member(action, _) => matches!(
                action,
                BalancerAction::Enable | BalancerAction::Withdraw | BalancerAction::Hold
            ),
            Operation::Assets(action, _) => matches!(action, AssetAction::Add(_)),
            _ => false,
        };
        let invocation = |target: &Target| match operation {
            Operation::Member(action, member) => member.invocation(action),
            Operation::Backend(action, drain) => haproxy(drain, action, "", ""),
            Operation::Assets(action, directories) => Some(directories.invocation(action)),
            Operation::MachineHealth(test) => test.invocation(target),
            Operation::BackendHealth(test) => test.invocation(),
            Operation::AppendName(file) => Some(Invocation::new(
                APPEND_NAME,
                &[file, target.node.name.as_str()],
                NAMES_TIMEOUT,
            )),
            Operation::Visit(visit) => Some(visit.request()),
            Operation::Journal(visit) => Some(visit.journal()),
            Operation::SiteDaemon(action, state) => {
                Some(action.invocation(state, &target.node.name))
            }
            Operation::ScheduledRuns => Some(super::runs::invocation(target)),
            Operation::Variables(names) => Some(super::variables::invocation(names)),
            Operation::Reach => Some(Invocation::new(":", &[], LOGIN_TIMEOUT)),
            Operation::Firewall(arguments) => Some(super::firewall::invocation(arguments)),
            Operation::Connect(destinations) => connections::invocation(destinations, target),
            Operation::Listeners => Some(super::listeners::invocation()),
            Operation::Tunnel(action) => action.invocation(target),
            Operation::RemoveNames(file) => {
                Some(Invocation::new(REMOVE_NAMES, &[file], NAMES_TIMEOUT))
            }
        };
        Invocation::run_all(self, targets, secrets, |target| {
            Some(invocation(target)?.durable_if(is_durable))
        })
    }

    fn log_in(&self, sessions: Vec<(Target, Vec<Login>)>) -> BTreeMap<NodeName, Vec<LoginResult>> {
        let run = |(target, logins): (Target, Vec<Login>)| {
            (
                target.node.name.clone(),
                relay::log_in(self, &target, &logins),
            )
        };
        let most_logins = sessions.iter().map(|(_, logins)| logins.len()).max();
        let limit = relay::max_sessions(most_logins.unwrap_or(1)).min(self.worker().parallel());
        parallel::map(sessions, limit, run).into_iter().collect()
    }

    fn connect(&self, host: &str, port: u16) -> std::io::Result<()> {
        super::public_ports::connect(host, port)
    }
}

/// A [`Dispatch`] that can only send and query. A dry run assumes that operations succeed.
#[derive(Debug)]
pub(crate) struct PlainDispatch {
    pub is_dry_run: bool,
    /// Whether the mesh relies on operations. Health is then tested, so that the push fails rather than skips a test.
    pub needs_operations: bool,
}

impl Machines for PlainDispatch {
    fn is_dry_run(&self) -> bool {
        self.is_dry_run
    }

    fn send(
        &self,
        dispatch: &mut dyn Dispatch,
        mut requests: Vec<SendRequest>,
        hook: Option<Arc<dyn SendHook>>,
        on_event: OnEvent<'_>,
    ) {
        let hook = hook.filter(|_| !self.is_dry_run);
        let pauses = |request: &mut SendRequest| {
            hook.as_ref()
                .is_some_and(|hook| !hook.pause(request).is_zero())
        };
        for request in requests.extract_if(.., pauses) {
            let refused = Outcome::Refused(failure(StepKind::Start, UNSUPPORTED));
            on_event(&request.target.node.name, DeliveryEvent::Settled(refused));
        }
        dispatch.send(requests, on_event);
    }

    fn run(&self, operation: Operation<'_>, targets: &[Target], _: &Secrets) -> Results<String> {
        match operation {
            Operation::Backend(..) | Operation::AppendName(_) => Results::new(),
            _ if self.is_dry_run => targets
                .iter()
                .map(|target| (target.node.name.clone(), Ok(operation.assumed_output())))
                .collect(),
            _ => ScriptError::on_all(targets, UNSUPPORTED),
        }
    }

    fn sleep(&self, _: Duration) {}

    fn tests_health(&self) -> bool {
        self.needs_operations
    }
}
