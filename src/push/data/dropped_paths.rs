//! Moves the paths that leave `persist` in the edit of a move, so that correcting a typo finds their data.

use super::execution::DataSteps;
use super::persist::is_within;
use crate::data::moving::Moves;
use crate::state::data::{Item, Place};
use crate::state::persist;
use crate::store::StoreError;
use crate::types::{FindingKind, ServiceName};

impl DataSteps<'_, '_> {
    pub(super) fn with_dropped_paths(&mut self, moves: &Moves) -> Result<Moves, StoreError> {
        let mut moves = moves.clone();
        for (name, relocations) in &mut moves {
            for relocation in relocations {
                for item in self.dropped_paths(name, &relocation.from, &relocation.items)? {
                    self.inputs.note_once(FindingKind::Data.warning(format!(
                        "{} of {name} leaves `persist`: its data moves to {}, but {name} starts without it",
                        item.name(),
                        relocation.to.node
                    )).of(name).on(&relocation.to.node));
                    relocation.items.push(item);
                }
            }
        }
        Ok(moves)
    }

    /// The acknowledged paths at `place` that overlap none of the `declared` ones.
    pub(super) fn dropped_paths(
        &mut self,
        name: &ServiceName,
        place: &Place,
        declared: &[Item],
    ) -> Result<Vec<Item>, StoreError> {
        let holder = place.holder(name);
        let machine = self
            .state
            .fleet
            .get(&place.node)
            .filter(|_| place.server.is_none());
        let digest = machine
            .into_iter()
            .flat_map(|machine| machine.releases())
            .find_map(|release| release.services.get(holder)?.command(holder, persist::FILE))
            .map(|file| file.sha256);
        let Some(digest) = digest else {
            return Ok(Vec::new());
        };
        let list = self.state.store.content(&digest)?.unwrap_or_default();
        let declared: Vec<_> = declared
            .iter()
            .map(|item| item.name().trim_end_matches('/'))
            .collect();
        let mut dropped = Vec::new();
        for path in persist::as_declared(&String::from_utf8_lossy(&list)) {
            let old = path.trim_end_matches('/');
            if declared.iter().any(|new| is_within(old, new)) {
                continue;
            }
            if declared.iter().any(|new| is_within(new, old)) {
                self.inputs.note_once(FindingKind::Data.warning(format!("only a part of {path} of {name} is still in `persist`: the rest stays on {place}")).of(name).on(&place.node))
            } else {
                dropped.push(Item::Path(path))
            }
        }
        Ok(dropped)
    }
}
