//! Adds the files of the machines that a service leaves to the copy that a move loads.
//!
//! No file replaces one with other contents, and the new copy is read back against the files of all sources.

use super::action::{Action, Call, CopyRole};
use super::control::DataControl;
use super::event::Phase;
use super::listing::{ConflictingPath, Listing};
use super::moving::Relocation;
use super::transfer::Ledger;
use super::{DataError, Result};
use crate::state::data::Place;

impl DataControl<'_> {
    /// Looks for conflicts while the service still runs.
    pub(super) fn check_merge(
        &self,
        ledger: &mut Ledger<'_>,
        relocation: &mut Relocation,
    ) -> Result<()> {
        if relocation.merged.is_empty() {
            return Ok(());
        }
        let (mut all, mut gains_files) = (
            self.list(&relocation.from, &relocation.items, CopyRole::Live)?,
            false,
        );
        // A failure waits until every source is marked, or the push would remove the later ones.
        let mut result = Ok(());
        for copy in std::mem::take(&mut relocation.merged) {
            let listed = self
                .check_source(&copy, &relocation.items)
                .and_then(|_| self.list(&copy.place, &relocation.items, CopyRole::Live));
            let listing = match listed {
                Ok(listing) => listing,
                Err(error) => {
                    self.record(ledger, |data| data.keep_files(&copy.place))?;
                    result = result.and(Err(error));
                    continue;
                }
            };
            if listing.first_missing_from(&all).is_some() {
                gains_files = true;
                // The machine must keep the service if this merge fails.
                self.record(ledger, |data| data.keep_files(&copy.place))?;
            }
            result = result.and(self.add_listing(&mut all, listing, relocation, &copy.place));
            relocation.merged.push(copy);
        }
        if relocation.from == relocation.to && !gains_files {
            relocation.merged.clear();
        }
        result
    }

    fn add_listing(
        &self,
        all: &mut Listing,
        listing: Listing,
        relocation: &Relocation,
        source: &Place,
    ) -> Result<()> {
        all.merge(listing).map_err(|ConflictingPath(path)| {
            DataError::Refused(format!(
                "cannot merge the files of {} on {source} with those for {}: {path} has different contents; rename one of the two files",
                self.service.name, relocation.to.node
            ))
        })
    }

    pub(super) fn merge(&self, relocation: &Relocation, tag: &str) -> Result<()> {
        if relocation.merged.is_empty() {
            return Ok(());
        }
        let mut all = self.list(&relocation.from, &relocation.items, CopyRole::Live)?;
        for source in relocation.merged.iter().map(|copy| &copy.place) {
            self.announce(Phase::Merge, source, &relocation.items);
            let listing = self.list(source, &relocation.items, CopyRole::Live)?;
            self.add_listing(&mut all, listing, relocation, source)?;
            for item in relocation.items.chunks(1) {
                let dump = Call::new(Action::Dump, source, item)
                    .in_transfer(tag)
                    .reading(CopyRole::Old);
                self.feed(
                    Call::new(Action::Merge, &relocation.to, item).in_transfer(tag),
                    |input| self.refuse_defects(dump, &self.stream(dump, input)?),
                )?;
            }
        }
        match all.first_missing_from(&self.list(
            &relocation.to,
            &relocation.items,
            CopyRole::New,
        )?) {
            Some(path) => Err(DataError::Mismatch(format!(
                "the merged copy on {} lacks {path}",
                relocation.to
            ))),
            None => Ok(()),
        }
    }
}
