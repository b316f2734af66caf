//! The last backups, and with `--probe` the replaced copies.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::cli::commands::evidence::ago;
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::{bytes, short_list};
use crate::cli::ui::Line;
use crate::ops::status::backups::ReplacedCopy;
use crate::types::ServiceName;

pub(super) fn print(
    context: &mut Context,
    backups: &BTreeMap<ServiceName, Option<Timestamp>>,
    replaced: &BTreeSet<ReplacedCopy>,
) -> Result<(), CommandError> {
    let now = context.started.as_second();
    let mut oldest_first: Vec<_> = backups.iter().collect();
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
