//! Takes a machine out of its load balancers, and returns it.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Results, Script, TrafficControl, fields, notes};
use crate::delivery::Target;
use crate::mesh::extensions::drain::{Drain, DrainMethod};
use crate::types::{Command, ServiceName};

const HAPROXY: &str = include_str!("haproxy.sh");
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
    pub notes: Vec<String>,
}

/// The longest run of one script.
fn time_limit(drain: &Drain) -> Duration {
    Duration::from_secs(drain.timeout_seconds).saturating_add(MARGIN)
}

/// `None` for another kind of balancer.
fn haproxy(drain: &Drain, action: &str, node: &str, address: &str) -> Option<Script> {
    let DrainMethod::Haproxy { backend } = &drain.method else {
        return None;
    };
    let (via, limit) = (drain.via.as_str(), drain.timeout_seconds.to_string());
    let arguments = [action, via, backend, node, address, &limit];
    Some(Script::new(HAPROXY, &arguments, time_limit(drain)))
}

impl Member<'_> {
    fn haproxy(self, action: &str) -> Option<Script> {
        let node = &self.machine.node;
        haproxy(self.drain, action, node.name.as_str(), node.host())
    }

    fn script(self, action: &str) -> Option<Script> {
        let command = match (&self.drain.method, action) {
            (DrainMethod::Haproxy { .. }, _) => return self.haproxy(action),
            (DrainMethod::Commands { disable, .. }, "disable") => disable,
            (DrainMethod::Commands { enable, .. }, _) => enable,
        };
        let (name, address) = (self.machine.node.name.as_str(), self.machine.node.host());
        let words = command.words().iter();
        let words = words.map(|word| word.replace("{node}", name).replace("{address}", address));
        let line = Command::new(words.collect()).ok()?.to_shell();
        let (via, service) = (self.drain.via.as_str(), self.service.as_str());
        let arguments = [action, via, service, name, address, &line];
        Some(Script::new(COMMANDS, &arguments, time_limit(self.drain)))
    }
}

impl TrafficControl {
    /// The longest time that [`Self::disable`] or [`Self::await_requests`] takes, with connecting.
    pub fn step_time(drain: &Drain) -> Duration {
        time_limit(drain).saturating_add(MARGIN)
    }

    fn run_if<T>(
        &self,
        balancers: &[Target],
        script: Option<Script>,
        parse: impl Fn(&str) -> T,
    ) -> Results<T> {
        script.map_or_else(Results::new, |script| self.run(balancers, &script, parse))
    }

    /// Stops new requests to the machine. Two calls must not overlap on one balancer.
    pub fn disable(&self, member: Member<'_>, balancers: &[Target]) -> Results<Disabled> {
        let is_haproxy = matches!(member.drain.method, DrainMethod::Haproxy { .. });
        self.run_if(balancers, member.script("disable"), |output| {
            // The output of a declared command means nothing.
            let output = if is_haproxy { output } else { "" };
            Disabled {
                is_last: fields(output, "last").next().is_some(),
                is_unlisted: fields(output, "unlisted").next().is_some(),
                notes: notes(output),
            }
        })
    }

    /// Waits for the machine's open requests, up to the timeout. Returns the notes of the machines that watched.
    pub fn await_requests(&self, member: Member<'_>, balancers: &[Target]) -> Results<Vec<String>> {
        if let Some(script) = member.haproxy("wait") {
            return self.run(balancers, &script, notes);
        }
        let limit = member.drain.timeout_seconds.to_string();
        let arguments = ["wait", member.service.as_str(), &limit];
        let script = Script::new(MACHINE, &arguments, time_limit(member.drain));
        self.run(std::slice::from_ref(member.machine), &script, notes)
    }

    /// Returns the machine to the balancers from which grid took it out.
    pub fn enable(&self, member: Member<'_>, balancers: &[Target]) -> Results<Vec<String>> {
        let is_haproxy = matches!(member.drain.method, DrainMethod::Haproxy { .. });
        self.run_if(balancers, member.script("enable"), |output| {
            notes(if is_haproxy { output } else { "" })
        })
    }

    /// The names and addresses of the servers that take requests. Empty unless the balancers are HAProxy.
    pub fn active_servers(&self, drain: &Drain, balancers: &[Target]) -> Results<BTreeSet<String>> {
        self.run_if(balancers, haproxy(drain, "list", "", ""), |output| {
            let words = fields(output, "up").flat_map(str::split_whitespace);
            words.map(str::to_owned).collect()
        })
    }

    /// Makes drains and maintenance outlast a reload of the balancer. A failure is ignored, since the reload may be
    /// the fix.
    pub fn before_reload(&self, drain: &Drain, balancer: &Target) {
        let script = haproxy(drain, "before-reload", "", "");
        self.run_if(std::slice::from_ref(balancer), script, |_| ());
    }

    /// Removes the state that [`Self::before_reload`] saved, which would be outdated at a later reload.
    pub fn after_reload(&self, drain: &Drain, balancer: &Target) {
        let script = haproxy(drain, "after-reload", "", "");
        self.run_if(std::slice::from_ref(balancer), script, |_| ());
    }

    /// Runs the check of the member's current release.
    pub fn check(&self, member: Member<'_>, timeout: Duration) -> Result<(), String> {
        let arguments = ["check", member.service.as_str(), "0"];
        let script = Script::new(MACHINE, &arguments, timeout);
        self.run_on(member.machine, &script).map(drop)
    }
}
