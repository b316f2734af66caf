//! The health of the machines themselves, for `grid status --probe`.

use std::collections::BTreeMap;
use std::time::Duration;

use super::health::MachineHealth;
use crate::delivery::invocation::Invocation;
use crate::delivery::{Couriers, Secrets, Target, sanitize};
use crate::shell_library;
use crate::types::shell::ShellScript;
use crate::types::{NodeName, ServiceName};

const TIMEOUT: Duration = Duration::from_secs(60);
const MAX_WARNINGS: usize = 32;

fn invocation(target: &Target) -> Invocation {
    let mut script = ShellScript::default();
    script
        .set("root", target.node.root.as_str())
        .set("node", target.node.name.as_str())
        .include(shell_library::BASICS)
        .include(shell_library::SERVICE_DIRECTORY)
        .include(shell_library::SYSTEM)
        .include(include_str!("machine.sh"));
    Invocation::of(&script, TIMEOUT)
}

/// Adds the findings of machine.sh to `machines`. A service that has failed its check keeps that cause too.
pub(super) fn probe(
    couriers: &Couriers,
    targets: &[Target],
    machines: &mut BTreeMap<NodeName, MachineHealth>,
) {
    let answers = Invocation::run_all(couriers, targets, &Secrets::default(), |target| {
        target.node.is_observed().then(|| invocation(target))
    });
    for (node, answer) in answers {
        let health = machines.entry(node).or_default();
        let cause = match answer {
            Ok(output) if output.lines().any(|line| line == "end") => {
                output.lines().for_each(|line| record(health, line));
                health.machine_warnings.truncate(MAX_WARNINGS);
                continue;
            }
            Ok(_) => "the answer is incomplete".to_owned(),
            Err(error) => error.cause,
        };
        let warning = format!("failed to read the machine's health: {cause}");
        health.machine_warnings.push(warning);
    }
}

fn record(health: &mut MachineHealth, line: &str) {
    if let Some(text) = line.strip_prefix("warning ") {
        health.machine_warnings.push(sanitize(text));
    } else if let Some(finding) = line.strip_prefix("unhealthy ")
        && let Some((name, cause)) = finding.split_once(' ')
        && let Ok(service) = ServiceName::new(name)
    {
        let earlier = health.unhealthy.remove(&service);
        let causes = Vec::from_iter(earlier.into_iter().chain([sanitize(cause)]));
        health.unhealthy.insert(service, causes.join("; "));
    }
}
