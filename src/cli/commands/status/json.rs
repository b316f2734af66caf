//! `grid status --json`.

use std::collections::BTreeMap;

use jiff::civil::Date;

use super::probe::{by_service, with_service};
use super::{NodeStatus, StatusReport, left_behind, previous_location};
use crate::cli::context::{Context, Reading};
use crate::cli::exit::CommandError;
use crate::cli::output::phrases;
use crate::cli::view::{
    AccessView, AuthorityView, FencedView, LastPushView, MachineView, MaintenanceView, StatusView,
    WaitingView,
};
use crate::ops::status::MachineState;
use crate::push::problems::data_problems;
use crate::state::health::FailedChecks;
use crate::types::{Finding, FindingKind, NodeName, SignalMode};

/// Omits the machines whose value is empty.
fn by_machine<T>(report: &StatusReport, value: impl Fn(&NodeStatus) -> T) -> BTreeMap<NodeName, T>
where
    for<'a> &'a T: IntoIterator,
{
    let all = report.nodes.iter().map(|(n, row)| (n.clone(), value(row)));
    all.filter(|(_, value)| value.into_iter().count() > 0)
        .collect()
}

pub(super) fn print(
    context: &mut Context,
    reading: &Reading,
    mut report: StatusReport,
) -> Result<(), CommandError> {
    let (mut set_aside, mut sites) = (BTreeMap::new(), BTreeMap::new());
    for (node, row) in &mut report.nodes {
        set_aside.extend(row.set_aside.take().map(|files| (node.clone(), files)));
        sites.extend(row.health.site.take().map(|site| (node.clone(), site)));
    }
    let is_of_route =
        |finding: &&Finding| matches!(finding.kind, FindingKind::Health | FindingKind::Route);
    let mesh = &reading.loaded.mesh;
    let has_isolated_site = sites.values().any(|site| site.crosses == Some(false));
    let windows = reading.state.deployments.maintenance.iter();
    let maintenance = windows.map(|(name, window)| {
        let (since, frozen) = (window.since, window.is_frozen);
        (name.clone(), MaintenanceView { since, frozen })
    });
    let view = StatusView {
        mesh: mesh.name.clone(),
        push: reading.state.push,
        to_be_taken_out: reading
            .to_be_taken_out
            .iter()
            .map(|recipient| recipient.key.clone())
            .collect(),
        signals_cross: if has_isolated_site {
            Some(false)
        } else {
            signals_cross(reading)
        },
        authority: authority_view(reading, context.today).filter(|_| mesh.signals.is_some()),
        access: AccessView::of(&context.pending_access()),
        set_aside,
        sites,
        processes: by_machine(&report, |row| row.processes.clone()),
        runtimes: by_machine(&report, |row| row.runtimes.clone()),
        drained: by_machine(&report, |row| row.drained.clone()),
        certificates: by_machine(&report, |row| row.health.certificates.clone()),
        unhealthy: by_machine(&report, |row| by_service(row.health.faults())),
        route_warnings: by_machine(&report, |row| {
            by_service(row.health.warnings().filter(is_of_route))
        }),
        machine_warnings: by_machine(&report, |row| {
            let others = row
                .health
                .warnings()
                .filter(|finding| !is_of_route(finding));
            others.map(with_service).collect()
        }),
        findings: report.all_findings().collect(),
        data: data_problems(&report.problems),
        machines: report
            .nodes
            .into_iter()
            .map(|(node, row)| machine_view(reading, node, row))
            .collect(),
        running: report.running,
        rollouts: report.rollouts,
        maintenance: maintenance.collect(),
        overview: report.overview,
        last_backups: report.last_backups,
        clear_pairs: report.clear_pairs,
        replaced: report.replaced,
        problems: report.problems,
    };
    context.ui.json(&view, false)
}

fn authority_view(reading: &Reading, today: Date) -> Option<AuthorityView> {
    let authorities = reading.state.identities.authorities();
    authorities.newest().map(|newest| AuthorityView {
        number: newest.number,
        expires: newest.until,
        due: authorities.are_due(today),
    })
}

/// Whether the sites are set up to exchange signals. `None` if the mesh declares none.
fn signals_cross(reading: &Reading) -> Option<bool> {
    let signals = reading.loaded.mesh.signals.as_ref()?;
    let has_swim_key = !reading.state.identities.authorities().swim.is_empty();
    Some(signals.mode == Some(SignalMode::Poll) || has_swim_key)
}

fn machine_view(reading: &Reading, node: NodeName, row: NodeStatus) -> MachineView {
    let machine = reading.state.fleet.get(&node);
    let sent = machine.and_then(|machine| machine.sent.as_ref());
    let declared = reading.loaded.mesh.nodes.get(&node);
    let waits = row.waits.iter();
    let waits = waits.map(|(name, (wait, by))| (name.clone(), WaitingView::new(wait, by)));
    let failed = if row.has_failed_checks() {
        row.failed_checks
    } else {
        FailedChecks::no()
    };
    MachineView {
        state: row.state,
        holds: sent.map(|sent| sent.manifest.digest()),
        reasons: row.reasons,
        waits: waits.collect(),
        revoked: row.revoked,
        keeps: row.keeps,
        outdated: row.outdated,
        owes: row.owes,
        hold: declared
            .filter(|_| row.state == MachineState::OnHold)
            .and_then(|declared| declared.hold.as_ref())
            .map(phrases::hold),
        unobserved: declared.is_some_and(|declared| !declared.is_observed()),
        fenced: row.fenced.map(|fenced| FencedView {
            push: fenced.push,
            held: fenced.fence.held,
            whose: fenced.owner,
            log: fenced.fence.log,
        }),
        sending: row.sending,
        last_push: row.last.map(|last| LastPushView {
            push: last.push,
            cause: last.cause,
            declared_otherwise: last.declaration_changed,
            hint: last.hint,
        }),
        older: row.older,
        unwell: failed.pushes().last().copied(),
        unwell_services: failed.services,
        shut_out: row.closed,
        to_be_shut_out: row.closing,
        probe: row.probe,
        identity: row.identity,
        reached_at: previous_location(reading, &node),
        left_behind: left_behind(reading, &node),
        node,
    }
}
