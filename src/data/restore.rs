//! Maps the entries of an archive to a service's databases or paths, and loads them.

use std::collections::BTreeSet;

use super::Result;
use super::action::{Action, Call};
use super::archive::{Archive, Entry, Header};
use super::backup::kind_of;
use super::control::DataControl;
use super::tracking::{self, databases, places, writes};
use super::transfer::Ledger;
use crate::compose::World;
use crate::compose::rules::data::{destination, is_sql};
use crate::state::data::{Item, LiveCopy, Part, Place};
use crate::types::NodeName;

/// The archive's entry at `index` replaces `item` at `place`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Replacement {
    pub index: usize,
    pub place: Place,
    pub item: Item,
}

impl DataControl<'_> {
    /// Databases are mapped by consumer, and paths by machine: `from`, the one with the same name, or the only one.
    pub fn plan_restore(
        &self,
        world: &World<'_>,
        header: &Header,
        nodes: &BTreeSet<NodeName>,
        from: Option<&str>,
    ) -> Result<Vec<Replacement>> {
        let (service, name) = (self.service, &self.service.name);
        if header.kind != kind_of(service) {
            return Err(format!(
                "the archive is of the kind {}, and {name} needs {}",
                header.kind,
                kind_of(service)
            ));
        }
        let (items, databases) = (
            tracking::items(world, &self.sources.extensions(), service),
            databases(world, name),
        );
        let fits = |entry: &Entry, item: &Item| match item
            .database()
            .and_then(|database| databases.get(database))
        {
            Some(grants) => grants.iter().any(|grant| {
                entry.consumers.contains(&grant.consumer) && (writes(grant) || !entry.has_writers)
            }),
            None => entry.name == item.name(),
        };
        let sources = BTreeSet::from_iter(header.entries.iter().map(|entry| entry.node.as_str()));
        let mut plan = Vec::new();
        for place in places(world, service)
            .into_iter()
            .filter(|place| is_sql(service) || nodes.contains(&place.node))
        {
            let source = from
                .or(sources.first().copied().filter(|_| sources.len() == 1))
                .unwrap_or(place.node.as_str());
            if !is_sql(service) && !sources.contains(source) {
                return Err(format!(
                    "the archive has no files from {source}; choose one of {} with --from",
                    Vec::from_iter(sources).join(", ")
                ));
            }
            let entries = header
                .entries
                .iter()
                .enumerate()
                .filter(|(_, entry)| is_sql(service) || entry.node.as_str() == source);
            for (index, entry) in entries {
                let is_taken = |item: &Item| {
                    plan.iter()
                        .any(|other: &Replacement| other.place == place && other.item == *item)
                };
                match Vec::from_iter(items.iter().filter(|item| fits(entry, item)))[..] {
                    [] => (self.note)(format!(
                        "{} is not restored: {name} has no such path, or no database of its consumers",
                        entry.name
                    )),
                    [item] if !is_taken(item) => plan.push(Replacement {
                        index,
                        place: place.clone(),
                        item: item.clone(),
                    }),
                    _ => {
                        return Err(format!(
                            "the consumers of {} share their databases differently than in the archive",
                            entry.name
                        ));
                    }
                }
            }
        }
        if plan.is_empty() {
            Err(format!("nothing in the archive belongs to {name}"))
        } else {
            Ok(plan)
        }
    }

    /// Refuses the databases of another mesh. Returns the highest number of a copy there.
    pub fn check_targets(&self, plan: &[Replacement]) -> Result<u64> {
        let mut highest = 0;
        for part in parts(plan) {
            for (database, seen) in self.inspect(&part.place, &part.items)? {
                if let Some(owner) = self.other_owner(&seen) {
                    return Err(format!(
                        "the database {} on {} belongs to {owner}",
                        database.unwrap_or_default(),
                        part.place
                    ));
                }
                highest = highest.max(seen.number.unwrap_or(0));
            }
        }
        Ok(highest)
    }

    pub fn restore(
        &self,
        ledger: &mut Ledger<'_>,
        archive: &Archive,
        plan: &[Replacement],
    ) -> Result<()> {
        self.settle(ledger)?;
        let (highest, header) = (self.check_targets(plan)?, &archive.header);
        self.transfer(ledger, "restore", &parts(plan), |ledger, tag| {
            for Replacement { index, place, item } in plan {
                let entry = header
                    .entries
                    .get(*index)
                    .ok_or("the archive lacks an entry")?;
                let is_same = (&header.mesh, &header.service, entry.name.as_str())
                    == (&self.mesh.name, &self.service.name, item.name());
                let call = Call {
                    tag,
                    is_same,
                    ..Call::new(Action::Load, place, std::slice::from_ref(item))
                };
                self.load(call, &entry.description, |input| {
                    archive
                        .extract(*index, input)
                        .map_err(|error| format!("failed to read the archive: {error}"))
                })?;
            }
            self.commit(ledger, highest, |data, number| {
                for Replacement { place, item, .. } in plan {
                    let is_replaced = |copy: &LiveCopy| {
                        copy.database.as_deref() == item.database()
                            && destination(self.mesh, self.service, data, copy).as_ref()
                                == Some(place)
                    };
                    let index = data
                        .copies
                        .iter()
                        .position(is_replaced)
                        .unwrap_or(data.copies.len());
                    if index == data.copies.len() {
                        data.copies
                            .push(LiveCopy::new(item.database(), place.clone()));
                    }
                    data.relocate(index, place, number, None);
                    // The archive may be empty.
                    data.copies
                        .get_mut(index)
                        .into_iter()
                        .for_each(|copy| copy.has_content = false);
                }
            })
        })
    }
}

fn parts(plan: &[Replacement]) -> Vec<Part> {
    let part = |same: &[Replacement]| {
        Some(Part {
            place: same.first()?.place.clone(),
            is_target: true,
            items: same.iter().map(|one| one.item.clone()).collect(),
        })
    };
    plan.chunk_by(|one, other| one.place == other.place)
        .filter_map(part)
        .collect()
}
