//! Loads the definitions of a database on its new server before the pause of a move, which finds a missing extension,
//! locale or collation while the old copy still serves.

use super::Result;
use super::action::{Action, Call, CopyRole, new_tag};
use super::control::DataControl;
use super::event::Phase;
use super::moving::Relocation;

impl DataControl<'_> {
    pub(super) fn rehearse_schemas(&self, relocation: &Relocation) -> Result<()> {
        let (from, to, tag) = (&relocation.from, &relocation.to, new_tag());
        for item in relocation.items.chunks(1) {
            self.announce(Phase::Rehearse, to, item);
            let description = self.ask(Call::new(Action::Describe, from, item))?;
            let dump = Call::new(Action::DumpSchema, from, item);
            let load = Call::new(Action::Preflight, to, item)
                .in_transfer(&tag)
                .reading(CopyRole::New);
            let answer = self.feed_dump(load, description.trim(), |input| {
                let defects = self.stream(dump, input)?;
                self.refuse_defects(dump, &defects)
            })?;
            if answer.lines().last() != Some("rehearsed") {
                return Err(self.error(load, "the script did not confirm the result"));
            }
        }
        Ok(())
    }
}
