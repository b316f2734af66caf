//! Tells a live disk from its clones and snapshots. Those have every marker of the original, so only a later value can.

use super::action::{Action, Call, new_tag};
use super::control::DataControl;
use super::inventory::Inventory;
use super::{DataError, Result};
use crate::state::data::{Item, LiveCopy, Place, ServiceData};
use crate::state::sent::Fleet;
use crate::types::Token;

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
        // The push reports a new place that does not answer.
        if self.is_bare(new).unwrap_or(true) {
            return Ok(Disks::Unrelated);
        }
        let tag = new_tag();
        self.stamp(Action::Stamp, old, &tag)?;
        Ok(if self.answers_with(new, &tag)? {
            Disks::Same
        } else {
            Disks::Cloned
        })
    }

    /// Whether the machine of `place` has no release.
    pub fn is_bare(&self, place: &Place) -> Result<bool> {
        self.answers_with(place, "bare")
    }

    fn answers_with(&self, place: &Place, line: &str) -> Result<bool> {
        let answer = self.ask(Call::new(Action::Reach, place, &[]))?;
        Ok(answer.lines().any(|other| other == line))
    }

    fn stamp(&self, action: Action, place: &Place, value: &str) -> Result<()> {
        let call = Call::new(action, place, &[]).in_transfer(value);
        if self.ask(call)?.trim() == value {
            Ok(())
        } else {
            Err(self.error(call, "the script did not confirm the result"))
        }
    }

    pub fn stamp_migration(&self, place: &Place, push: u64) -> Result<()> {
        self.stamp(
            Action::StampMigration,
            place,
            &format!("{MIGRATION_PREFIX}{push}"),
        )
    }

    /// The pushes from and to which the machine of `place` has returned, if its token or its stamp is outdated.
    pub fn find_snapshot(
        &self,
        fleet: &Fleet,
        data: &ServiceData,
        place: &Place,
    ) -> Result<Option<(u64, u64)>> {
        let answer = self.ask(Call::new(Action::Reach, place, &[]))?;
        let value = |prefix| answer.lines().find_map(|line| line.strip_prefix(prefix));
        let Some(held) = value("token ").and_then(|text| text.parse::<Token>().ok()) else {
            return Ok(None);
        };
        // The recorded token belongs to the machine's present address.
        let machine = fleet.get(&place.node).filter(|machine| {
            let at = machine.sent.as_ref().map(|sent| &sent.at);
            at.is_some_and(|at| {
                at.address == place.address
                    && at.root.as_ref().is_none_or(|root| *root == place.root)
            })
        });
        let token = machine.and_then(|machine| machine.token);
        let token = token.filter(|token| token.store == held.store && token.era >= held.era);
        let copies = data.copies.iter().filter(|copy| copy.place == *place);
        let stamps = copies.filter_map(|copy| copy.stamped_push);
        let from = stamps
            .chain(token.map(|token| token.push))
            .max()
            .unwrap_or(0);
        let stamped = value(MIGRATION_PREFIX).and_then(|push| push.parse().ok());
        let to = held.push.max(stamped.unwrap_or(0));
        Ok((to < from).then_some((from, to)))
    }

    /// The data of such a machine lacks writes that earlier backups have.
    pub fn refuse_snapshot(&self, inventory: &Inventory<'_>, place: &Place) -> Result<()> {
        let node = &place.node;
        match self.find_snapshot(&inventory.state.fleet, &inventory.records, place)? {
            Some((from, to)) => Err(DataError::Missing(format!(
                "{node} has returned from push {from} to push {to}, as after restoring a snapshot; \
                 `grid push {node} --take-over` accepts its data"
            ))),
            None => Ok(()),
        }
    }

    /// Whether the place of `copy` still has that copy, with content.
    pub fn has_live_content(&self, copy: &LiveCopy, items: &[Item]) -> Result<bool> {
        let found = self.inspect(&copy.place, items)?.remove(&copy.database);
        Ok(found.is_some_and(|found| found.is_of(copy) && found.has_content))
    }
}
