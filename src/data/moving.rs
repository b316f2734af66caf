//! Moves the live copies of a service to their destinations.
//!
//! The source stays live until the target has a copy with the same contents, and never accepts a write afterwards.

use std::collections::BTreeSet;

use super::Result;
use super::action::{Action, Call, CopyRole};
use super::control::DataControl;
use super::transfer::Ledger;
use crate::delivery::sanitize;
use crate::state::data::{Item, Part, Place};

/// The copies that go from one place to another.
#[derive(Debug, Clone)]
pub(crate) struct Route {
    pub from: Place,
    pub to: Place,
    pub items: Vec<Item>,
    /// Their positions among the service's copies.
    pub copies: Vec<usize>,
}

impl DataControl<'_> {
    pub fn move_copies(&self, ledger: &mut Ledger<'_>, route: &Route) -> Result<()> {
        let Route {
            from, to, items, ..
        } = route;
        let mut highest = self.check_route(ledger, route)?;
        if from.server.is_some() {
            highest += 1;
            if self.renumber(ledger, route, highest)? == to {
                (self.note)(format!(
                    "{from} and {to} share their databases, so nothing is copied"
                ));
                return Ok(());
            }
        }
        let parts = [(to, true), (from, false)].map(|(place, is_target)| Part {
            place: place.clone(),
            is_target,
            items: items.clone(),
        });
        self.transfer(ledger, "move", &parts, |ledger, tag| {
            for item in items.chunks(1) {
                self.copy_item(route, item, tag)?;
            }
            (self.note)(format!(
                "verifying the copy of {} on {}",
                self.service.name, to.node
            ));
            for item in items.chunks(1) {
                self.compare_item(route, item, tag)?;
            }
            self.commit(ledger, highest, |data, number| {
                for index in &route.copies {
                    data.relocate(*index, to, number, Some(tag));
                }
            })
        })
    }

    /// Refuses a source without the live copy, and another mesh's databases. Returns the highest number of a copy.
    fn check_route(&self, ledger: &Ledger<'_>, route: &Route) -> Result<u64> {
        let source = self.inspect(&route.from, &route.items)?;
        let target = self.inspect(&route.to, &route.items)?;
        let copies = route
            .copies
            .iter()
            .filter_map(|index| self.data(ledger)?.copies.get(*index));
        let mut highest = 0;
        for copy in copies {
            let name = copy.database.as_deref().unwrap_or("the data");
            highest = highest.max(copy.highest_number());
            let at_source = source.get(&copy.database);
            for found in at_source.into_iter().chain(target.get(&copy.database)) {
                if let Some(owner) = self.other_owner(found) {
                    return Err(format!("cannot move {name}: it belongs to {owner}"));
                }
                highest = highest.max(found.number.unwrap_or(0));
            }
            if at_source.is_none_or(|found| !found.is_of(copy)) {
                return Err(format!(
                    "cannot move {name}: {} no longer has the live copy",
                    route.from
                ));
            }
        }
        Ok(highest)
    }

    /// Writes `number` at the source, and returns the place of the live copy. That is the target if the number shows
    /// there, which proves that both places share their data.
    fn renumber<'r>(
        &self,
        ledger: &mut Ledger<'_>,
        route: &'r Route,
        number: u64,
    ) -> Result<&'r Place> {
        self.record(ledger, |data| data.reserve_number(&route.items, number))?;
        self.mark(&route.from, &route.items, number)?;
        let target = self.inspect(&route.to, &route.items)?;
        let is_shared = target.values().all(|found| found.number == Some(number));
        let live = if is_shared { &route.to } else { &route.from };
        self.record(ledger, |data| {
            for index in &route.copies {
                data.relocate(*index, live, number, None);
            }
        })?;
        Ok(live)
    }

    fn copy_item(&self, route: &Route, item: &[Item], tag: &str) -> Result<()> {
        let read = |action| {
            Call::new(action, &route.from, item)
                .in_transfer(tag)
                .reading(CopyRole::Old)
        };
        let description = self.ask(read(Action::Describe))?;
        let load = Call::new(Action::Load, &route.to, item).in_transfer(tag);
        self.load(load, description.trim(), |input| {
            let defects = self.stream(read(Action::Dump), input)?;
            self.refuse_defects(read(Action::Dump), &defects)
        })
    }

    fn compare_item(&self, route: &Route, item: &[Item], tag: &str) -> Result<()> {
        let Route { from, to, .. } = route;
        let summarize = |place, copy| {
            self.ask(
                Call::new(Action::Summarize, place, item)
                    .in_transfer(tag)
                    .reading(copy),
            )
        };
        let (old, new) = (
            summarize(from, CopyRole::Old)?,
            summarize(to, CopyRole::New)?,
        );
        let (old, new) = (
            BTreeSet::from_iter(old.lines()),
            BTreeSet::from_iter(new.lines()),
        );
        let difference = match old.symmetric_difference(&new).next() {
            Some(line) => sanitize(line),
            None if old.is_empty() => "no answer".to_owned(),
            None => return Ok(()),
        };
        Err(format!(
            "the copy on {to} differs from the data on {from}: {difference}"
        ))
    }
}
