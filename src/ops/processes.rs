//! Reads the journal and the state of the processes in `run`.

pub(crate) mod listing;
mod servers;

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;

use crate::delivery::invocation::Invocation;
use crate::delivery::{Couriers, Secrets, Target};
use crate::mesh::application::ProcessName;
use crate::mesh::backup::BACKUP_SERVICE;
use crate::mesh::copies::{copy_name, parse_copy_name};
use crate::state::Release;
use crate::types::shell::ShellScript;
use crate::types::{MeshName, NodeName, ServiceName};

const UNIT_DIRECTORY: &str = "/etc/systemd/system";
const TIMEOUT: Duration = Duration::from_secs(30);

/// The options of `grid logs`.
pub(crate) struct JournalQuery<'a> {
    /// Unit names or patterns.
    pub units: Vec<String>,
    /// A time as in systemd.time(7), or a duration before now.
    pub since: Option<&'a str>,
    pub lines: Option<u32>,
    pub follows: bool,
}

impl JournalQuery<'_> {
    pub fn command(&self) -> Vec<String> {
        let fixed = [
            "journalctl",
            "--quiet",
            "--no-pager",
            "--no-hostname",
            "--output=short-iso",
        ];
        let mut words = Vec::from(fixed.map(str::to_owned));
        words.extend(self.units.iter().map(|unit| format!("--unit={unit}")));
        words.extend(self.since.map(|time| {
            let is_duration = time.starts_with(|c: char| c.is_ascii_digit())
                && time.chars().all(|c| c.is_ascii_alphanumeric());
            format!("--since={}{time}", if is_duration { "-" } else { "" })
        }));
        let follow = if self.follows { "--follow" } else { "" };
        if let (Some(lines @ 1..), Some(_)) = (self.lines, self.since) {
            // With --since, systemd 252 takes --lines from the start, so the first of the last lines is looked up.
            let script = format!(
                r#"first=$("$@" --reverse --lines={lines} --show-cursor | sed -n '$s/^-- cursor: //p')
for word; do shift; case $word in --since=*) word=${{first:+--cursor=}}${{first:-$word}} ;; esac; set -- "$@" "$word"; done
exec "$@" --lines=all {follow}"#
            );
            return ["sh", "-c", &script, "sh"]
                .map(str::to_owned)
                .into_iter()
                .chain(words)
                .collect();
        }
        words.push(match (self.lines, self.since) {
            (Some(lines), _) => format!("--lines={lines}"),
            (None, Some(_)) => "--lines=all".to_owned(),
            (None, None) => "--lines=100".to_owned(),
        });
        words.extend(self.follows.then(|| follow.to_owned()));
        words
    }
}

/// A process on one machine.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(crate) struct ProcessStatus {
    /// The service.
    pub service: ServiceName,
    /// The name in `run`.
    pub process: ProcessName,
    /// The number of the copy, from 2. Absent for the first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy: Option<u8>,
    /// The state according to systemd.
    pub state: ProcessState,
    /// The number of automatic restarts since the service was last applied or the machine started.
    pub restarts: u32,
    /// The number of those restarts that ended a hang.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hangs: Option<NonZeroU32>,
    /// The last finished run of a scheduled process.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_run: Option<JobRun>,
}

impl ProcessStatus {
    pub fn name(&self) -> String {
        copy_name(&self.process, self.copy.unwrap_or(1))
    }
}

/// A finished run of a scheduled process.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(crate) struct JobRun {
    /// The result according to systemd, such as `success`, `exit-code` or `timeout`.
    pub result: String,
    /// The time, as systemd writes it.
    pub ended: String,
}

/// The state of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ProcessState {
    /// The process is running.
    Running,
    /// The process waits for its next scheduled run.
    Scheduled,
    /// A run is still going at the time of the next one, which starts as soon as it ends.
    Overdue,
    /// The process has exited and is about to start again.
    Restarting,
    /// The process, or its last scheduled run, failed.
    Failed,
    /// The process, or its timer, was stopped.
    Stopped,
    /// systemd could not be queried.
    Unknown,
}

impl ProcessState {
    pub fn is_healthy(self) -> bool {
        matches!(self, Self::Running | Self::Scheduled)
    }

    pub fn word(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Scheduled => "scheduled",
            Self::Overdue => "overdue",
            Self::Restarting => "restarting",
            Self::Failed => "failed",
            Self::Stopped => "stopped",
            Self::Unknown => "unknown",
        }
    }
}

/// The state of the processes in each target's release. Machines without any are not contacted.
pub(crate) fn probe(
    couriers: &Couriers,
    mesh: &MeshName,
    machines: &[(Target, &Release)],
) -> BTreeMap<NodeName, Vec<ProcessStatus>> {
    let prefix = format!("{UNIT_DIRECTORY}/grid.{mesh}.");
    let machines = machines
        .iter()
        .map(|(target, release)| (target, units(&prefix, release)));
    let machines: Vec<_> = machines.filter(|(_, units)| !units.is_empty()).collect();
    let mut script = ShellScript::default();
    script
        .set("prefix", &prefix)
        .include(crate::compose::probe::PROCESSES);
    let targets: Vec<_> = machines
        .iter()
        .map(|(target, _)| Target::clone(target))
        .collect();
    let mut answers = Invocation::run_all(couriers, &targets, &Secrets::default(), |_| {
        Some(Invocation::of(&script, TIMEOUT))
    });
    let statuses = |(target, units): (&Target, Vec<Unit>)| {
        // After any failure the states are unknown.
        let answer = answers.remove(&target.node.name).and_then(Result::ok);
        let lines: Vec<_> = answer
            .unwrap_or_default()
            .lines()
            .map(str::to_owned)
            .collect();
        let shown = properties(&lines);
        let statuses = units.into_iter().filter_map(|unit| unit.status(&shown));
        (target.node.name.clone(), statuses.collect::<Vec<_>>())
    };
    machines.into_iter().map(statuses).collect()
}

/// The properties of each unit, by its name.
type Properties<'a> = BTreeMap<&'a str, BTreeMap<&'a str, &'a str>>;

/// Parses the output of `systemctl show`, which has a paragraph for each unit. A later one may amend it.
fn properties(lines: &[String]) -> Properties<'_> {
    let mut units = Properties::new();
    for paragraph in lines.split(String::is_empty) {
        let pairs = paragraph.iter().filter_map(|line| line.split_once('='));
        let unit: BTreeMap<_, _> = pairs.collect();
        if let Some(&id) = unit.get("Id") {
            units.entry(id).or_default().extend(unit);
        }
    }
    units
}

/// A generated service unit.
struct Unit {
    service: ServiceName,
    process: ProcessName,
    /// `None` for the first.
    copy: Option<u8>,
    /// The unit's name without `.service`.
    stem: String,
}

fn units(prefix: &str, release: &Release) -> Vec<Unit> {
    let files = release
        .services
        .values()
        .flat_map(|service| service.files.iter());
    let paths = files.filter_map(|file| file.install.as_ref()?.as_str().strip_suffix(".service"));
    let unit = |path: &str| {
        let (service, name) = path.strip_prefix(prefix)?.split_once('.')?;
        let (process, copy) = parse_copy_name(name)?;
        Some(Unit {
            service: service.parse().ok()?,
            process,
            copy: (copy > 1).then_some(copy),
            stem: path.rsplit('/').next()?.to_owned(),
        })
    };
    let is_stopped = |unit: &Unit| {
        let held = release.services.get(&unit.service);
        held.is_some_and(|held| held.stops_process(&unit.service, &unit.process))
    };
    // The backup job writes its own units, so that their failure fails no send.
    let backup = format!("{prefix}{BACKUP_SERVICE}.{}", release.node);
    let has_backup = release.services.contains_key(BACKUP_SERVICE);
    paths
        .chain(has_backup.then_some(backup.as_str()))
        .filter_map(unit)
        .filter(|unit| !is_stopped(unit))
        .collect()
}

impl Unit {
    /// `None` for an idle job whose timer is on another machine.
    fn status(self, shown: &Properties<'_>) -> Option<ProcessStatus> {
        let property = |kind: &str, name: &str| {
            let unit = shown.get(format!("{}.{kind}", self.stem).as_str());
            unit.and_then(|unit| unit.get(name).copied())
        };
        let is_job = property("service", "Type") == Some("oneshot");
        let state = match (
            property("service", "ActiveState"),
            property("timer", "ActiveState"),
        ) {
            (None, _) => ProcessState::Unknown,
            _ if property("service", "SubState") == Some("auto-restart") => {
                ProcessState::Restarting
            }
            _ if property("service", "Overdue").is_some() => ProcessState::Overdue,
            (Some("active" | "activating" | "reloading"), _) => ProcessState::Running,
            (Some("failed"), _) => ProcessState::Failed,
            (_, Some("active")) if property("service", "JournalResult").is_some() => {
                ProcessState::Failed
            }
            (_, Some("active")) => ProcessState::Scheduled,
            (_, None) if is_job => return None,
            _ => ProcessState::Stopped,
        };
        let count = |name| property("service", name).and_then(|count| count.parse().ok());
        let hangs: u32 = count("Hangs").unwrap_or(0);
        let ended = property("service", "ExecMainExitTimestamp")
            .filter(|time| is_job && !["", "n/a"].contains(time));
        let last_run = ended
            .zip(property("service", "Result"))
            .map(|(ended, result)| JobRun {
                result: clean(result),
                ended: clean(ended),
            });
        let last_run = last_run.or_else(|| {
            let ended = jiff::Timestamp::from_microsecond(
                property("service", "JournalTime")?.parse().ok()?,
            )
            .ok()?;
            let result = clean(property("service", "JournalResult").unwrap_or("success"));
            Some(JobRun {
                result,
                ended: ended.strftime("%a %F %T UTC").to_string(),
            })
        });
        Some(ProcessStatus {
            last_run,
            service: self.service,
            process: self.process,
            copy: self.copy,
            state,
            restarts: hangs.saturating_add(count("NRestarts").unwrap_or(0)),
            hangs: NonZeroU32::new(hangs),
        })
    }
}

fn clean(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(64).collect()
}
