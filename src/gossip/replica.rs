//! The replicated state: a last-writer-wins map from site and part number to a record.
//!
//! Only a site writes its own records, and it splits its samples into parts that each fit a datagram. The higher
//! revision wins. Records expire, so removal needs no tombstones. For anti-entropy, a site sends a digest of its
//! revisions to a peer, which replies with newer records.

mod flags;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub(super) use self::flags::FlagRecord;
use self::flags::StoredFlags;
use super::message::{MAX_BODY_BYTES, MemberId, SiteId};
use super::sample::Sample;
use crate::signals::reading::TTL_MS;

/// Enough for 256 providers with names of the maximum length.
const MAX_PARTS: u8 = 86;
/// An upper bound on the encoded size of a record without samples.
const RECORD_HEADER_BYTES: usize = 72;
const DIGEST_PAGE_ENTRIES: usize = 64;

/// A site ID followed by a part number.
type Key = u64;

fn key(site: SiteId, part: u8) -> Key {
    site << 8 | u64::from(part)
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Record {
    /// Lets anti-entropy repair the membership too.
    pub origin: MemberId,
    pub revision: u64,
    part: u8,
    /// The number of parts in this revision.
    parts: u8,
    samples: Vec<Sample>,
}

impl Record {
    /// Splits up to 256 samples into at least one record.
    pub fn split(
        origin: MemberId,
        revision: u64,
        samples: impl Iterator<Item = Sample>,
    ) -> Vec<Self> {
        let mut groups = pack(
            samples,
            MAX_BODY_BYTES - RECORD_HEADER_BYTES,
            Sample::max_bytes,
        );
        if groups.is_empty() {
            groups.push(Vec::new());
        }
        let parts = u8::try_from(groups.len()).unwrap_or(MAX_PARTS);
        let record = |(part, samples)| Self {
            origin,
            revision,
            part,
            parts,
            samples,
        };
        (0..parts).zip(groups).map(record).collect()
    }

    pub fn site(&self) -> SiteId {
        self.origin.instance.site
    }

    pub fn max_bytes(&self) -> usize {
        RECORD_HEADER_BYTES + self.samples.iter().map(Sample::max_bytes).sum::<usize>()
    }

    pub fn is_valid(&self) -> bool {
        self.part < self.parts
            && self.parts <= MAX_PARTS
            && self.max_bytes() <= MAX_BODY_BYTES
            && self.samples.iter().all(Sample::is_in_range)
    }
}

/// Groups consecutive items so that no group is larger than `limit`.
pub(super) fn pack<T>(
    items: impl Iterator<Item = T>,
    limit: usize,
    size: impl Fn(&T) -> usize,
) -> Vec<Vec<T>> {
    let (mut groups, mut used) = (Vec::<Vec<T>>::new(), 0);
    for item in items {
        let bytes = size(&item);
        used += bytes;
        match groups.last_mut() {
            Some(group) if used <= limit => group.push(item),
            _ => {
                groups.push(vec![item]);
                used = bytes;
            }
        }
    }
    groups
}

/// The revisions of all records that a site holds in a range of keys.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct DigestPage<'a> {
    first: Key,
    last: Key,
    /// Keys and revisions as big-endian pairs, in key order.
    entries: &'a [u8],
}

impl DigestPage<'_> {
    pub fn is_valid(&self) -> bool {
        self.first <= self.last && self.entries.len().is_multiple_of(16)
    }

    pub fn is_last(&self) -> bool {
        self.last == Key::MAX
    }

    fn entries(&self) -> impl Iterator<Item = (Key, u64)> {
        let pairs = self.entries.as_chunks::<8>().0.as_chunks::<2>().0.iter();
        pairs.map(|[key, revision]| (u64::from_be_bytes(*key), u64::from_be_bytes(*revision)))
    }

    /// The highest revision listed for `site`.
    pub fn revision_of(&self, site: SiteId) -> Option<u64> {
        if !(self.first >> 8..=self.last >> 8).contains(&site) {
            return None;
        }
        let entries = self.entries().filter(|(key, _)| key >> 8 == site);
        entries.map(|(_, revision)| revision).max()
    }
}

#[derive(Debug)]
struct Entry {
    record: Record,
    expires: u64,
    flags: Option<Box<StoredFlags>>,
}

impl Entry {
    fn age(&self, now: u64) -> u64 {
        (now + TTL_MS).saturating_sub(self.expires)
    }
}

/// One site's copy of the map. Times are monotonic milliseconds.
#[derive(Debug, Default)]
pub(super) struct Replica {
    entries: BTreeMap<Key, Entry>,
    /// The start of the next digest page.
    cursor: Key,
}

impl Replica {
    /// Stores a record if it is newer than the known one and has not expired. Returns whether it was stored.
    pub fn merge(&mut self, record: Record, age: u64, now: u64) -> bool {
        let key = key(record.site(), record.part);
        let known = self.entries.get_mut(&key);
        let wins = age < TTL_MS
            && known
                .as_ref()
                .is_none_or(|known| known.record.revision < record.revision);
        if wins {
            let expires = now + TTL_MS - age;
            let flags = known.and_then(|known| known.flags.take());
            self.entries.insert(
                key,
                Entry {
                    record,
                    expires,
                    flags,
                },
            );
        }
        wins
    }

    /// Removes expired records and returns their sites.
    pub fn expire(&mut self, now: u64) -> Vec<SiteId> {
        let expired = self.entries.extract_if(.., |_, entry| entry.expires <= now);
        expired.map(|(_, entry)| entry.record.site()).collect()
    }

    pub fn remove(&mut self, site: SiteId) {
        self.entries.retain(|_, entry| entry.record.site() != site);
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// The parts that the newest revision of `site` has, oldest first.
    fn current_entries(&self, site: SiteId) -> impl Iterator<Item = &Entry> {
        let range = self.entries.range(key(site, 0)..=key(site, u8::MAX));
        let mut entries: Vec<&Entry> = range.map(|(_, entry)| entry).collect();
        entries.sort_by_key(|entry| entry.record.revision);
        let parts = entries.last().map_or(0, |newest| newest.record.parts);
        entries
            .into_iter()
            .filter(move |entry| entry.record.part < parts)
    }

    /// The newest sample of each provider of `site`, with the age of its record.
    pub fn samples(&self, site: SiteId, now: u64) -> impl Iterator<Item = (&Sample, u64)> {
        let mut newest = BTreeMap::new();
        for entry in self.current_entries(site) {
            for sample in &entry.record.samples {
                newest.insert(&sample.provider, (sample, entry.age(now)));
            }
        }
        newest.into_values()
    }

    /// Writes the next digest page into `buffer`. The first page follows the last.
    pub fn next_page<'a>(&mut self, buffer: &'a mut Vec<u8>) -> DigestPage<'a> {
        let first = self.cursor;
        let mut entries = self.entries.range(first..);
        buffer.clear();
        for (key, entry) in entries.by_ref().take(DIGEST_PAGE_ENTRIES) {
            buffer.extend_from_slice(&key.to_be_bytes());
            buffer.extend_from_slice(&entry.record.revision.to_be_bytes());
        }
        self.cursor = entries.next().map_or(0, |(key, _)| *key);
        DigestPage {
            first,
            last: self.cursor.wrapping_sub(1),
            entries: buffer,
        }
    }

    /// The records that the sender of a valid `page` lacks, with their ages.
    pub fn newer_than(&self, page: &DigestPage<'_>, now: u64) -> Vec<(&Record, u64)> {
        let mut theirs = page.entries();
        let mut known = theirs.next();
        let mut newer = Vec::new();
        for (key, entry) in self.entries.range(page.first..=page.last) {
            while matches!(known, Some((other, _)) if other < *key) {
                known = theirs.next();
            }
            if !matches!(known, Some((other, revision)) if other == *key && revision >= entry.record.revision)
            {
                newer.push((&entry.record, entry.age(now)));
            }
        }
        newer
    }
}
