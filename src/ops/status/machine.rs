//! The health of the machines themselves, for `grid status --probe`.

use std::time::Duration;

use crate::delivery::invocation::Invocation;
use crate::delivery::{Couriers, Secrets, Target, sanitize_finding};
use crate::shell_library;
use crate::types::shell::ShellScript;
use crate::types::{Finding, FindingKind, ServiceName, Severity};

const TIMEOUT: Duration = Duration::from_secs(60);
const MAX_FINDINGS: usize = 1024;

fn invocation(target: &Target) -> Invocation {
    let mut script = ShellScript::default();
    script
        .set("root", target.node.root.as_str())
        .set("node", target.node.name.as_str())
        .include(shell_library::BASICS)
        .include(shell_library::SERVICE_DIRECTORY)
        .include(shell_library::SYSTEM)
        .include(crate::compose::probe::MACHINE)
        .include(include_str!("machine.sh"));
    Invocation::of(&script, TIMEOUT)
}

pub(super) fn probe(couriers: &Couriers, targets: &[Target]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let answers = Invocation::run_all(couriers, targets, &Secrets::default(), |target| {
        target.node.is_observed().then(|| invocation(target))
    });
    for (node, answer) in answers {
        let cause = match answer {
            Ok(output) if output.lines().any(|line| line == "end") => {
                let found = output.lines().filter_map(parse).take(MAX_FINDINGS);
                findings.extend(found.map(|finding| finding.on(&node)));
                continue;
            }
            Ok(_) => "the answer is incomplete".to_owned(),
            Err(error) => error.cause,
        };
        let warning = format!("failed to read the machine's health: {cause}");
        findings.push(FindingKind::Machine.warning(warning).on(&node));
    }
    findings
}

fn parse(line: &str) -> Option<Finding> {
    if let Some(text) = line.strip_prefix("warning ") {
        return Some(FindingKind::Machine.parse(Severity::Warning, &sanitize_finding(text)));
    }
    let (keyword, rest) = line.split_once(' ')?;
    let (name, text) = rest.split_once(' ')?;
    let found = match keyword {
        "unhealthy" => FindingKind::Machine.parse(Severity::Fault, &sanitize_finding(text)),
        _ => return None,
    };
    Some(found.of(&ServiceName::new(name).ok()?))
}
