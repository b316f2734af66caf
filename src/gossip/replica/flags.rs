//! The flags of a record's providers, which travel behind the record in a message of their own.
//!
//! That message may be lost, and an older daemon relays a record without it. So a record keeps the flags of its
//! predecessor until newer ones arrive or they expire. A mesh without flags sends no such message.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Key, RECORD_HEADER_BYTES, Record, Replica, key};
use crate::gossip::message::{Instance, SiteId};
use crate::signals::conditions::{ProviderFlags, SiteFlags};
use crate::signals::reading::TTL_MS;
use crate::types::ProviderName;

/// The fields and their order are part of a message. A refusal without a failed scrape stands for an unavailable
/// provider, which earlier daemons therefore rank correctly too.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct WireFlags {
    scrape_failed: bool,
    refused: bool,
    draining: bool,
}

impl WireFlags {
    fn encode(flags: ProviderFlags) -> Self {
        Self {
            scrape_failed: flags.scrape_failed && !flags.unavailable,
            refused: flags.refused || flags.unavailable,
            draining: flags.draining,
        }
    }

    fn decode(self) -> ProviderFlags {
        ProviderFlags {
            scrape_failed: self.scrape_failed || self.refused,
            refused: self.refused && self.scrape_failed,
            draining: self.draining,
            unavailable: self.refused && !self.scrape_failed,
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::gossip) struct FlagRecord {
    pub origin: Instance,
    revision: u64,
    part: u8,
    providers: BTreeMap<ProviderName, WireFlags>,
}

impl FlagRecord {
    /// Those of `flags` that concern the providers in `record`.
    pub fn of(record: &Record, flags: &SiteFlags) -> Self {
        let names = record.samples.iter().map(|sample| &sample.provider);
        Self {
            origin: record.origin.instance,
            revision: record.revision,
            part: record.part,
            providers: names
                .filter_map(|name| Some((name.clone(), WireFlags::encode(*flags.get(name)?))))
                .collect(),
        }
    }

    pub fn max_bytes(&self) -> usize {
        // A name has up to two bytes of length, and three flags.
        let providers = self.providers.keys().map(|name| name.as_str().len() + 5);
        RECORD_HEADER_BYTES + providers.sum::<usize>()
    }
}

#[derive(Debug)]
pub(super) struct StoredFlags {
    record: FlagRecord,
    expires: u64,
}

impl Replica {
    /// Attaches flags to their record, if they are newer than the known ones. Returns whether they were stored.
    pub fn merge_flags(&mut self, record: FlagRecord, age: u64, now: u64) -> bool {
        let Some(entry) = self.entries.get_mut(&key(record.origin.site, record.part)) else {
            return false;
        };
        let known = entry.flags.as_ref();
        let wins =
            age < TTL_MS && known.is_none_or(|known| known.record.revision < record.revision);
        if wins {
            let expires = now + TTL_MS - age;
            entry.flags = Some(Box::new(StoredFlags { record, expires }));
        }
        wins
    }

    /// The flags to send behind `record`, with their age.
    pub fn flags_behind(&self, record: &Record, now: u64) -> Option<(FlagRecord, u64)> {
        let flags = self.valid_flags(key(record.site(), record.part), now)?;
        Some((
            flags.record.clone(),
            (now + TTL_MS).saturating_sub(flags.expires),
        ))
    }

    pub fn site_flags(&self, site: SiteId, now: u64) -> SiteFlags {
        let parts = self
            .current_entries(site)
            .map(|entry| key(site, entry.record.part));
        let stored = parts.filter_map(|key| self.valid_flags(key, now));
        stored
            .flat_map(|flags| &flags.record.providers)
            .map(|(name, flags)| (name.clone(), flags.decode()))
            .collect()
    }

    /// A restarted daemon does not know which flags to withdraw, so those of an earlier run do not count.
    fn valid_flags(&self, key: Key, now: u64) -> Option<&StoredFlags> {
        let entry = self.entries.get(&key)?;
        let flags = entry.flags.as_deref()?;
        (now < flags.expires && flags.record.origin == entry.record.origin.instance)
            .then_some(flags)
    }
}
