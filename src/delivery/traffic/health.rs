//! Tests whether services are healthy: on their machines, and at their balancers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::balancer::{BalancerAction, haproxy};
use super::public_ports::PublicPorts;
use super::{Operation, Results, TrafficControl, fields};
use crate::compose::probe;
use crate::delivery::invocation::Invocation;
use crate::delivery::protocol::message::{sanitize, sanitize_finding};
use crate::delivery::released_scripts::failed_unit;
use crate::delivery::worker::uses_ssh;
use crate::delivery::{Failure, StepKind, Target, container_data, failure};
use crate::mesh::drain::Drain;
use crate::types::excerpt::{MAX_LINES, excerpt};
use crate::types::shell::ShellScript;
use crate::types::{Finding, FindingKind, NodeName, REMEDY_SEPARATOR, ServiceName, Severity};

/// A service has up to three scripts, each tried twice.
const RUNS_PER_SERVICE: u64 = 6;
const ORDER_SECONDS: u64 = 600;
/// The time for listing the files that the containers of one service have written.
const CONTAINER_SECONDS: u64 = 300;

/// The step of an unhealthy service is [`StepKind::Check`]. Any other means that its health is unknown.
pub(crate) type HealthFailures = BTreeMap<(NodeName, ServiceName), Failure>;

#[derive(Default)]
pub(crate) struct HealthReport {
    pub failures: HealthFailures,
    /// The generated unit that caused a failure.
    pub failed_units: BTreeMap<(NodeName, ServiceName), String>,
    /// The end of a failure's cause, if grid's own script states it as the remedy. A check's output has none.
    pub remedies: BTreeMap<(NodeName, ServiceName), String>,
    /// The expiry of each route's certificate.
    pub certificates: BTreeMap<(NodeName, ServiceName), String>,
    /// The faults among these fail no push: a backend without servers, or an invalid setting of a database server.
    pub findings: Vec<Finding>,
}

impl HealthReport {
    fn add(&mut self, severity: Severity, (node, service): (&NodeName, &ServiceName), line: &str) {
        let found = FindingKind::Health.parse(severity, &sanitize_finding(line));
        self.findings.push(found.on(node).of(service));
    }
}

#[derive(Debug, Default)]
pub(crate) struct HealthTest {
    /// The services to test on each machine, with the timeout of their `check` in seconds.
    pub machines: BTreeMap<NodeName, (Target, BTreeMap<ServiceName, u64>)>,
    /// Those among them whose containers are searched for data that a restart would delete.
    pub containers: BTreeSet<(NodeName, ServiceName)>,
    /// The providers whose acknowledged grant list is that of a failed send.
    pub kept_lists: BTreeSet<(NodeName, ServiceName)>,
    pub backends: Vec<BackendTest>,
    /// Whether a missing certificate is ordered.
    pub orders_certificates: bool,
    /// The routes on retained balancers, whose findings are only warnings.
    pub retained: BTreeSet<(NodeName, ServiceName)>,
}

#[derive(Debug)]
pub(crate) struct BackendTest {
    pub service: ServiceName,
    /// Its timeout is the deadline for the members to be up.
    pub drain: Drain,
    pub balancers: Vec<Target>,
    pub members: Vec<Target>,
    /// Whether a member that no balancer has is unhealthy.
    pub requires_listing: bool,
}

impl HealthTest {
    pub fn is_empty(&self) -> bool {
        self.machines.is_empty() && self.backends.is_empty()
    }

    pub(super) fn invocation(&self, target: &Target) -> Option<Invocation> {
        let (_, services) = self.machines.get(&target.node.name)?;
        let words: Vec<_> = services
            .iter()
            .map(|(name, seconds)| format!("{name}:{seconds}"))
            .collect();
        let mut seconds = services
            .values()
            .map(|seconds| (seconds + 5) * RUNS_PER_SERVICE)
            .sum::<u64>()
            + ORDER_SECONDS;
        let order = if self.orders_certificates {
            "order"
        } else {
            ""
        };
        let arguments: Vec<_> = [order]
            .into_iter()
            .chain(words.iter().map(String::as_str))
            .collect();
        let mut with_image = Vec::new();
        for name in services.keys() {
            if self
                .containers
                .contains(&(target.node.name.clone(), name.clone()))
            {
                with_image.push(name.as_str());
                seconds += CONTAINER_SECONDS;
            }
        }
        let kept = self
            .kept_lists
            .iter()
            .filter(|(node, _)| *node == target.node.name);
        let kept: Vec<_> = kept.map(|(_, name)| name.as_str()).collect();
        let mut script = ShellScript::default();
        script.set("kept_lists", &kept.join(" "));
        if !with_image.is_empty() {
            container_data::define_in(&mut script)
                .set("with_image", &with_image.join(" "))
                .set("container_seconds", &CONTAINER_SECONDS.to_string())
                .include(include_str!("containers.sh"));
        }
        Some(Invocation::new(
            &probe::test_health(&mut script).finish(),
            &arguments,
            Duration::from_secs(seconds),
        ))
    }
}

impl BackendTest {
    pub(super) fn invocation(&self) -> Option<Invocation> {
        let members = self
            .members
            .iter()
            .map(|member| format!("{}={}", member.node.name, member.node.host()));
        haproxy(
            &self.drain,
            BalancerAction::Health,
            &members.collect::<Vec<_>>().join(" "),
            "",
        )
    }
}

impl TrafficControl {
    pub fn test_health(&self, test: &HealthTest) -> HealthFailures {
        self.health_report(test).failures
    }

    pub fn health_report(&self, test: &HealthTest) -> HealthReport {
        let (mut report, mut findings) = (HealthReport::default(), HealthFailures::new());
        let targets: Vec<_> = test
            .machines
            .values()
            .map(|(target, _)| target.clone())
            .collect();
        let answers = self
            .machines
            .run(Operation::MachineHealth(test), &targets, &self.secrets);
        for (node, (target, services)) in &test.machines {
            if let Ok(output) = complete(&answers, node) {
                self.report_facts(target, services, output, &mut report);
            }
            for service in services.keys() {
                let found = match complete(&answers, node) {
                    Ok(output) => self.unhealthy(output, service),
                    Err(unknown) => Some(unknown),
                };
                findings.extend(found.map(|found| finding(node, service, found)));
            }
        }
        for backend in &test.backends {
            // The machine's own cause says more than the balancer's.
            let mut found = self.test_backend(backend, &test.retained, &mut report);
            found.append(&mut findings);
            findings = found;
        }
        for route @ (node, service) in &test.retained {
            if let Some(found) = findings.remove(route) {
                report.add(Severity::Warning, (node, service), &found.cause);
            }
        }
        for (instance, found) in &findings {
            if let Some(unit) = failed_unit(&found.cause) {
                report
                    .failed_units
                    .insert(instance.clone(), unit.to_owned());
            }
        }
        report.failures = findings;
        report
    }

    fn report_facts(
        &self,
        target: &Target,
        services: &BTreeMap<ServiceName, u64>,
        output: &str,
        report: &mut HealthReport,
    ) {
        let (node, host) = (&target.node.name, target.node.host());
        let has_address = uses_ssh(target) || target.node.address.is_some();
        for service in services.keys() {
            let lines =
                |keyword| fields(output, keyword).flat_map(|line| fields(line, service.as_str()));
            if let Some(expiry) = lines("info").next() {
                let route = (node.clone(), service.clone());
                report.certificates.insert(route, sanitize(expiry));
            }
            let redact = |line: &str| self.secrets.redact(line.to_owned());
            let warnings = lines("warning").map(|line| sanitize_finding(&redact(line)));
            let mut warnings: Vec<_> = warnings.collect();
            if has_address {
                let ports = PublicPorts::parse(lines("ports"));
                warnings.extend(ports.warnings(host, |port| self.machines.connect(host, port)));
            }
            let faults =
                lines("fault").map(|line| (Severity::Fault, sanitize_finding(&redact(line))));
            let warnings = warnings.into_iter().map(|text| (Severity::Warning, text));
            for (severity, text) in faults.chain(warnings) {
                let found = FindingKind::Health.parse_note(severity, &text);
                report.findings.push(found.on(node).of(service));
            }
            let cause = lines("unhealthy").last().map(redact);
            if let Some((_, remedy)) = cause
                .as_ref()
                .and_then(|line| line.rsplit_once(REMEDY_SEPARATOR))
            {
                report
                    .remedies
                    .insert((node.clone(), service.clone()), sanitize(remedy));
            }
        }
    }

    fn unhealthy(&self, output: &str, service: &ServiceName) -> Option<Failure> {
        let lines =
            fields(output, "unhealthy").filter_map(|line| fields(line, service.as_str()).next());
        let mut lines: Vec<_> = lines.map(|line| self.printable(line)).collect();
        let last = lines.pop()?;
        let cause = match last.strip_prefix("exit ") {
            Some("124" | "137") => "its check timed out".to_owned(),
            Some(code) => {
                pop_message(&mut lines).unwrap_or_else(|| format!("its check exited with {code}"))
            }
            None => last,
        };
        Some(Failure {
            output: excerpt(&lines, MAX_LINES),
            ..failure(StepKind::Check, cause)
        })
    }

    fn test_backend(
        &self,
        test: &BackendTest,
        retained: &BTreeSet<(NodeName, ServiceName)>,
        report: &mut HealthReport,
    ) -> HealthFailures {
        let (service, via) = (&test.service, &test.drain.via);
        let answers = self.machines.run(
            Operation::BackendHealth(test),
            &test.balancers,
            &self.secrets,
        );
        let (mut findings, mut listed, mut is_complete) =
            (HealthFailures::new(), BTreeSet::new(), true);
        for balancer in test.balancers.iter().map(|balancer| &balancer.node.name) {
            let output = complete(&answers, balancer).unwrap_or_else(|unknown| {
                is_complete = false;
                findings.extend([finding(balancer, via, unknown)]);
                ""
            });
            listed.extend(fields(output, "listed"));
            fields(output, "warning")
                .for_each(|text| report.add(Severity::Warning, (balancer, via), text));
            // DNS may still point to a retained balancer. If that is current and cannot reach a server, the server is at fault.
            if !test.requires_listing && retained.contains(&(balancer.clone(), via.clone())) {
                let causes =
                    fields(output, "down").filter_map(|line| Some(line.split_once(' ')?.1));
                for cause in causes.chain(fields(output, "idle")) {
                    report.add(Severity::Warning, (balancer, via), cause);
                }
                continue;
            }
            fields(output, "idle")
                .for_each(|text| report.add(Severity::Fault, (balancer, via), text));
            for node in test.members.iter().map(|member| &member.node.name) {
                if let Some(cause) =
                    fields(output, "down").find_map(|line| fields(line, node.as_str()).next())
                {
                    let cause = format!("{via} on {balancer}: {}", sanitize(cause));
                    findings.extend([finding(node, service, failure(StepKind::Check, cause))]);
                }
            }
        }
        let members = test.members.iter().map(|member| &member.node.name);
        for node in members
            .filter(|node| test.requires_listing && is_complete && !listed.contains(node.as_str()))
        {
            let (key, unlisted) = finding(
                node,
                service,
                failure(
                    StepKind::Check,
                    format!("{via} has no server with this machine's name or address"),
                ),
            );
            findings.entry(key).or_insert(unlisted);
        }
        findings
    }
}

/// Takes the last message. PostgreSQL continues an error on further lines, which say little without it.
fn pop_message(lines: &mut Vec<String>) -> Option<String> {
    const CONTINUATIONS: [&str; 7] = [
        "DETAIL:",
        "HINT:",
        "CONTEXT:",
        "QUERY:",
        "LINE ",
        "^",
        "Is the server running",
    ];
    let starts_message = |line: &String| {
        let line = line.trim_start();
        !CONTINUATIONS.iter().any(|start| line.starts_with(start))
    };
    let message = lines.split_off(lines.iter().rposition(starts_message).unwrap_or(0));
    let parts: Vec<_> = message.iter().map(|line| line.trim()).collect();
    (!parts.is_empty()).then(|| parts.join(" "))
}

fn finding(
    node: &NodeName,
    service: &ServiceName,
    found: Failure,
) -> ((NodeName, ServiceName), Failure) {
    (
        (node.clone(), service.clone()),
        Failure {
            service: Some(service.clone()),
            ..found
        },
    )
}

/// The output of `node`, if its script ran to the end.
fn complete<'a>(answers: &'a Results<String>, node: &NodeName) -> Result<&'a str, Failure> {
    let cause = match answers.get(node) {
        Some(Ok(output)) if fields(output, "end").next().is_some() => return Ok(output),
        Some(Err(error)) => &error.cause,
        _ => "the answer is incomplete",
    };
    Err(failure(
        StepKind::Verify,
        format!("its health test failed: {cause}"),
    ))
}
