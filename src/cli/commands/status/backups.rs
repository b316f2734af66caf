//! The last backups, and with `--probe` the replaced copies.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::cli::commands::evidence::age_of;
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::{bytes, short_list};
use crate::cli::ui::Line;
use crate::mesh::Mesh;
use crate::mesh::backup::Backup;
use crate::ops::status::backups::ReplacedCopy;
use crate::types::ServiceName;

pub(super) fn print(
    context: &mut Context,
    mesh: &Mesh,
    backups: &BTreeMap<ServiceName, Option<Timestamp>>,
    replaced: &BTreeSet<ReplacedCopy>,
) -> Result<(), CommandError> {
    let mut oldest_first: Vec<_> = backups.iter().collect();
    oldest_first.sort_by_key(|(_, time)| **time);
    let ages = oldest_first.into_iter().map(|(name, time)| match time {
        Some(time) => format!("{name} {} ago", age_of(*time, context.started)),
        None => format!("{name} none"),
    });
    let ages = short_list(ages);
    // The store knows only the manual backups.
    let line = match &mesh.backup {
        Some(Backup { to, .. }) => {
            format!("last manual backup: {ages}; `grid backup --list {to}` has the scheduled ones")
        }
        None => format!("last backup: {ages}"),
    };
    if !backups.is_empty() {
        context.ui.result(&Line::of(line))?;
    }
    for copy in replaced {
        let ReplacedCopy {
            service,
            node,
            location,
            ..
        } = copy;
        let origin = if copy.is_beside {
            "restored"
        } else {
            "replaced"
        };
        context.ui.result(&Line::of(format!(
            "{origin} copy of {service} on {node}: {location} ({})",
            bytes(copy.bytes)
        )))?;
    }
    Ok(())
}
