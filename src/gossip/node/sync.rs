//! Spreads records. The origin pushes a new revision to a few peers, and all other sites pull it by anti-entropy, so a
//! site receives each revision about once.

use rand::seq::{IndexedRandom as _, SliceRandom as _};

use super::{GossipNode, milliseconds};
use crate::gossip::message::{Body, DropReason, Instance, MAX_BODY_BYTES, site_id};
use crate::gossip::replica::{DigestPage, FlagRecord, Record, pack};
use crate::gossip::sample::Sample;
use crate::signals::Moment;
use crate::signals::conditions::SiteFlags;
use crate::signals::observation::Observation;
use crate::signals::reading::TTL_MS;
use crate::signals::site::MAX_SCRAPES;
use crate::types::NodeName;

const PUSH_FANOUT: usize = 3;
/// These two limits bound the traffic of a round. Later rounds transfer the rest.
const MAX_DIGEST_PAGES: usize = 16;
const MAX_REPLY_DATAGRAMS: usize = 16;

impl GossipNode {
    /// Replaces the site's own observations. The next round sends them.
    pub fn publish(&mut self, mut observations: Vec<Observation>, now: Moment) {
        if observations.len() > MAX_SCRAPES {
            self.dropped.add(DropReason::TooLarge);
            observations.truncate(MAX_SCRAPES);
        }
        self.own.observations = observations;
        self.own.at = now;
        self.own.due = 0;
    }

    /// The observations of a peer, with timestamps by the local clock. Empty unless the peer is alive.
    pub fn observations(&self, name: &NodeName, now: Moment) -> Vec<Observation> {
        let site = site_id(name);
        if !self.peers.get(&site).is_some_and(|peer| peer.is_alive) {
            return Vec::new();
        }
        let samples = self.replica.samples(site, milliseconds(now.steady));
        samples
            .map(|(sample, age)| sample.observation(name, now.wall.before(age.cast_signed())))
            .collect()
    }

    /// Replaces the flags that accompany the site's observations.
    pub(crate) fn set_flags(&mut self, flags: SiteFlags) {
        self.own.flags = flags;
    }

    /// The flags of a peer's providers. They outlast its membership, so that an outage does not end a drain at once.
    pub(crate) fn flags(&self, name: &NodeName) -> SiteFlags {
        self.replica.site_flags(site_id(name), self.now)
    }

    /// The number of stored records, including the site's own.
    pub fn record_count(&self) -> usize {
        self.replica.len()
    }

    pub(super) fn write_revision(&mut self) {
        let own = &mut self.own;
        own.revision = own.revision.saturating_add(1);
        own.due = self.now + TTL_MS / 2;
        if !own.flags.is_empty() {
            own.flags_expire = self.now + TTL_MS;
        }
        let elapsed = self.now.saturating_sub(milliseconds(own.at.steady));
        let wall = own.at.wall.before(-elapsed.cast_signed());
        let samples = own
            .observations
            .iter()
            .map(|observation| Sample::new(observation, wall));
        for record in Record::split(self.detector.identity(), own.revision, samples) {
            self.replica.merge(record.clone(), 0, self.now);
            if self.now < self.own.flags_expire {
                let flags = FlagRecord::of(&record, &self.own.flags);
                self.replica.merge_flags(flags, 0, self.now);
            }
            for to in self.random_members(PUSH_FANOUT) {
                self.send_records(to, vec![(record.clone(), 0)]);
            }
        }
    }

    fn send_records(&mut self, to: Instance, records: Vec<(Record, u64)>) {
        let flags = records
            .iter()
            .filter_map(|(record, _)| self.replica.flags_behind(record, self.now));
        let batches = pack(flags, MAX_BODY_BYTES, |(flags, _)| flags.max_bytes());
        self.send(to, None, Body::Records(records));
        for batch in batches {
            self.send(to, None, Body::Flags(batch));
        }
    }

    pub(super) fn send_digest(&mut self) {
        let mut buffer = Vec::new();
        for _ in 0..MAX_DIGEST_PAGES {
            let Some(to) = self.random_members(1).pop() else {
                break;
            };
            let page = self.replica.next_page(&mut buffer);
            let is_last = page.is_last();
            self.send(to, None, Body::Digest(page));
            if is_last {
                break;
            }
        }
    }

    pub(super) fn on_digest(
        &mut self,
        from: Instance,
        page: &DigestPage<'_>,
    ) -> Result<(), DropReason> {
        if !page.is_valid() {
            return Err(DropReason::Malformed);
        }
        if let Some(revision) = page.revision_of(self.instance().site) {
            self.continue_after(revision);
        }
        let mut newer = self.replica.newer_than(page, self.now);
        // A site that has just joined would take the origin of any record for alive.
        newer.retain(|(record, _)| {
            self.peers
                .get(&record.site())
                .is_none_or(|peer| peer.is_alive)
        });
        let mut batches = pack(newer.into_iter(), MAX_BODY_BYTES, |(record, _)| {
            record.max_bytes()
        });
        batches.shuffle(&mut self.random);
        let replies = batches.into_iter().take(MAX_REPLY_DATAGRAMS).map(|batch| {
            batch
                .into_iter()
                .map(|(record, age)| (record.clone(), age))
                .collect::<Vec<_>>()
        });
        for reply in replies.collect::<Vec<_>>() {
            self.send_records(from, reply);
        }
        Ok(())
    }

    pub(super) fn on_record(&mut self, record: Record, age: u64) -> Result<(), DropReason> {
        if !record.is_valid() {
            return Err(DropReason::Malformed);
        }
        let (site, origin) = (record.site(), record.origin);
        if site == self.instance().site {
            self.supersede(origin.instance.epoch);
            self.continue_after(record.revision);
            return Ok(());
        }
        let peer = self.peers.get(&site).ok_or(DropReason::UnknownSite)?;
        if self.replica.merge(record, age, self.now) {
            self.changed.insert(site);
            if peer.identity < Some(origin) {
                self.detector.add(origin);
            } else if !peer.is_alive
                && peer.identity == Some(origin)
                && age < u64::from(self.settings.suspicion_ms)
            {
                // Without a direct route, the origin would never learn that it must rejoin.
                self.detector.revive(origin);
            }
        }
        Ok(())
    }

    pub(super) fn on_flags(&mut self, records: Vec<(FlagRecord, u64)>) {
        for (record, age) in records {
            let site = record.origin.site;
            if self.peers.contains_key(&site) && self.replica.merge_flags(record, age, self.now) {
                self.changed.insert(site);
            }
        }
    }

    /// Overwrites the records of an earlier run whose revision was higher.
    fn continue_after(&mut self, revision: u64) {
        if revision > self.own.revision {
            self.own.revision = revision;
            self.own.due = 0;
        }
    }

    fn random_members(&mut self, count: usize) -> Vec<Instance> {
        let chosen = self.alive.sample(&mut self.random, count);
        chosen
            .filter_map(|site| Some(self.peers.get(site)?.identity?.instance))
            .collect()
    }
}
