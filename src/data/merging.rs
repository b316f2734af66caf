//! Adds the files of the machines that a service leaves to the copy that a move loads.
//!
//! No file replaces one with other contents, and the new copy is read back against the files of all sources.

use super::Result;
use super::action::{Action, Call, CopyRole};
use super::control::DataControl;
use super::listing::Listing;
use super::moving::Route;
use crate::state::data::Place;

impl DataControl<'_> {
    /// Looks for conflicts while the service still runs. Leaves out the sources that have one and may stay behind.
    pub(super) fn check_merge(&self, route: &mut Route) -> Result<()> {
        if route.merged.is_empty() {
            return Ok(());
        }
        let (mut all, mut gains_files) =
            (self.list(&route.from, &route.items, CopyRole::Live)?, false);
        let mut sources = std::mem::take(&mut route.merged);
        sources.sort_by_key(|copy| !copy.is_unique);
        for copy in sources {
            let added = self
                .check_source(&copy, &route.items)
                .and_then(|_| self.add_listing(&mut all, route, &copy.place));
            match added {
                Ok(has_more) => {
                    gains_files |= has_more;
                    route.merged.push(copy);
                }
                Err(error) if copy.is_unique => return Err(error),
                Err(error) => {
                    (self.note)(format!("the files on {} stay behind: {error}", copy.place))
                }
            }
        }
        if route.from == route.to && !gains_files {
            route.merged.clear();
        }
        Ok(())
    }

    /// Returns whether `source` has a file that `all` lacked.
    fn add_listing(&self, all: &mut Listing, route: &Route, source: &Place) -> Result<bool> {
        let listing = self.list(source, &route.items, CopyRole::Live)?;
        let has_more = listing.first_missing_from(all).is_some();
        all.merge(listing).map_err(|path| {
            format!(
                "cannot merge the files of {} on {source} with those for {}: {path} has different contents; rename one of the two files",
                self.service.name, route.to.node
            )
        })?;
        Ok(has_more)
    }

    pub(super) fn merge(&self, route: &Route, tag: &str) -> Result<()> {
        if route.merged.is_empty() {
            return Ok(());
        }
        let mut all = self.list(&route.from, &route.items, CopyRole::Live)?;
        for source in route.merged.iter().map(|copy| &copy.place) {
            (self.note)(format!(
                "adding the files of {} from {}",
                self.service.name, source.node
            ));
            self.add_listing(&mut all, route, source)?;
            for item in route.items.chunks(1) {
                let dump = Call::new(Action::Dump, source, item)
                    .in_transfer(tag)
                    .reading(CopyRole::Old);
                self.feed(
                    Call::new(Action::Merge, &route.to, item).in_transfer(tag),
                    |input| self.refuse_defects(dump, &self.stream(dump, input)?),
                )?;
            }
        }
        match all.first_missing_from(&self.list(&route.to, &route.items, CopyRole::New)?) {
            Some(path) => Err(format!("the merged copy on {} lacks {path}", route.to)),
            None => Ok(()),
        }
    }
}
