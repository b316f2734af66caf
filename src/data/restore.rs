//! Replaces the data of a service with the entries of an archive.
//!
//! The old data stays the live copy until every entry has loaded. One commit then decides for all the new copies.

mod beside;
mod plan;

pub(crate) use self::plan::{Mapping, Plan, Replacement, Selection};
use super::action::{Action, Call};
use super::archive::Archive;
use super::control::DataControl;
use super::transfer::Ledger;
use super::{DataError, Result};
use crate::compose::rules::data::destination;
use crate::kinds::DatabaseTraits;
use crate::state::data::{LiveCopy, Part, ServiceData};

/// The `command` of a restore's transfer.
pub(super) const COMMAND: &str = "restore";

impl DataControl<'_> {
    pub fn restore(
        &self,
        ledger: &mut Ledger<'_>,
        archive: &Archive,
        replacements: &[Replacement],
    ) -> Result<()> {
        self.settle(ledger)?;
        let parts = parts(replacements);
        let highest = self.check_targets(&parts)?;
        for Replacement {
            index, place, item, ..
        } in replacements
        {
            if let Some(entry) = archive
                .header
                .entries
                .get(*index)
                .filter(|_| item.traits().is_whole_server)
            {
                self.preflight(place, std::slice::from_ref(item), &entry.description)?;
            }
        }
        self.transfer(ledger, COMMAND, &parts, |ledger, tag| {
            for replacement in replacements {
                self.load_entry(archive, replacement, Action::Load, tag)?;
            }
            self.commit(ledger, highest, |data, number| {
                for replacement in replacements {
                    self.record_copy(data, replacement, number);
                    record_schemas(data, replacement);
                }
                data.restored_backup = Some(archive.header.time);
            })
        })
    }

    /// Refuses the databases of another mesh. Returns the highest number of a copy at the targets.
    fn check_targets(&self, parts: &[Part]) -> Result<u64> {
        let mut highest = 0;
        for Part { place, items, .. } in parts {
            for (database, found) in self.inspect(place, items)? {
                if let Some(owner) = self.other_owner(&found) {
                    return Err(DataError::Refused(
                        match database.unwrap_or_default().as_str() {
                            name if DatabaseTraits::of(Some(name)).is_whole_server => format!(
                                "{owner} also uses the server on {place}, and would lose its keys"
                            ),
                            database => {
                                format!("the database {database} on {place} belongs to {owner}")
                            }
                        },
                    ));
                }
                highest = highest.max(found.number.unwrap_or(0));
            }
        }
        Ok(highest)
    }

    fn load_entry(
        &self,
        archive: &Archive,
        replacement: &Replacement,
        action: Action,
        tag: &str,
    ) -> Result<String> {
        let Replacement {
            index, place, item, ..
        } = replacement;
        let header = &archive.header;
        let entry = header
            .entries
            .get(*index)
            .ok_or_else(|| DataError::Missing("the archive lacks an entry".to_owned()))?;
        let is_same = header.mesh == self.mesh.name
            && header.service == self.service.name
            && entry.name == item.name();
        let call = Call::new(action, place, std::slice::from_ref(item)).in_transfer(tag);
        let call = Call {
            is_same,
            parent: replacement.parent.as_deref(),
            subpath: replacement.subpath.as_deref(),
            ..call
        };
        self.load(call, &entry.description, |input| {
            archive.extract(*index, input)
        })
    }

    /// Makes the restored data the live copy.
    fn record_copy(&self, data: &mut ServiceData, replacement: &Replacement, number: u64) {
        let (place, database) = (&replacement.place, replacement.item.database());
        let is_replaced = |copy: &LiveCopy| {
            copy.database.as_deref() == database
                && destination(self.mesh, self.service, data, copy).as_ref() == Some(place)
        };
        let replaced = data.copies.iter().position(is_replaced);
        let index = replaced.unwrap_or(data.copies.len());
        if replaced.is_none() {
            data.copies.push(LiveCopy::new(database, place.clone()));
        }
        data.relocate(index, place, number, None);
        if let Some(copy) = data.copies.get_mut(index) {
            // The archive may be empty.
            copy.has_content = false;
        }
    }
}

fn record_schemas(data: &mut ServiceData, replacement: &Replacement) {
    for (service, schema) in &replacement.schemas {
        match schema {
            Some(schema) => data.restored_schemas.insert(service.clone(), *schema),
            None => data.restored_schemas.remove(service),
        };
    }
}

fn parts(replacements: &[Replacement]) -> Vec<Part> {
    let part = |same_place: &[Replacement]| {
        Some(Part {
            place: same_place.first()?.place.clone(),
            is_target: true,
            consumers: same_place
                .iter()
                .flat_map(|one| one.consumers.clone())
                .collect(),
            items: same_place.iter().map(|one| one.item.clone()).collect(),
        })
    };
    replacements
        .chunk_by(|one, other| one.place == other.place)
        .filter_map(part)
        .collect()
}
