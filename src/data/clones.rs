//! Tells a machine's new address from a clone of its disk. A clone has every marker of the original, so only a value
//! that is written after the cloning can.

use super::action::{Action, Call, new_tag};
use super::control::DataControl;
use super::{DataError, Result};
use crate::state::data::{Item, LiveCopy, Place};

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
        let stamp = Call::new(Action::Stamp, old, &[]).in_transfer(&tag);
        if self.ask(stamp)?.trim() != tag {
            return Err(self.error(stamp, "the script did not confirm the result"));
        }
        Ok(match new_has(&tag)? {
            true => Disks::Same,
            false => Disks::Cloned,
        })
    }

    /// Whether the place of `copy` still has that copy, with content.
    pub fn has_live_content(&self, copy: &LiveCopy, items: &[Item]) -> Result<bool> {
        let found = self.inspect(&copy.place, items)?.remove(&copy.database);
        Ok(found.is_some_and(|found| found.is_of(copy) && found.has_content))
    }
}
