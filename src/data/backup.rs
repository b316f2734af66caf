//! Writes the databases of a provider, or the persistent paths of a service, to an archive.

use std::io::Write;

use super::Result;
use super::action::{Action, Call};
use super::archive::{Entry, Header, Writer};
use super::control::DataControl;
use super::tracking::{self, databases, writes};
use super::transfer::Ledger;
use crate::compose::World;
use crate::compose::rules::data::is_sql;
use crate::mesh::{Recipient, Service};
use crate::state::data::{DataRecords, Item, Part};

/// The value of [`Header::kind`].
pub(super) fn kind_of(service: &Service) -> &'static str {
    service
        .provides
        .as_ref()
        .filter(|_| is_sql(service))
        .map_or("files", |provides| provides.provider.name())
}

impl DataControl<'_> {
    /// The live copies to back up. A copy that has lost its data must not displace good backups.
    pub fn backup_parts(
        &self,
        world: &World<'_>,
        records: &DataRecords,
        select: impl Fn(&Part) -> bool,
    ) -> Result<Vec<Part>> {
        let (name, items) = (
            &self.service.name,
            tracking::items(world, &self.sources.extensions(), self.service),
        );
        let data = records.services.get(name).cloned().unwrap_or_default();
        if let Some(transfer) = &data.transfer {
            return Err(format!("its {} is unfinished", transfer.command));
        }
        let mut parts: Vec<Part> = Vec::new();
        for copy in &data.copies {
            let held = items
                .iter()
                .filter(|item| item.database() == copy.database.as_deref())
                .cloned();
            match parts.iter_mut().find(|part| part.place == copy.place) {
                Some(part) => part.items.extend(held),
                None => parts.push(Part {
                    place: copy.place.clone(),
                    is_target: false,
                    items: held.collect(),
                }),
            }
        }
        parts.retain(|part| !part.items.is_empty() && select(part));
        for part in &parts {
            let seen = self.inspect(&part.place, &part.items)?;
            let mut copies = data.copies.iter().filter(|copy| copy.place == part.place);
            if let Some(lost) = copies.find(|copy| {
                seen.get(&copy.database)
                    .is_some_and(|seen| !seen.is_of(copy))
            }) {
                return Err(format!(
                    "{} no longer has the live copy of {}",
                    part.place,
                    lost.database.as_deref().unwrap_or("its data")
                ));
            }
        }
        if parts.is_empty() {
            Err("no machine has its data yet".to_owned())
        } else {
            Ok(parts)
        }
    }

    /// Returns the header and the size of the data. With a `ledger`, each machine's service is stopped meanwhile.
    pub fn back_up(
        &self,
        world: &World<'_>,
        parts: &[Part],
        mut ledger: Option<&mut Ledger<'_>>,
        (recipients, output): (&[Recipient], &mut dyn Write),
    ) -> Result<(Header, u64)> {
        let (databases, mut entries) = (databases(world, &self.service.name), Vec::new());
        for (part, item) in parts
            .iter()
            .flat_map(|part| part.items.iter().map(move |item| (part, item)))
        {
            let grants = item
                .database()
                .and_then(|name| databases.get(name))
                .map_or(&[][..], Vec::as_slice);
            let description = match (item, &ledger) {
                (Item::Path(_), Some(_)) => "files".to_owned(),
                _ => self
                    .ask(Call::new(
                        Action::Describe,
                        &part.place,
                        std::slice::from_ref(item),
                    ))?
                    .trim()
                    .to_owned(),
            };
            if description.is_empty() {
                return Err(format!("{} does not exist on {}", item.name(), part.place));
            }
            entries.push(Entry {
                name: item.name().to_owned(),
                node: part.place.node.clone(),
                consumers: grants.iter().map(|grant| grant.consumer.clone()).collect(),
                has_writers: grants.iter().any(writes),
                description,
            });
        }
        let header = Header::new(
            &self.mesh.name,
            &self.service.name,
            kind_of(self.service),
            entries,
        );
        let unwritten = |error| format!("failed to write the archive: {error}");
        let mut writer = Writer::new(output, recipients, &header).map_err(unwritten)?;
        for part in parts {
            let mut dump = || {
                part.items.chunks(1).try_for_each(|item| {
                    let call = Call::new(Action::Dump, &part.place, item);
                    self.refuse_defects(call, &self.stream(call, &mut writer)?)?;
                    writer.end_entry().map_err(unwritten)
                })
            };
            match &mut ledger {
                Some(ledger) => {
                    self.transfer(ledger, "backup", std::slice::from_ref(part), |_, _| dump())?
                }
                None => dump()?,
            }
        }
        let bytes = writer.bytes;
        writer.finish().map_err(unwritten)?;
        Ok((header, bytes))
    }
}
