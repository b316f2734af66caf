//! The layout of `grid status` at a terminal: the machines, with problems first, and then the services.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::probe::describe_findings;
use super::{NodeStatus, StatusReport, table};
use crate::cli::commands::evidence::ago;
use crate::cli::context::{Context, Reading};
use crate::cli::output::fitted_table::{Cell, FittedTable, TableRow};
use crate::cli::output::phrases::{count, list, short_list};
use crate::cli::output::rollouts;
use crate::cli::ui::{Line, TextStyle};
use crate::ops::status::overview::{
    DeployedVersion, Overview, PushOrigin, ReleaseOverview, ServiceOverview,
};
use crate::types::{NodeName, ServiceName};

/// With more machines, those that are alike share a row.
const MAX_SEPARATE_MACHINES: usize = 12;
/// Stands for a push that the journal entries read do not describe.
pub(super) const EARLIER: &str = "earlier";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    Failed,
    NeedsAttention,
    Notable,
    Healthy,
}

/// The machines of one row.
struct Group<'a> {
    nodes: Vec<&'a NodeName>,
    /// Several only if none of them is described.
    pushes: BTreeSet<u64>,
    urgency: Urgency,
    row: &'a NodeStatus,
    release: Option<&'a ReleaseOverview>,
    /// A line for each finding, and one for the other facts.
    details: Vec<String>,
}

pub(super) fn lines(context: &Context, reading: &Reading, report: &StatusReport) -> Vec<Line> {
    let (rows, overview) = (&report.nodes, &report.overview);
    let width = context.ui.layout_width();
    let mut heading = table::heading(reading, report);
    heading.extend(rollouts::lines(&report.rollouts));
    let groups = groups(context, reading, rows, report, overview);
    let machines = |has_hosts| FittedTable {
        headers: &["node", "state", "services", "push", "sent", "commit", "by"],
        rows: groups
            .iter()
            .map(|group| machine_row(group, overview, context.started, has_hosts))
            .collect(),
    };
    let mut variants = [true, false].into_iter().map(machines);
    let machines = variants
        .find(|table| table.fits(width))
        .unwrap_or_else(|| machines(true));
    let services = if context.ui.quiet {
        Vec::new()
    } else {
        services(overview).lines(width)
    };
    paragraphs([
        heading,
        machines.lines(width),
        services,
        vec![table::totals(rows)],
    ])
}

/// Separates the parts that have lines by blank ones.
pub(super) fn paragraphs(parts: impl IntoIterator<Item = Vec<Line>>) -> Vec<Line> {
    let parts = parts.into_iter().filter(|part| !part.is_empty());
    parts
        .flat_map(|part| std::iter::once(Line::new()).chain(part))
        .skip(1)
        .collect()
}

fn groups<'a>(
    context: &Context,
    reading: &Reading,
    rows: &'a BTreeMap<NodeName, NodeStatus>,
    report: &StatusReport,
    overview: &'a Overview,
) -> Vec<Group<'a>> {
    let is_separate = context.ui.verbose || rows.len() <= MAX_SEPARATE_MACHINES;
    let mut groups = BTreeMap::new();
    for (node, row) in rows {
        let mut details = table::details(reading, node, row, context.today, context.ui.verbose);
        let mut urgency = urgency(row);
        for (service, rollout) in &report.rollouts {
            if rollout
                .halted
                .as_ref()
                .is_some_and(|halt| halt.node == *node)
            {
                details.push(format!("{service} halted here"));
                urgency = Urgency::Failed;
            } else if rollout.halted.is_some() && rollout.remaining.contains(node) {
                details.push(format!("{service} is not updated, because of the halt"));
                urgency = urgency.min(Urgency::NeedsAttention);
            }
        }
        if context.ui.quiet && urgency == Urgency::Healthy {
            continue;
        }
        let facts = (!details.is_empty()).then(|| details.join("; "));
        let mut details = describe_findings(&row.health);
        details.extend(facts);
        let release = overview.releases.get(node);
        let push = release.and_then(|release| release.push);
        let likeness = (
            is_separate.then_some(node),
            release.map(|release| &release.services),
            push.filter(|push| overview.pushes.contains_key(push)),
            (urgency, table::state_word(row), details.clone()),
        );
        let group = groups.entry(likeness).or_insert(Group {
            nodes: Vec::new(),
            pushes: BTreeSet::new(),
            urgency,
            row,
            release,
            details,
        });
        group.nodes.push(node);
        group.pushes.extend(push);
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|group| (group.urgency, group.nodes.first().copied()));
    groups
}

fn urgency(row: &NodeStatus) -> Urgency {
    let has_warnings = !row.health.findings.is_empty();
    match table::style(row) {
        TextStyle::Bad => Urgency::Failed,
        _ if row.last.is_some() => Urgency::Failed,
        _ if row.needs_attention() => Urgency::NeedsAttention,
        TextStyle::Good if !has_warnings => Urgency::Healthy,
        _ => Urgency::Notable,
    }
}

/// `has_hosts` selects `user@host` over `user`.
fn machine_row(
    group: &Group<'_>,
    overview: &Overview,
    now: Timestamp,
    has_hosts: bool,
) -> TableRow {
    let (name, members) = match (group.nodes.as_slice(), group.urgency) {
        ([node], _) => (node.to_string(), None),
        (nodes, Urgency::Healthy) => (count(nodes.len(), "machine"), Some(short_list(nodes))),
        (nodes, _) => (count(nodes.len(), "machine"), Some(list(nodes))),
    };
    let mut cells = vec![
        Cell::styled(TextStyle::Strong, name),
        Cell::styled(table::style(group.row), table::state_word(group.row)),
    ];
    if let Some(release) = group.release {
        cells.push(Cell::list(release.services.keys()));
        cells.push(match (group.pushes.first(), group.pushes.last()) {
            (Some(first), Some(last)) if first != last => Cell::of(format!("{first}-{last}")),
            (only, _) => Cell::list(only),
        });
        match origin(overview, release.push) {
            Some(origin) => {
                let user = origin.who.rsplit_once('@').filter(|_| !has_hosts);
                cells.push(Cell::of(age(origin, now)));
                cells.push(Cell::list(commit(origin)));
                cells.push(Cell::of(user.map_or(origin.who.as_str(), |(user, _)| user)));
            }
            None => cells.push(Cell::of(EARLIER)),
        }
    }
    TableRow {
        cells,
        details: members.into_iter().chain(group.details.clone()).collect(),
    }
}

fn services(overview: &Overview) -> FittedTable<'static> {
    let is_uniform = |service: &ServiceOverview| match service.versions.as_slice() {
        [] => service.assigned.is_empty(),
        [only] => only.nodes == service.assigned,
        _ => false,
    };
    let mut services: Vec<_> = overview.services.iter().collect();
    services.sort_by_key(|(_, service)| is_uniform(service));
    let rows = services
        .into_iter()
        .flat_map(|(name, service)| service_rows(overview, name, service));
    FittedTable {
        headers: &[
            "service",
            "version",
            "commit",
            "machines",
            "providers",
            "url",
        ],
        rows: rows.collect(),
    }
}

/// One row for each version.
fn service_rows(
    overview: &Overview,
    name: &ServiceName,
    service: &ServiceOverview,
) -> Vec<TableRow> {
    let row = |deployed: Option<DeployedVersion>, nodes: &BTreeSet<NodeName>| {
        let (running, assigned) = (
            nodes.intersection(&service.assigned).count(),
            service.assigned.len(),
        );
        let machines = match assigned {
            0 => Cell::of("unassigned"),
            _ if running == assigned => Cell::of(format!("{running} of {assigned}")),
            _ => Cell::styled(TextStyle::Warn, format!("{running} of {assigned}")),
        };
        let origin = origin(overview, deployed.and_then(|version| version.push));
        let leaving = nodes - &service.assigned;
        TableRow {
            cells: vec![
                Cell::styled(TextStyle::Strong, name),
                if deployed.is_none() && assigned == 0 {
                    Cell::default()
                } else {
                    version(deployed)
                },
                Cell::list(origin.and_then(commit)),
                machines,
            ],
            details: (!leaving.is_empty())
                .then(|| format!("still on {}", short_list(leaving)))
                .into_iter()
                .collect(),
        }
    };
    let mut rows = match service.versions.as_slice() {
        [] => vec![row(None, &BTreeSet::new())],
        versions => versions
            .iter()
            .map(|deployed| row(Some(deployed.version), &deployed.nodes))
            .collect::<Vec<_>>(),
    };
    if let Some(first) = rows.first_mut() {
        first.cells.extend([
            Cell::list(&service.providers),
            Cell::list(service.urls.first()),
        ]);
    }
    rows
}

pub(super) fn origin(overview: &Overview, push: Option<u64>) -> Option<&PushOrigin> {
    overview.pushes.get(&push?)
}

pub(super) fn version(deployed: Option<DeployedVersion>) -> Cell {
    match deployed.map(|version| version.push) {
        Some(Some(push)) => Cell::of(format!("push {push}")),
        Some(None) => Cell::of(EARLIER),
        None => Cell::of("not sent"),
    }
}

pub(super) fn age(origin: &PushOrigin, now: Timestamp) -> String {
    match u64::try_from(now.as_second() - origin.started.as_second()) {
        Ok(seconds @ 60..) => format!("{} ago", ago(seconds)),
        _ => "just now".to_owned(),
    }
}

/// The short hash, with `+` for uncommitted changes.
pub(super) fn commit(origin: &PushOrigin) -> Option<String> {
    let commit = origin.commit.as_ref()?;
    Some(commit.short() + if commit.dirty { "+" } else { "" })
}
