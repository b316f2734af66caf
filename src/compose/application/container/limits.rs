//! Translates systemd's resource limits into options of `docker run`, since a container is outside its unit's group.
//!
//! A directive goes either to the engine or to the unit. In the unit, a tight limit would stop the engine's client.

use std::collections::BTreeMap;

use crate::mesh::application::{Process, UnitSection};

const UNLIMITED: &str = "-1";
/// The engines' default period, in microseconds.
const CPU_PERIOD: f64 = 100_000.0;
/// The starts of the names of systemd's resource directives.
const RESOURCE_PREFIXES: [&str; 8] = [
    "Memory",
    "CPU",
    "Allowed",
    "IO",
    "Tasks",
    "Limit",
    "IPAddress",
    "Nice",
];
/// The resources of `Limit…=` that both engines know, and that are counts or sizes.
const ULIMITS: [&str; 10] = [
    "CORE",
    "DATA",
    "FSIZE",
    "LOCKS",
    "MEMLOCK",
    "MSGQUEUE",
    "NOFILE",
    "NPROC",
    "SIGPENDING",
    "STACK",
];

/// The declared `[Service]` directives of a process.
pub(crate) struct Limits<'a> {
    /// The engine's options, each one word. The launcher resolves a percentage.
    pub options: Vec<String>,
    /// The directives that became options.
    pub translated: Vec<&'a str>,
    /// The directives that stay in the unit.
    pub remaining: Vec<&'a str>,
}

impl<'a> Limits<'a> {
    pub fn of(process: &'a Process) -> Self {
        let lines = process.directives.get(&UnitSection::Service).into_iter();
        Self::parse(lines.flatten().map(String::as_str).collect())
    }

    fn parse(lines: Vec<&'a str>) -> Self {
        // The last value of a directive counts.
        let values: BTreeMap<_, _> = lines
            .iter()
            .filter_map(|line| line.split_once('='))
            .collect();
        let memory = values.get("MemoryMax").and_then(|value| size(value));
        let options: BTreeMap<&str, String> = values
            .into_iter()
            .filter_map(|(key, value)| Some((key, option(key, value.trim(), memory)?)))
            .collect();
        let is_translated = |line: &&str| {
            line.split_once('=')
                .is_some_and(|(key, _)| options.contains_key(key))
        };
        let (translated, remaining) = lines.into_iter().partition(is_translated);
        Self {
            options: options.into_values().collect(),
            translated,
            remaining,
        }
    }

    /// The resource directives that do not reach the container.
    pub fn ineffective(&self) -> Vec<&'a str> {
        let is_resource = |line: &&str| {
            RESOURCE_PREFIXES
                .iter()
                .any(|prefix| line.starts_with(prefix))
        };
        let limits = self.remaining.iter().copied().filter(is_resource);
        limits.filter(|line| !line.ends_with("=infinity")).collect()
    }
}

fn option(key: &str, value: &str, memory: Option<u64>) -> Option<String> {
    let (name, value) = match key {
        "MemoryMax" | "MemoryLimit" => ("memory", share(value)?),
        "MemoryLow" => ("memory-reservation", share(value)?),
        // An engine limits the sum.
        "MemorySwapMax" => (
            "memory-swap",
            memory?.checked_add(size(value)?)?.to_string(),
        ),
        "TasksMax" if value == "infinity" => ("pids-limit", UNLIMITED.to_owned()),
        "TasksMax" => ("pids-limit", share(value)?),
        "CPUQuota" => {
            let percentage = number(value.strip_suffix('%')?)?;
            (
                "cpu-quota",
                format!("{:.0}", percentage * CPU_PERIOD / 100.0),
            )
        }
        "AllowedCPUs" | "CPUAffinity" => ("cpuset-cpus", cpu_list(value)?),
        "OOMScoreAdjust" => ("oom-score-adj", value.parse::<i16>().ok()?.to_string()),
        "KillSignal" => ("stop-signal", signal(value)?),
        _ => ("ulimit", ulimit(key.strip_prefix("Limit")?, value)?),
    };
    Some(format!("--{name}={value}"))
}

fn number(text: &str) -> Option<f64> {
    let is_decimal = text.chars().all(|c| c.is_ascii_digit() || c == '.');
    text.parse().ok().filter(|_| is_decimal)
}

/// A number with an optional binary suffix, such as `1.5G`.
fn size(text: &str) -> Option<u64> {
    let suffixes = ['B', 'K', 'M', 'G', 'T', 'P'].into_iter();
    let (digits, power) = suffixes
        .zip(0..)
        .find_map(|(suffix, power)| Some((text.strip_suffix(suffix)?, power)))
        .unwrap_or((text, 0));
    let bytes = number(digits.trim())? * 1024_f64.powi(power);
    format!("{bytes:.0}").parse().ok()
}

/// A size, or a percentage of the machine's total, rounded up.
fn share(text: &str) -> Option<String> {
    match text.strip_suffix('%') {
        Some(digits) => Some(format!(
            "{}%",
            number(digits).filter(|percent| *percent <= 100.0)?.ceil()
        )),
        None => Some(size(text)?.to_string()),
    }
}

fn cpu_list(text: &str) -> Option<String> {
    let ranges: Vec<_> = text
        .split([' ', ','])
        .filter(|range| !range.is_empty())
        .collect();
    let is_range = |range: &&str| range.splitn(2, '-').all(|end| end.parse::<u16>().is_ok());
    (!ranges.is_empty() && ranges.iter().all(is_range)).then(|| ranges.join(","))
}

fn signal(text: &str) -> Option<String> {
    let is_name = text.chars().all(|c| c.is_ascii_alphanumeric() || c == '+');
    (is_name && !text.is_empty()).then(|| text.to_owned())
}

fn ulimit(resource: &str, text: &str) -> Option<String> {
    let bound = |text: &str| match text {
        // The kernel refuses more than fs.nr_open, which has this default.
        "infinity" if resource == "NOFILE" => Some("1048576".to_owned()),
        "infinity" => Some(UNLIMITED.to_owned()),
        _ => Some(size(text)?.to_string()),
    };
    let (soft, hard) = text.split_once(':').unwrap_or((text, text));
    let option = format!(
        "{}={}:{}",
        resource.to_lowercase(),
        bound(soft)?,
        bound(hard)?
    );
    ULIMITS.contains(&resource).then_some(option)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_become_the_options_of_docker_run() {
        for (directives, options) in [
            ("MemoryMax=1.5G", "--memory=1610612736"),
            ("MemoryMax=1G;MemoryMax=25%", "--memory=25%"),
            (
                "MemoryMax=1K;MemorySwapMax=0",
                "--memory=1024 --memory-swap=1024",
            ),
            ("CPUQuota=150%", "--cpu-quota=150000"),
            ("AllowedCPUs=0 2-3", "--cpuset-cpus=0,2-3"),
            ("TasksMax=infinity", "--pids-limit=-1"),
            ("LimitNOFILE=512:1024", "--ulimit=nofile=512:1024"),
            ("LimitMEMLOCK=infinity", "--ulimit=memlock=-1:-1"),
            ("KillSignal=SIGQUIT", "--stop-signal=SIGQUIT"),
        ] {
            let limits = Limits::parse(directives.split(';').collect());
            assert_eq!(limits.options.join(" "), options);
            assert!(limits.remaining.is_empty(), "{directives}");
        }
    }

    #[test]
    fn other_directives_stay_in_the_unit() {
        let lines = vec!["MemoryHigh=1G", "MemoryMax=1G --privileged", "RestartSec=5"];
        let limits = Limits::parse(lines.clone());
        assert!(limits.options.is_empty());
        assert_eq!(limits.remaining, lines);
        assert_eq!(
            limits.ineffective(),
            ["MemoryHigh=1G", "MemoryMax=1G --privileged"]
        );
    }
}
