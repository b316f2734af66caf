//! Moves the live copies of a service to their destinations.

use std::collections::BTreeSet;

use super::Result;
use super::control::{Call, DataControl};
use super::transfer::Ledger;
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
    pub fn carry(&self, ledger: &mut Ledger<'_>, route: &Route) -> Result<()> {
        let Route {
            from,
            to,
            items,
            copies,
        } = route;
        let (source, target) = (self.inspect(from, items)?, self.inspect(to, items)?);
        let data = self.data(ledger).cloned().unwrap_or_default();
        let mut highest = 0;
        for copy in copies.iter().filter_map(|index| data.copies.get(*index)) {
            let seen = [source.get(&copy.database), target.get(&copy.database)];
            let name = copy.database.as_deref().unwrap_or("the data");
            if let Some(owner) = seen
                .iter()
                .flatten()
                .find_map(|seen| self.other_owner(seen))
            {
                return Err(format!("cannot move {name}: it belongs to {owner}"));
            }
            if source
                .get(&copy.database)
                .is_none_or(|seen| !seen.is_of(copy))
            {
                return Err(format!(
                    "cannot move {name}: {from} no longer has the live copy"
                ));
            }
            highest = seen
                .iter()
                .flatten()
                .filter_map(|seen| seen.number)
                .fold(highest.max(copy.number), u64::max);
        }
        if from.server.is_some() {
            // A number that is written on one server and shows on the other proves that they share their data.
            highest += 1;
            self.mark(from, items, highest)?;
            let is_shared = self
                .inspect(to, items)?
                .values()
                .all(|seen| seen.number == Some(highest));
            self.record(ledger, |data| {
                copies.iter().for_each(|index| {
                    data.relocate(*index, if is_shared { to } else { from }, highest, None)
                })
            })?;
            if is_shared {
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
            let read = |action, items| Call {
                copy: "old",
                tag,
                ..Call::new(action, from, items)
            };
            for item in items.chunks(1) {
                let description = self.ask(read("describe", item))?;
                self.load(
                    Call {
                        tag,
                        ..Call::new("load", to, item)
                    },
                    description.trim(),
                    |input| {
                        self.conclude(
                            read("dump", item),
                            self.job(read("dump", item))?.produce(self.gate, input),
                        )
                    },
                )?;
            }
            (self.note)(format!(
                "verifying the copy of {} on {}",
                self.service.name, to.node
            ));
            for item in items.chunks(1) {
                let (old, new) = (
                    self.ask(read("summarize", item))?,
                    self.ask(Call {
                        copy: "new",
                        tag,
                        ..Call::new("summarize", to, item)
                    })?,
                );
                let (old, new) = (
                    BTreeSet::from_iter(old.lines()),
                    BTreeSet::from_iter(new.lines()),
                );
                if let Some(line) = old
                    .symmetric_difference(&new)
                    .next()
                    .or(old.is_empty().then_some(&"no answer"))
                {
                    return Err(format!(
                        "the copy on {to} differs from the data on {from}: {}",
                        crate::delivery::sanitize(line)
                    ));
                }
            }
            self.commit(ledger, highest, |data, number| {
                for index in copies {
                    data.relocate(*index, to, number, Some(tag));
                }
            })
        })
    }
}
