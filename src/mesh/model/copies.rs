//! The copies of a worker. `count` is no part of a version.

use std::collections::BTreeMap;

use super::application::ProcessName;
use crate::mesh::Service;

pub(crate) const MAX_COPIES: u8 = 64;

/// The name of a copy in units and output: `worker`, `worker_2` and so on. No process has an underscore.
/// A dot would not do, since the unit of a container deletes the files `NAME.*` when it stops.
pub(crate) fn copy_name(process: &ProcessName, copy: u8) -> String {
    match copy {
        ..=1 => process.to_string(),
        _ => format!("{process}_{copy}"),
    }
}

/// The reverse of [`copy_name`].
pub(crate) fn parse_copy_name(name: &str) -> Option<(ProcessName, u8)> {
    let (process, copy) = name.split_once('_').unwrap_or((name, "1"));
    let (process, copy) = (process.parse().ok()?, copy.parse().ok()?);
    (copy_name(&process, copy) == name).then_some((process, copy))
}

impl Service {
    /// The number of copies of `name` on each machine. An earlier version may be unable to have several.
    pub(crate) fn count(&self, name: &ProcessName) -> u8 {
        let declared = self.counts.get(name).copied();
        declared.filter(|_| self.can_have_copies(name)).unwrap_or(1)
    }

    pub(crate) fn copy_names(&self, name: &ProcessName) -> impl Iterator<Item = String> {
        (1..=self.count(name)).map(|copy| copy_name(name, copy))
    }

    pub(crate) fn can_have_copies(&self, name: &ProcessName) -> bool {
        self.application.run.contains_key(name) && self.key_against_copies(name).is_none()
    }

    /// The key that limits the process `name` to one copy.
    pub(crate) fn key_against_copies(&self, name: &ProcessName) -> Option<&'static str> {
        let process = self.application.run.get(name)?;
        (process.schedule.as_ref().map(|_| "schedule"))
            .or_else(|| self.serving_key(name))
            .or_else(|| process.socket.as_ref().map(|_| "socket"))
            .or_else(|| self.is_single(name).then_some("everywhere"))
    }

    /// The counts after a push of `declared`, which says nothing about a worker that only another version has.
    pub(crate) fn counts_after(&self, declared: &Self) -> BTreeMap<ProcessName, u8> {
        let mut counts = self.counts.clone();
        counts.retain(|name, _| !declared.can_have_copies(name));
        counts.extend(declared.counts.clone());
        counts
    }
}
