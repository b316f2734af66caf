// TEMPORARY: move `gossip` and `not_by_our_unit` to the start of `ops::lint::run`, then delete this file.

use super::phrases::{gossip, not_by_our_unit};
pub(super) use crate::ops::lint::{private_sources, summarize as folded};

pub(super) fn of(directory: &camino::Utf8Path, loaded: &crate::mesh::Loaded) -> Vec<String> {
    let mut notes = Vec::from_iter(gossip(&loaded.mesh).map(str::to_owned));
    notes.extend(not_by_our_unit(&loaded.mesh));
    notes.extend(crate::ops::lint::run(directory, loaded));
    notes
}
