//! The health of services and the state of their processes, for `grid status --probe`.

use std::collections::BTreeMap;

use super::Row;
use crate::cli::context::{Context, Reading};
use crate::cli::output::phrases::count;
use crate::cli::view::ProbeView;
use crate::delivery::Couriers;
use crate::ops::exec::{self, targets};
use crate::ops::processes::{self, ProcessStatus};
use crate::ops::status::health;
use crate::store::Store as _;
use crate::types::NodeName;

const UNREDACTED: &str = "the cause is not shown, because a secret to redact cannot be read";

/// Queries the machines on which the probe found this store's release and no send in progress.
pub(super) fn probe(
    context: &mut Context,
    couriers: &Couriers,
    reading: &Reading,
    rows: &mut BTreeMap<NodeName, Row>,
) {
    let mesh = &reading.loaded.mesh;
    let reached = rows
        .iter()
        .filter(|(_, row)| matches!(row.probe, Some(ProbeView::Known | ProbeView::Drifted(_))));
    let reached = reached.map(|(node, _)| node.clone()).collect();
    let sources = context.sources_of(&reading.folder, &reading.loaded, &reading.sealed_for);
    let (secrets, unreadable) = exec::secrets(mesh, &reading.state, &*sources);
    // The probe names each binding whose values are missing.
    let read_contents = |digests: &_| {
        let store = context.open_reading(&reading.folder, "read").ok();
        store
            .and_then(|mut store| store.contents(digests).ok())
            .unwrap_or_default()
    };
    for (node, mut found) in health::probe(
        couriers,
        secrets,
        &reading.loaded,
        &reading.state,
        &reached,
        context.today,
        read_contents,
    ) {
        if !unreadable.is_empty() {
            found
                .unhealthy
                .values_mut()
                .chain(found.warnings.values_mut())
                .for_each(|cause| UNREDACTED.clone_into(cause));
        }
        rows.entry(node).and_modify(|row| row.health = found);
    }
    let targets = targets(mesh, &reached);
    let machines = targets.into_iter().filter_map(|target| {
        let sent = reading.state.fleet.get(&target.node.name)?.sent.as_ref()?;
        Some((target, sent.manifest.as_ref()))
    });
    for (node, statuses) in processes::probe(couriers, &mesh.name, &Vec::from_iter(machines)) {
        if let Some(row) = rows.get_mut(&node) {
            row.processes = statuses;
        }
    }
}

pub(super) fn describe(statuses: &[ProcessStatus]) -> Option<String> {
    let describe = |status: &ProcessStatus| {
        let text = format!(
            "{}.{} {}",
            status.service,
            status.process,
            status.state.word()
        );
        let text = status.last_run.iter().fold(text, |text, run| {
            format!("{text} (last run: {}, {})", run.result, run.ended)
        });
        match usize::try_from(status.restarts) {
            Ok(restarts @ 1..) => format!("{text} ({})", count(restarts, "restart")),
            _ => text,
        }
    };
    (!statuses.is_empty()).then(|| Vec::from_iter(statuses.iter().map(describe)).join(", "))
}
