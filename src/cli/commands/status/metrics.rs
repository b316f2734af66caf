//! `grid status --format prometheus`. Samples have no timestamps, because node_exporter refuses a file with any.

use std::collections::BTreeMap;

use jiff::Timestamp;
use jiff::tz::Offset;

use super::{NodeStatus, StatusReport};
use crate::cli::context::Reading;
use crate::delivery::released_scripts::certificate_expiry;
use crate::mesh::SITE_SERVICE;
use crate::ops::status::MachineState;
use crate::ops::status::verdict::ProbeView;
use crate::types::{Finding, NodeName};

/// A name, without the common prefix, and its help.
type Gauge = (&'static str, &'static str);

const TIME: Gauge = ("timestamp_seconds", "The time of this status.");
const ATTENTION: Gauge = ("needs_attention", "Whether --exit-code gives 6.");
const BEHIND: Gauge = (
    "machine_behind",
    "Whether the machine needs a push. 0 during a hold.",
);
const ON_HOLD: Gauge = ("machine_on_hold", "Whether pushes skip the machine.");
const REACHABLE: Gauge = (
    "machine_reachable",
    "Whether the probe has reached the machine.",
);
const HEALTHY: Gauge = (
    "machine_healthy",
    "Whether the probe has found the release intact and every service healthy.",
);
const SERVICE_HEALTHY: Gauge = (
    "service_healthy",
    "Whether the probe has found the service healthy.",
);
const HALTED: Gauge = (
    "rollout_halted",
    "Whether a failure has halted the unfinished rollout.",
);
const EXPIRY: Gauge = (
    "certificate_expiry_timestamp_seconds",
    "The earliest expiry among the certificates of a route or a site.",
);
const BACKUP: Gauge = (
    "last_backup_timestamp_seconds",
    "The time of the last complete backup, or 0 without one.",
);
const FINDINGS: Gauge = ("findings", "The number of findings.");

struct Page {
    /// The labels of every sample.
    common: String,
    samples: BTreeMap<Gauge, String>,
}

pub(super) fn text(reading: &Reading, report: &StatusReport, now: Timestamp) -> String {
    let (loaded, rows) = (&reading.loaded, &report.nodes);
    let environment = loaded.environment().map_or("", |name| name.as_str());
    let mut page = Page {
        common: format!(
            "mesh=\"{}\",environment=\"{environment}\"",
            loaded.mesh.name
        ),
        samples: BTreeMap::new(),
    };
    page.add(TIME, &[], now.as_second());
    page.add(ATTENTION, &[], report.needs_attention());
    page.add_findings(report.all_findings());
    // The faults of a retained balancer do not count for the exit code either.
    for (node, row) in rows.iter().filter(|(_, row)| !row.is_only_retained) {
        let labels = [("node", node.as_str())];
        page.add(BEHIND, &labels, row.needs_push());
        page.add(ON_HOLD, &labels, row.state == MachineState::OnHold);
        page.add_health(reading, node, row);
        page.add_certificates(node, row);
    }
    for (service, rollout) in &report.rollouts {
        page.add(
            HALTED,
            &[("service", service.as_str())],
            rollout.halted.is_some(),
        );
    }
    for (service, time) in &report.last_backups {
        page.add(
            BACKUP,
            &[("service", service.as_str())],
            time.map_or(0, |time| time.as_second()),
        );
    }
    let family = |((name, help), samples): (Gauge, String)| {
        format!("# HELP grid_status_{name} {help}\n# TYPE grid_status_{name} gauge\n{samples}")
    };
    page.samples.into_iter().map(family).collect()
}

impl Page {
    /// Label values are validated names, and need no escaping.
    fn add(&mut self, gauge: Gauge, labels: &[(&str, &str)], value: impl Into<i64>) {
        let labels: String = labels
            .iter()
            .map(|(name, value)| format!(",{name}=\"{value}\""))
            .collect();
        let sample = format!(
            "grid_status_{}{{{}{labels}}} {}\n",
            gauge.0,
            self.common,
            value.into()
        );
        self.samples.entry(gauge).or_default().push_str(&sample);
    }

    /// The labels have the values of the JSON keys.
    fn add_findings(&mut self, findings: impl Iterator<Item = Finding>) {
        let findings: Vec<_> = findings
            .filter_map(|finding| serde_json::to_value(finding).ok())
            .collect();
        let mut counts = BTreeMap::<_, i64>::new();
        for finding in &findings {
            let value = |key| {
                finding
                    .get(key)
                    .and_then(|value| value.as_str())
                    .unwrap_or("")
            };
            let labels = ["severity", "kind", "node", "service"].map(|key| (key, value(key)));
            *counts.entry(labels).or_default() += 1;
        }
        for (labels, count) in counts {
            self.add(FINDINGS, &labels, count);
        }
    }

    /// Health that was not tested has no sample.
    fn add_health(&mut self, reading: &Reading, node: &NodeName, row: &NodeStatus) {
        let is_observed = reading
            .loaded
            .mesh
            .nodes
            .get(node)
            .is_some_and(|declared| declared.is_observed());
        let Some(probe) = row.probe.as_ref().filter(|_| is_observed) else {
            return;
        };
        let machine = ("node", node.as_str());
        self.add(
            REACHABLE,
            &[machine],
            !matches!(probe, ProbeView::Unreached(_)),
        );
        if !matches!(probe, ProbeView::Busy) {
            self.add(HEALTHY, &[machine], probe.is_well() && !row.is_unhealthy());
        }
        let is_tested = matches!(probe, ProbeView::Known | ProbeView::Drifted(_));
        let stored = reading.state.fleet.get(node).filter(|_| is_tested);
        for (name, _) in stored.into_iter().flat_map(|stored| stored.services()) {
            let mut processes = row
                .processes
                .iter()
                .filter(|process| process.service == *name);
            let is_healthy = row
                .health
                .faults()
                .all(|fault| fault.service.as_ref() != Some(name))
                && processes.all(|process| process.state.is_healthy());
            self.add(
                SERVICE_HEALTHY,
                &[machine, ("service", name.as_str())],
                is_healthy,
            );
        }
    }

    fn add_certificates(&mut self, node: &NodeName, row: &NodeStatus) {
        let routes = row
            .health
            .certificates
            .iter()
            .filter_map(|(name, report)| Some((name.as_str(), certificate_expiry(report)?)));
        let site = row
            .identity
            .iter()
            .map(|identity| (SITE_SERVICE, identity.expires.into()));
        for (service, expiry) in routes.chain(site) {
            if let Ok(time) = Offset::UTC.to_timestamp(expiry) {
                self.add(
                    EXPIRY,
                    &[("node", node.as_str()), ("service", service)],
                    time.as_second(),
                );
            }
        }
    }
}
