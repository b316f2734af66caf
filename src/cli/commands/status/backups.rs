//! The last backups, and with `--probe` the replaced copies.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::Row;
use crate::cli::commands::data::access;
use crate::cli::commands::evidence::ago;
use crate::cli::context::{Context, Reading};
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::{bytes, short_list};
use crate::cli::ui::Line;
use crate::cli::view::ProbeView;
use crate::delivery::Gate;
use crate::ops::status::backups::{ReplacedCopy, replaced_copies};
use crate::types::{NodeName, ServiceName};

/// Queries the machines on which a probe found this store's release.
pub(super) fn probe(
    context: &Context,
    reading: &Reading,
    rows: &BTreeMap<NodeName, Row>,
) -> Result<BTreeSet<ReplacedCopy>, CommandError> {
    let reached = rows
        .iter()
        .filter(|(_, row)| matches!(row.probe, Some(ProbeView::Known | ProbeView::Drifted(_))));
    let reached = BTreeSet::from_iter(reached.map(|(node, _)| node.clone()));
    if reached.is_empty() || reading.state.deployments.data.services.is_empty() {
        return Ok(BTreeSet::new());
    }
    let declaration = (reading.folder.as_path(), &reading.loaded);
    let access = access(
        context,
        declaration,
        &reading.sealed_for,
        &reading.state,
        Gate::default(),
    );
    let mut store = context.open_reading(&reading.folder, "read")?;
    Ok(replaced_copies(
        &access,
        &mut store,
        &reading.state,
        &reached,
    ))
}

pub(super) fn print(
    context: &mut Context,
    backups: &BTreeMap<ServiceName, Option<Timestamp>>,
    replaced: &BTreeSet<ReplacedCopy>,
) -> Result<(), CommandError> {
    let now = context.started.as_second();
    let mut oldest_first = Vec::from_iter(backups);
    oldest_first.sort_by_key(|(_, time)| **time);
    let ages = oldest_first.into_iter().map(|(name, time)| match time {
        Some(time) => format!(
            "{name} {} ago",
            ago((now - time.as_second()).try_into().unwrap_or(0))
        ),
        None => format!("{name} none"),
    });
    if !backups.is_empty() {
        context
            .ui
            .result(&Line::of(format!("last backup: {}", short_list(ages))))?;
    }
    for copy in replaced {
        let ReplacedCopy {
            service,
            node,
            location,
            ..
        } = copy;
        context.ui.result(&Line::of(format!(
            "replaced copy of {service} on {node}: {location} ({})",
            bytes(copy.bytes)
        )))?;
    }
    Ok(())
}
