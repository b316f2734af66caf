//! The state of the processes in `run`, for `grid status --probe`.

use std::collections::BTreeMap;

use super::Row;
use crate::cli::context::Reading;
use crate::cli::output::phrases::count;
use crate::cli::view::ProbeView;
use crate::delivery::Couriers;
use crate::ops::exec::targets;
use crate::ops::processes::{self, ProcessStatus};
use crate::types::NodeName;

/// Queries the machines on which the probe found this store's release and no send in progress.
pub(super) fn probe(couriers: &Couriers, reading: &Reading, rows: &mut BTreeMap<NodeName, Row>) {
    let mesh = &reading.loaded.mesh;
    let reached = rows
        .iter()
        .filter(|(_, row)| matches!(row.probe, Some(ProbeView::Known | ProbeView::Drifted(_))));
    let targets = targets(mesh, &reached.map(|(node, _)| node.clone()).collect());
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
        match usize::try_from(status.restarts) {
            Ok(restarts @ 1..) => format!("{text} ({})", count(restarts, "restart")),
            _ => text,
        }
    };
    (!statuses.is_empty()).then(|| Vec::from_iter(statuses.iter().map(describe)).join(", "))
}
