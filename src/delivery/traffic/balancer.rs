//! Takes a machine out of its load balancers, and returns it.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Operation, Results, TrafficControl, fields, findings, notes};
use crate::delivery::Target;
use crate::delivery::invocation::Invocation;
use crate::delivery::protocol::message::sanitize;
use crate::mesh::drain::{Drain, DrainMethod};
use crate::types::shell::ShellScript;
use crate::types::{Command, Finding, ServiceName};

const HAPROXY: &str = include_str!("haproxy.sh");
const MANAGED: &str = include_str!("managed.sh");
const COMMANDS: &str = include_str!("commands.sh");
const MACHINE: &str = include_str!("machine.sh");

/// The time that a script may take beyond the drain's timeout.
const MARGIN: Duration = Duration::from_secs(30);

/// One service on one machine, as its balancers know it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Member<'a> {
    pub service: &'a ServiceName,
    pub machine: &'a Target,
    pub drain: &'a Drain,
}

/// A balancer's answer to [`TrafficControl::disable`].
#[derive(Debug)]
pub(crate) struct Disabled {
    /// The balancer has no other server, so the machine stays in it.
    pub is_last: bool,
    /// The balancer has no server for the machine.
    pub is_unlisted: bool,
    /// The machine has no open request, so no wait is needed.
    pub is_idle: bool,
    pub notes: Vec<String>,
}

/// The place at which the balancers must find a service after a send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub port: u16,
    /// Whether the balancers' current health check applies to the new version too.
    pub has_same_check: bool,
}

/// The longest run of one script.
fn time_limit(drain: &Drain) -> Duration {
    Duration::from_secs(drain.timeout_seconds).saturating_add(MARGIN)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BalancerAction {
    List,
    Disable,
    /// Like [`Self::Disable`], for a machine that does not return soon, so no request may wait for it.
    Withdraw,
    /// Like [`Self::Disable`], for the pause of a move: a managed balancer never returns the machine by itself.
    Hold,
    Wait,
    Enable,
    BeforeReload,
    AfterReload,
    Health,
    /// Only for a managed balancer, after [`Self::Disable`].
    Reach(Endpoint),
}

impl BalancerAction {
    fn word(self) -> &'static str {
        match self {
            Self::List => "list",
            Self::Disable => "disable",
            Self::Withdraw => "withdraw",
            Self::Hold => "hold",
            Self::Wait => "wait",
            Self::Enable => "enable",
            Self::BeforeReload => "before-reload",
            Self::AfterReload => "after-reload",
            Self::Health => "health",
            Self::Reach(_) => "reach",
        }
    }
}

/// `None` for another kind of balancer.
pub(super) fn haproxy(
    drain: &Drain,
    action: BalancerAction,
    node: &str,
    address: &str,
) -> Option<Invocation> {
    let DrainMethod::Haproxy {
        backend,
        is_managed,
    } = &drain.method
    else {
        return None;
    };
    let (via, limit) = (drain.via.as_str(), drain.timeout_seconds.to_string());
    let endpoint = match action {
        BalancerAction::Reach(new) => vec![new.port.to_string(), new.has_same_check.to_string()],
        _ => Vec::new(),
    };
    let mut arguments = vec![action.word(), via, backend, node, address, &limit];
    arguments.extend(endpoint.iter().map(String::as_str));
    let source = if *is_managed {
        let streams = ShellScript::default()
            .include(crate::shell_library::STREAMS)
            .finish();
        // A transient unit runs these functions too.
        let copy = ShellScript::default()
            .set("streams_source", &streams)
            .finish();
        [HAPROXY, &streams, &copy, MANAGED, "main"].concat()
    } else {
        [HAPROXY, "main"].concat()
    };
    Some(Invocation::new(&source, &arguments, time_limit(drain)))
}

impl Member<'_> {
    pub(super) fn invocation(self, action: BalancerAction) -> Option<Invocation> {
        let (name, address) = (self.machine.node.name.as_str(), self.machine.node.host());
        let (via, service) = (self.drain.via.as_str(), self.service.as_str());
        let limit = self.drain.timeout_seconds.to_string();
        let command = match (&self.drain.method, action) {
            (DrainMethod::Haproxy { .. }, _) => return haproxy(self.drain, action, name, address),
            (_, BalancerAction::Wait) => {
                return Some(Invocation::new(
                    MACHINE,
                    &[service, &limit],
                    time_limit(self.drain),
                ));
            }
            (
                DrainMethod::Commands { disable, .. },
                BalancerAction::Disable | BalancerAction::Withdraw,
            ) => disable,
            (DrainMethod::Commands { enable, .. }, _) => enable,
        };
        let words = command.words().iter();
        let words = words.map(|word| word.replace("{node}", name).replace("{address}", address));
        let line = Command::new(words.collect()).ok()?.to_shell();
        let word = if action == BalancerAction::Enable {
            "enable"
        } else {
            "disable"
        };
        let arguments = [word, via, service, name, address, &line];
        Some(Invocation::new(
            COMMANDS,
            &arguments,
            time_limit(self.drain),
        ))
    }
}

impl TrafficControl {
    /// The longest time that [`Self::disable`] or [`Self::await_requests`] takes, with connecting.
    pub fn step_time(drain: &Drain) -> Duration {
        time_limit(drain).saturating_add(MARGIN)
    }

    /// Stops new requests to the machine. Two calls must not overlap on one balancer.
    pub fn disable(
        &self,
        member: Member<'_>,
        balancers: &[Target],
        is_leaving: bool,
    ) -> Results<Disabled> {
        let action = if is_leaving {
            BalancerAction::Withdraw
        } else {
            BalancerAction::Disable
        };
        let is_haproxy = matches!(member.drain.method, DrainMethod::Haproxy { .. });
        self.run(balancers, Operation::Member(action, member), |output| {
            // The output of a declared command means nothing.
            let output = if is_haproxy { output } else { "" };
            Disabled {
                is_last: fields(output, "last").next().is_some(),
                is_unlisted: fields(output, "unlisted").next().is_some(),
                is_idle: fields(output, "idle").next().is_some(),
                notes: notes(output),
            }
        })
    }

    /// Makes managed balancers hold the machine's new requests. Each answers whether no request is open.
    pub fn hold(&self, member: Member<'_>, balancers: &[Target]) -> Results<bool> {
        let is_idle = |output: &str| fields(output, "idle").next().is_some();
        self.run(
            balancers,
            Operation::Member(BalancerAction::Hold, member),
            is_idle,
        )
    }

    /// Waits for the machine's open requests, up to the timeout. Returns the notes of the machines that watched.
    pub fn await_requests(
        &self,
        member: Member<'_>,
        balancers: &[Target],
    ) -> Results<Vec<Finding>> {
        let watchers = match member.drain.method {
            DrainMethod::Haproxy { .. } => balancers,
            DrainMethod::Commands { .. } => std::slice::from_ref(member.machine),
        };
        self.run(
            watchers,
            Operation::Member(BalancerAction::Wait, member),
            findings,
        )
    }

    /// The cause for each balancer that reached the machine before its drain, and does not reach `endpoint`.
    pub fn lost_reach(
        &self,
        member: Member<'_>,
        balancers: &[Target],
        endpoint: Endpoint,
    ) -> Results<Option<String>> {
        self.run(
            balancers,
            Operation::Member(BalancerAction::Reach(endpoint), member),
            |output| fields(output, "unreached").next().map(sanitize),
        )
    }

    /// Returns the machine to the balancers from which grid took it out.
    pub fn enable(&self, member: Member<'_>, balancers: &[Target]) -> Results<Vec<Finding>> {
        let is_haproxy = matches!(member.drain.method, DrainMethod::Haproxy { .. });
        self.run(
            balancers,
            Operation::Member(BalancerAction::Enable, member),
            |output| findings(if is_haproxy { output } else { "" }),
        )
    }

    /// The names and addresses of the servers that take requests. Empty unless the balancers are HAProxy.
    pub fn active_servers(&self, drain: &Drain, balancers: &[Target]) -> Results<BTreeSet<String>> {
        self.run(
            balancers,
            Operation::Backend(BalancerAction::List, drain),
            |output| {
                let words = fields(output, "up").flat_map(str::split_whitespace);
                words.map(str::to_owned).collect()
            },
        )
    }

    /// Makes drains and maintenance outlast a reload of the balancer. A failure is ignored, since the reload may be
    /// the fix.
    pub fn before_reload(&self, drain: &Drain, balancer: &Target) {
        let operation = Operation::Backend(BalancerAction::BeforeReload, drain);
        self.run(std::slice::from_ref(balancer), operation, |_| ());
    }

    /// Removes the state that [`Self::before_reload`] saved, which would be outdated at a later reload.
    pub fn after_reload(&self, drain: &Drain, balancer: &Target) {
        let operation = Operation::Backend(BalancerAction::AfterReload, drain);
        self.run(std::slice::from_ref(balancer), operation, |_| ());
    }
}
