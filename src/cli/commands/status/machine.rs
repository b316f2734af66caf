//! The layout of `grid status NODE` at a terminal: one machine in full.

use jiff::Timestamp;

use super::overview::{EARLIER, age, commit, origin, paragraphs, version};
use super::probe::describe_findings;
use super::{NodeStatus, StatusReport, table};
use crate::cli::context::{Context, Reading};
use crate::cli::output::fitted_table::{Cell, FittedTable, TableRow};
use crate::cli::output::phrases::list;
use crate::cli::output::rollouts;
use crate::cli::ui::{Line, TextStyle};
use crate::ops::status::overview::{MachineAccount, Overview};
use crate::types::NodeName;

const LABEL_WIDTH: usize = 10;

pub(super) fn lines(
    context: &Context,
    reading: &Reading,
    (node, row): (&NodeName, &NodeStatus),
    report: &StatusReport,
) -> Vec<Line> {
    let (width, overview) = (context.ui.layout_width(), &report.overview);
    let mut heading = table::heading(reading, report);
    heading.extend(rollouts::lines(&report.rollouts));
    let mut facts = vec![
        label("machine").look(TextStyle::Strong, node),
        label("state").look(table::style(row), table::state_word(row)),
    ];
    let mut details = describe_findings(&row.health);
    details.extend(table::details(reading, node, row, context.today, true));
    facts.extend(details.iter().map(|detail| label("").plain(detail)));
    if let Some(declared) = reading.loaded.mesh.nodes.get(node) {
        facts.extend(
            declared
                .address
                .iter()
                .map(|address| label("address").plain(address)),
        );
        facts.push(label("root").plain(&declared.root));
        if !declared.tags.is_empty() {
            facts.push(label("tags").plain(list(&declared.tags)));
        }
    }
    if let Some(release) = overview.releases.get(node) {
        facts.extend(last_send(overview, release.push, context.started));
    }
    let mut parts = vec![
        heading,
        facts,
        services(overview, node, context.started).lines(width),
    ];
    if let Some(found) = &overview.accounts {
        let users = |account: &MachineAccount| Cell::list(&account.used_on);
        let grantors = |account: &MachineAccount| {
            if account.granted_on.is_empty() {
                Cell::styled(TextStyle::Warn, "no machine")
            } else {
                Cell::list(&account.granted_on)
            }
        };
        let tables = [
            accounts(&["grants", "generation", "used on"], &found.grants, users),
            accounts(
                &["may grant", "generation", "used on"],
                &found.may_grant,
                users,
            ),
            accounts(&["uses", "generation", "granted on"], &found.uses, grantors),
        ];
        parts.extend(tables.map(|table| table.lines(width)));
    }
    let mut lines = paragraphs(parts);
    // The line on backups would look like a row of the last table.
    if !report.last_backups.is_empty() {
        lines.push(Line::new());
    }
    lines
}

fn label(text: &str) -> Line {
    Line::new().column(TextStyle::Faint, text, LABEL_WIDTH)
}

fn last_send(overview: &Overview, push: Option<u64>, now: Timestamp) -> Vec<Line> {
    let mut lines: Vec<_> = push
        .map(|push| label("push").plain(push))
        .into_iter()
        .collect();
    let Some(origin) = origin(overview, push) else {
        lines.push(label("sent").plain(EARLIER));
        return lines;
    };
    lines.push(label("sent").plain(format!("{:.0} ({})", origin.started, age(origin, now))));
    lines.push(label("by").plain(&origin.who));
    lines.extend(origin.ci.iter().map(|job| label("job").plain(job)));
    lines.push(label("command").plain(format!("grid {}", origin.command)));
    if let Some(commit) = &origin.commit {
        let changes = if commit.dirty { ", with changes" } else { "" };
        lines.push(label("commit").plain(&commit.hash).plain(changes));
    }
    lines
}

fn services(overview: &Overview, node: &NodeName, now: Timestamp) -> FittedTable<'static> {
    let mut rows = Vec::new();
    let mut add = |cells| {
        rows.push(TableRow {
            cells,
            details: Vec::new(),
        })
    };
    for (name, service) in &overview.services {
        let deployed = service.versions.first().map(|deployed| deployed.version);
        if deployed.is_none() && service.assigned.is_empty() {
            continue;
        }
        let origin = origin(overview, deployed.and_then(|version| version.push));
        add(vec![
            Cell::styled(TextStyle::Strong, name),
            version(deployed),
            Cell::list(origin.map(|origin| age(origin, now))),
            Cell::list(origin.and_then(commit)),
            Cell::list(&service.urls),
        ]);
    }
    // The site and the firewall have no versions.
    let all = overview
        .releases
        .get(node)
        .into_iter()
        .flat_map(|release| release.services.keys());
    for name in all.filter(|name| !overview.services.contains_key(*name)) {
        add(vec![Cell::styled(TextStyle::Strong, name)]);
    }
    FittedTable {
        headers: &["service", "version", "pushed", "commit", "url"],
        rows,
    }
}

fn accounts<'a>(
    headers: &'a [&'a str],
    accounts: &[MachineAccount],
    machines: fn(&MachineAccount) -> Cell,
) -> FittedTable<'a> {
    let row = |account: &MachineAccount| TableRow {
        cells: vec![
            Cell::styled(
                TextStyle::Strong,
                format!("{}/{}", account.provider, account.consumer),
            ),
            Cell::of(account.generation),
            machines(account),
        ],
        details: Vec::new(),
    };
    FittedTable {
        headers,
        rows: accounts.iter().map(row).collect(),
    }
}
