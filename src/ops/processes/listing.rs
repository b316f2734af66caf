//! The processes of the probe with their figures, for `grid ps`.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use schemars::JsonSchema;
use serde::Serialize;

use super::servers::Server;
use super::{JobRun, ProcessState, Properties, TIMEOUT, UNIT_DIRECTORY, Unit, properties, units};
use crate::delivery::invocation::Invocation;
use crate::delivery::{Couriers, Secrets, Target};
use crate::mesh::Mesh;
use crate::mesh::application::{ProcessName, unit_prefix};
use crate::state::Release;
use crate::state::sent::Fleet;
use crate::state::steps::STOPPED_MARKER;
use crate::types::shell::ShellScript;
use crate::types::{MeshName, NodeName, ServiceName};

/// The processes and jobs in `run`, and the servers from `packages`.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub(crate) struct ProcessListing {
    /// In order of service, process, copy and machine. An unknown figure is omitted.
    pub processes: Vec<ListedProcess>,
    /// The cause for each machine that could not be queried. The state of its processes is `unknown`.
    pub failed: BTreeMap<NodeName, String>,
}

/// A process or job on one machine.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct ListedProcess {
    /// The service.
    pub service: ServiceName,
    /// The name in `run`. For a server, the kind of its provider, or its name in `units`.
    pub process: ProcessName,
    /// The number of the copy, from 2. Absent for the first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy: Option<u8>,
    /// The machine.
    pub node: NodeName,
    /// The state according to systemd.
    pub state: ProcessState,
    /// The time since the running process started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uptime_seconds: Option<u64>,
    /// A daemon's automatic restarts since the service was last applied or the machine started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restarts: Option<u32>,
    /// The number of those restarts that ended a hang.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hangs: Option<NonZeroU32>,
    /// The memory of the running process and its children, including their cached files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_bytes: Option<u64>,
    /// The CPU time that the running process and its children have used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu_milliseconds: Option<u64>,
    /// The last finished run of a job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_run: Option<JobRun>,
    /// The next run of a job, in RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub next_run: Option<Timestamp>,
}

/// Queries those of `nodes` whose release has a process, of `service` if one is named.
pub(crate) fn list(
    couriers: &Couriers,
    (mesh, fleet): (&Mesh, &Fleet),
    nodes: &BTreeSet<NodeName>,
    service: Option<&ServiceName>,
) -> ProcessListing {
    let machine = |node: &NodeName| {
        let release = &fleet.get(node)?.sent.as_ref()?.manifest;
        let is_selected = |unit: &Unit| service.is_none_or(|name| unit.service == *name);
        let mut units = all_units(&mesh.name, release);
        units.retain(|(unit, _)| is_selected(unit));
        let mut servers = Server::all(mesh, release);
        servers.retain(|server| is_selected(&server.unit));
        let target = Target::new(mesh, mesh.nodes.get(node)?);
        (!units.is_empty() || !servers.is_empty())
            .then(|| (target, (node.clone(), (units, servers))))
    };
    let (targets, machines): (Vec<_>, BTreeMap<_, _>) = nodes.iter().filter_map(machine).unzip();
    let prefix = match service {
        Some(name) => unit_prefix(&mesh.name, name),
        None => format!("grid.{}.", mesh.name),
    };
    let mut answers = Invocation::run_all(couriers, &targets, &Secrets::default(), |target| {
        let (units, servers) = machines.get(&target.node.name)?;
        let mut script = ShellScript::default();
        script.line("echo \"figures $(date +%s)\"");
        Server::query(servers, &mut script);
        if !units.is_empty() {
            script
                .set("prefix", &format!("{UNIT_DIRECTORY}/{prefix}"))
                .set("root", target.node.root.as_str())
                .include(crate::compose::probe::PROCESSES)
                .include(include_str!("figures.sh"));
        }
        Some(Invocation::of(&script, TIMEOUT))
    });
    let mut listing = ProcessListing::default();
    for (node, (mut units, servers)) in machines {
        units.extend(servers.into_iter().map(|server| (server.unit, false)));
        let answer = answers.remove(&node).transpose().unwrap_or_else(|error| {
            listing.failed.insert(node.clone(), error.cause);
            None
        });
        let found = parse(&node, units, &answer.unwrap_or_default());
        listing.processes.extend(found);
    }
    let processes = &mut listing.processes;
    processes
        .sort_by(|a, b| (&a.service, &a.process, a.copy).cmp(&(&b.service, &b.process, b.copy)));
    listing
}

/// Each unit, and whether `stopped` has it. The probe omits those, since they are not unhealthy.
fn all_units(mesh: &MeshName, release: &Release) -> Vec<(Unit, bool)> {
    let probed = units(&format!("{UNIT_DIRECTORY}/grid.{mesh}."), release);
    let mut all: Vec<_> = probed.into_iter().map(|unit| (unit, false)).collect();
    for (service, held) in &release.services {
        let names = held.command_names(service.as_str());
        let stopped = names.filter_map(|name| name.strip_prefix(STOPPED_MARKER)?.parse().ok());
        for process in stopped {
            let unit = Unit {
                stem: format!("{}{process}", unit_prefix(mesh, service)),
                service: service.clone(),
                process,
                copy: None,
            };
            all.push((unit, true));
        }
    }
    all
}

fn parse(node: &NodeName, units: Vec<(Unit, bool)>, answer: &str) -> Vec<ListedProcess> {
    let lines: Vec<_> = answer.lines().map(str::to_owned).collect();
    let now = (lines.iter()).find_map(|line| line.strip_prefix("figures ")?.parse().ok());
    let shown = properties(&lines);
    let listed = |(unit, is_stopped)| listed(node, unit, is_stopped, &shown, now);
    units.into_iter().filter_map(listed).collect()
}

/// `now` is the time on the machine, in seconds. `None` for an idle job whose timer is on another machine.
fn listed(
    node: &NodeName,
    unit: Unit,
    is_stopped: bool,
    shown: &Properties<'_>,
    now: Option<i64>,
) -> Option<ListedProcess> {
    let [own, timer] =
        ["service", "timer"].map(|kind| shown.get(format!("{}.{kind}", unit.stem).as_str()));
    let property = |name| own?.get(name).copied();
    let (service, process, copy) = (unit.service.clone(), unit.process.clone(), unit.copy);
    let status = unit.status(shown);
    let (restarts, hangs) =
        (status.as_ref()).map_or((0, None), |status| (status.restarts, status.hangs));
    let (state, last_run) = match status {
        // A stopped daemon has no unit.
        Some(_) if is_stopped && own.is_none() && now.is_some() => (ProcessState::Stopped, None),
        Some(status) => (status.state, status.last_run),
        None if is_stopped => (ProcessState::Stopped, None),
        None => return None,
    };
    let is_running = matches!(state, ProcessState::Running | ProcessState::Overdue);
    // Some versions of systemd print the largest number for an unknown figure.
    let figure = |name| {
        let number = property(name)?.parse::<u64>().ok()?;
        (is_running && number != u64::MAX).then_some(number)
    };
    let started = property("ExecMainStartTimestamp").and_then(parse_time);
    let uptime = now.zip(started).filter(|_| is_running);
    let is_daemon = property("Type").is_some_and(|kind| kind != "oneshot");
    Some(ListedProcess {
        service,
        process,
        copy,
        node: node.clone(),
        state,
        uptime_seconds: uptime
            .and_then(|(now, started)| now.checked_sub(started.as_second())?.try_into().ok()),
        restarts: (is_daemon && property("NRestarts").is_some()).then_some(restarts),
        hangs,
        memory_bytes: figure("MemoryCurrent"),
        cpu_milliseconds: figure("CPUUsageNSec").map(|nanoseconds| nanoseconds / 1_000_000),
        last_run,
        next_run: timer.and_then(|timer| parse_time(timer.get("NextElapseUSecRealtime")?)),
    })
}

/// Parses a time as systemd writes it.
pub(crate) fn parse_time(text: &str) -> Option<Timestamp> {
    let time = DateTime::strptime("%a %F %T UTC", text).ok()?;
    TimeZone::UTC.to_timestamp(time).ok()
}

#[cfg(test)]
mod tests;
