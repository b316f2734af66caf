//! Tells a live disk from its clones and snapshots. Those have every marker of the original, so only a later value can.

use super::action::{Action, Call, new_tag};
use super::control::DataControl;
use super::inventory::Inventory;
use super::{DataError, Result};
use crate::state::data::{Item, LiveCopy, Place};

const MIGRATION_PREFIX: &str = "migrated ";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Disks {
    /// The new place has no release, and so no marker that could mislead an inspection.
    Unrelated,
    Same,
    Cloned,
}

impl DataControl<'_> {
    /// Fails unless both places answer.
    pub fn compare_disks(&self, old: &Place, new: &Place) -> Result<Disks> {
        let new_has = |line: &str| {
            let answer = self.ask(Call::new(Action::Reach, new, &[]))?;
            Ok::<_, DataError>(answer.lines().any(|other| other == line))
        };
        // The push reports a new place that does not answer.
        if new_has("bare").unwrap_or(true) {
            return Ok(Disks::Unrelated);
        }
        let tag = new_tag();
        self.stamp(Action::Stamp, old, &tag)?;
        Ok(match new_has(&tag)? {
            true => Disks::Same,
            false => Disks::Cloned,
        })
    }

    fn stamp(&self, action: Action, place: &Place, value: &str) -> Result<()> {
        let call = Call::new(action, place, &[]).in_transfer(value);
        match self.ask(call)?.trim() == value {
            true => Ok(()),
            false => Err(self.error(call, "the script did not confirm the result")),
        }
    }

    pub fn stamp_migration(&self, place: &Place, push: u64) -> Result<()> {
        self.stamp(
            Action::StampMigration,
            place,
            &format!("{MIGRATION_PREFIX}{push}"),
        )
    }

    /// The push in the machine's stamp, or 0 without one, if that is older than the stamp of `copy` on record.
    pub fn outdated_stamp(&self, copy: &LiveCopy) -> Result<Option<u64>> {
        let Some(recorded) = copy.stamped_push else {
            return Ok(None);
        };
        let answer = self.ask(Call::new(Action::Reach, &copy.place, &[]))?;
        let mut stamps = answer
            .lines()
            .filter_map(|line| line.strip_prefix(MIGRATION_PREFIX));
        let found = stamps.find_map(|push| push.parse().ok()).unwrap_or(0);
        let is_reinstalled = answer.lines().any(|line| line == "bare");
        Ok((found < recorded && !is_reinstalled).then_some(found))
    }

    /// For a probe, which records nothing.
    pub fn note_snapshot(&self, inventory: &Inventory<'_>, place: &Place) {
        let token = inventory
            .state
            .fleet
            .get(&place.node)
            .and_then(|machine| machine.token);
        let copies = inventory.records.copies.iter();
        let newest = copies
            .filter(|copy| copy.place == *place)
            .max_by_key(|copy| copy.stamped_push);
        if let Some(copy) = newest.filter(|copy| copy.stamped_push > token.map(|token| token.push))
            && let Ok(Some(_)) = self.outdated_stamp(copy)
        {
            let (name, node) = (&self.service.name, &place.node);
            (self.note)(format!(
                "warning: {node} has returned to a snapshot, so {name} may lack a migration; `grid push {node}` names it"
            ));
        }
    }

    /// Whether the place of `copy` still has that copy, with content.
    pub fn has_live_content(&self, copy: &LiveCopy, items: &[Item]) -> Result<bool> {
        let found = self.inspect(&copy.place, items)?.remove(&copy.database);
        Ok(found.is_some_and(|found| found.is_of(copy) && found.has_content))
    }
}
