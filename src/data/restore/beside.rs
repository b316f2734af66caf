//! Loads a database of an archive next to the live one. No writer is shut out, and nothing is recorded.

use std::slice;

use super::Replacement;
use crate::data::action::{Action, Call, tag_at};
use crate::data::archive::Archive;
use crate::data::control::DataControl;
use crate::data::{DataError, Result};
use crate::delivery::sanitize;
use crate::types::Severity;

impl DataControl<'_> {
    /// Returns the name of the new database.
    pub fn load_beside(&self, archive: &Archive, target: &Replacement) -> Result<String> {
        self.check_gate()?;
        // As for a replaced copy, the name has the time of the data.
        let tag = tag_at(archive.header.time);
        let call = |action| {
            Call::new(action, &target.place, slice::from_ref(&target.item)).in_transfer(&tag)
        };
        // The copy is only read, so a definition that does not load must not cost its rows.
        let lenient = Self {
            is_forced: true,
            ..*self
        };
        let answer = lenient.load_entry(archive, target, Action::LoadBeside, &tag);
        if let Err(DataError::Interrupted(_)) = &answer
            && let Err(error) = self.ask(call(Action::Abandon))
        {
            self.report(Severity::Warning, &target.place, error);
        }
        let answer = answer?;
        let name = answer.lines().find_map(|line| line.strip_prefix("loaded "));
        name.map(sanitize).ok_or_else(|| {
            self.error(
                call(Action::LoadBeside),
                "the script did not confirm the result",
            )
        })
    }
}
