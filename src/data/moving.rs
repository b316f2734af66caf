//! Moves live copies to their destinations.
//!
//! The sources stay live until every target has a copy with the same contents, and never accept a write afterwards. One
//! commit decides for all the services of a move.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use super::action::{Action, Call, CopyRole, new_tag};
use super::control::DataControl;
use super::decision::Observation;
use super::event::Phase;
use super::left_behind::LeftBehind;
use super::transfer::Ledger;
use super::{DataError, Result};
use crate::delivery::sanitize;
use crate::mesh::Service;
use crate::state::data::{Consumer, Item, LiveCopy, Part, Place, ServiceData};
use crate::types::{ServiceName, Severity};

/// The relocations of the services that move together.
pub(crate) type Moves = BTreeMap<ServiceName, Vec<Relocation>>;

/// The copies that go from one place to another.
#[derive(Debug, Clone)]
pub(crate) struct Relocation {
    pub from: Place,
    pub to: Place,
    pub items: Vec<Item>,
    /// Their positions among the service's copies.
    pub copies: Vec<usize>,
    /// The files of further machines that go to the same place.
    pub merged: Vec<LiveCopy>,
    pub source_consumers: Vec<Consumer>,
    /// A move that is reverted finds consumers that are still bound to its target.
    pub target_consumers: Vec<Consumer>,
}

impl Relocation {
    pub fn carries_data(&self) -> bool {
        self.from != self.to || !self.merged.is_empty()
    }

    fn parts(&self) -> impl Iterator<Item = Part> {
        let sources = std::iter::once(&self.from).chain(self.merged.iter().map(|copy| &copy.place));
        let places = std::iter::once(&self.to).chain(sources.filter(|place| **place != self.to));
        places.map(|place| Part {
            place: place.clone(),
            is_target: *place == self.to,
            items: self.items.clone(),
            consumers: if *place == self.to {
                self.target_consumers.clone()
            } else {
                self.source_consumers.clone()
            },
        })
    }
}

/// Routes to one server share its part. Ending a part loads the accounts, which would create an empty database in the
/// place of one that has yet to switch.
fn parts_of(relocations: &[Relocation]) -> Vec<Part> {
    let mut parts: Vec<Part> = Vec::new();
    for part in relocations.iter().flat_map(Relocation::parts) {
        let is_shared =
            |other: &&mut Part| part.place.server.is_some() && other.place == part.place;
        match parts
            .iter_mut()
            .filter(|other| other.is_target == part.is_target)
            .find(is_shared)
        {
            Some(shared) => shared.items.extend(part.items),
            None => parts.push(part),
        }
    }
    parts
}

/// Makes the copies at the targets of `relocations` the live ones.
pub(crate) fn record_move(
    data: &mut ServiceData,
    relocations: &[Relocation],
    number: u64,
    tag: &str,
) {
    for relocation in relocations {
        for index in &relocation.copies {
            data.relocate(*index, &relocation.to, number, Some(tag));
            if let Some(copy) = data.copies.get_mut(*index) {
                copy.is_unique |= relocation.merged.iter().any(|source| source.is_unique);
            }
        }
    }
    for source in relocations.iter().flat_map(|relocation| &relocation.merged) {
        data.retire_files(&source.place, Some(tag));
    }
}

/// Applications, and then the workers of Redis, stop before their databases close. They resume in the reverse order.
pub(crate) fn pause_order(service: &Service) -> u8 {
    match &service.provides {
        Some(provides) if provides.provider.traits().has_schemas => 2,
        Some(provides) if provides.provider.holds_data() => 1,
        _ => 0,
    }
}

/// One service's share of a move, after its checks.
struct CheckedMove<'a> {
    control: DataControl<'a>,
    relocations: Vec<Relocation>,
    parts: Vec<Part>,
    /// The highest number of a copy.
    highest: u64,
}

fn copy_and_commit(ledger: &mut Ledger<'_>, moves: &[CheckedMove<'_>], tag: &str) -> Result<()> {
    for CheckedMove { control, parts, .. } in moves {
        control.shut(ledger, "move", parts, tag)?;
    }
    for CheckedMove {
        control,
        relocations,
        ..
    } in moves
    {
        relocations
            .iter()
            .try_for_each(|relocation| control.copy_route(relocation, tag))?;
        control.check_gate()?;
    }
    ledger.record(|records| {
        for CheckedMove {
            control,
            relocations,
            highest,
            ..
        } in moves
        {
            let data = records
                .services
                .entry(control.service.name.clone())
                .or_default();
            let number = control.mark_committed(data, *highest);
            record_move(data, relocations, number, tag);
        }
    })
}

impl<'a> DataControl<'a> {
    /// Returns the time at which the pause began, if anything had to be copied. `begin_pause` follows all checks.
    pub fn move_copies(
        &self,
        ledger: &mut Ledger<'_>,
        moves: &Moves,
        begin_pause: impl FnOnce() -> Result<()>,
    ) -> Result<Option<Instant>> {
        let mut checked = Vec::new();
        for (name, relocations) in moves {
            let service = self
                .mesh
                .services
                .get(name)
                .ok_or_else(|| DataError::Refused(format!("{name} is not declared")))?;
            checked.push(Self { service, ..*self }.check_move(ledger, relocations)?);
        }
        checked.retain(|one| !one.relocations.is_empty());
        if checked.is_empty() {
            return Ok(None);
        }
        checked.sort_by_key(|one| pause_order(one.control.service));
        self.check_gate()?;
        let start = Instant::now();
        begin_pause()?;
        let worked = copy_and_commit(ledger, &checked, &new_tag());
        if worked.is_ok() {
            // Only the remaining sends start the services again.
            self.gate.defer_interruption();
        }
        let mut settled = Ok(());
        for one in checked.iter().rev() {
            settled = settled.and(one.control.settle(ledger));
        }
        self.outcome(ledger, worked, settled).map(|()| Some(start))
    }

    fn check_move(
        self,
        ledger: &mut Ledger<'_>,
        planned: &[Relocation],
    ) -> Result<CheckedMove<'a>> {
        let (mut relocations, mut highest) = (Vec::new(), 0);
        for mut relocation in planned.iter().cloned() {
            highest = highest.max(self.check_route(ledger, &relocation)?);
            if relocation.from.server.is_some() {
                highest += 1;
                if *self.renumber(ledger, &relocation, highest)? == relocation.to {
                    let Relocation { from, to, .. } = &relocation;
                    let text =
                        format!("{from} and {to} share their databases, so nothing is copied");
                    self.report(Severity::Note, to, text);
                    continue;
                }
            }
            if relocation
                .items
                .iter()
                .any(|item| item.traits().is_whole_server)
            {
                if self.leave_out_if_shared(ledger, &relocation, highest + 1)? {
                    continue;
                }
                let Relocation {
                    from, to, items, ..
                } = &relocation;
                self.preflight(
                    to,
                    items,
                    &self.ask(Call::new(Action::Describe, from, items))?,
                )?;
            } else if relocation.from.server.is_some() {
                self.rehearse_schemas(&relocation)?;
            }
            self.check_merge(ledger, &mut relocation)?;
            relocations.extend(relocation.carries_data().then_some(relocation));
        }
        let parts = parts_of(&relocations);
        self.reach(&parts)?;
        Ok(CheckedMove {
            control: self,
            relocations,
            parts,
            highest,
        })
    }

    /// A whole Redis server can be neither copied nor replaced while another provider uses it. The keys at the target
    /// then become the live copy, under `number`.
    fn leave_out_if_shared(
        &self,
        ledger: &mut Ledger<'_>,
        relocation: &Relocation,
        number: u64,
    ) -> Result<bool> {
        let Relocation {
            from, to, items, ..
        } = relocation;
        for place in [from, to] {
            let found = self.inspect(place, items)?;
            let Some(other) = found.values().find_map(|found| self.other_owner(found)) else {
                continue;
            };
            let service = self.service.name.clone();
            self.report(
                Severity::Warning,
                place,
                format!(
                    "the move leaves {service} out, because {other} also uses the server on {place}"
                ),
            );
            let left = LeftBehind {
                service,
                place: from.clone(),
                items: items.clone(),
            };
            (self.note)(left.warning(self.count(from, items)));
            ledger.left_behind.push(left);
            self.record(ledger, |data| data.reserve_number(items, number))?;
            self.mark(to, items, number)?;
            self.record(ledger, |data| {
                for index in &relocation.copies {
                    data.relocate(*index, to, number, None);
                }
            })?;
            return Ok(true);
        }
        Ok(false)
    }

    fn copy_route(&self, relocation: &Relocation, tag: &str) -> Result<()> {
        for item in relocation.items.chunks(1) {
            self.copy_item(relocation, item, tag)?;
        }
        self.announce(Phase::Verify, &relocation.to, &relocation.items);
        for item in relocation.items.chunks(1) {
            self.compare_item(relocation, item, tag)?;
        }
        self.merge(relocation, tag)
    }

    /// Refuses a place that has lost `copy`.
    pub(super) fn check_source(&self, copy: &LiveCopy, items: &[Item]) -> Result<Observation> {
        let found = self
            .inspect(&copy.place, &copy.select(items))?
            .remove(&copy.database);
        let name = copy.database.as_deref().unwrap_or("the data");
        found
            .filter(|found| found.is_of(copy) || self.other_owner(found).is_some())
            .ok_or_else(|| {
                DataError::Missing(format!(
                    "cannot move {name}: {} no longer has the live copy",
                    copy.place
                ))
            })
    }

    /// Refuses a source without the live copy, and another mesh's databases. Returns the highest number of a copy.
    fn check_route(&self, ledger: &Ledger<'_>, relocation: &Relocation) -> Result<u64> {
        let target = self.inspect(&relocation.to, &relocation.items)?;
        let copies = relocation
            .copies
            .iter()
            .filter_map(|index| self.data(ledger)?.copies.get(*index));
        let mut highest = 0;
        for copy in copies {
            highest = highest.max(copy.highest_number());
            let source = self.check_source(copy, &relocation.items)?;
            for found in std::iter::once(&source).chain(target.get(&copy.database)) {
                if let Some((owner, name)) = self.other_owner(found).zip(copy.database.as_ref())
                    && !copy.traits().is_whole_server
                {
                    return Err(DataError::Refused(format!(
                        "cannot move {name}: it belongs to {owner}"
                    )));
                }
                highest = highest.max(found.number.unwrap_or(0));
            }
        }
        Ok(highest)
    }

    /// Writes `number` at the source, and returns the place of the live copy. That is the target if the number shows
    /// there, which proves that both places share their data.
    fn renumber<'r>(
        &self,
        ledger: &mut Ledger<'_>,
        relocation: &'r Relocation,
        number: u64,
    ) -> Result<&'r Place> {
        self.record(ledger, |data| {
            data.reserve_number(&relocation.items, number)
        })?;
        self.mark(&relocation.from, &relocation.items, number)?;
        let target = self.inspect(&relocation.to, &relocation.items)?;
        let is_shared = target.values().all(|found| found.number == Some(number));
        let live = if is_shared {
            &relocation.to
        } else {
            &relocation.from
        };
        self.record(ledger, |data| {
            for index in &relocation.copies {
                data.relocate(*index, live, number, None);
            }
        })?;
        Ok(live)
    }

    fn copy_item(&self, relocation: &Relocation, item: &[Item], tag: &str) -> Result<()> {
        let read = |action| {
            Call::new(action, &relocation.from, item)
                .in_transfer(tag)
                .reading(CopyRole::Old)
        };
        let description = self.ask(read(Action::Describe))?;
        let load = Call::new(Action::Load, &relocation.to, item).in_transfer(tag);
        self.load(load, description.trim(), |input| {
            let defects = self.stream(read(Action::Dump), input)?;
            self.refuse_defects(read(Action::Dump), &defects)
        })
        .map(drop)
    }

    fn compare_item(&self, relocation: &Relocation, item: &[Item], tag: &str) -> Result<()> {
        let Relocation { from, to, .. } = relocation;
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
            old.lines().collect::<BTreeSet<_>>(),
            new.lines().collect::<BTreeSet<_>>(),
        );
        let difference = match old.symmetric_difference(&new).next() {
            Some(line) => sanitize(line),
            None if old.is_empty() => "no answer".to_owned(),
            None => return Ok(()),
        };
        Err(DataError::Mismatch(format!(
            "the copy on {to} differs from the data on {from}: {difference}"
        )))
    }
}
