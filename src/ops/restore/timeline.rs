//! Chooses among the archives of one copy of data: a database server, or the files of one machine. No I/O.
//!
//! The newest archive wins, unless its machine no longer had the live copy. A host that was replaced keeps its timer and
//! its key, so the bucket alone cannot tell.

use std::path::PathBuf;

use jiff::Timestamp;

use crate::data::action::tag_time;
use crate::data::archive::{Entry, Header};
use crate::mesh::backup::BACKUP_SECRET;
use crate::provision::secrets::backup_proof;
use crate::state::data::ServiceData;
use crate::store::{JournalRecord, State, Touch};
use crate::types::{NodeName, ServiceName, Token};

/// The number of archives that are compared with the newest one.
pub(super) const WINDOW: usize = 8;

/// The store's knowledge of the machines.
#[derive(Clone, Copy, Default)]
pub(crate) struct History<'a> {
    /// `None` if the store is lost.
    pub state: Option<&'a State>,
    pub journal: &'a [JournalRecord],
}

/// An archive whose header has been read.
#[derive(Debug)]
pub(super) struct Version {
    pub path: PathBuf,
    pub time: Timestamp,
    /// The service and the machine in the path. A manual backup has no machine.
    pub service: ServiceName,
    pub node: Option<NodeName>,
    pub header: Header,
    /// Whether only the lost store that it was made with could verify it.
    pub is_unverified: bool,
    /// Whether its empty entries are no loss, as after `grid backup --accept-empty`.
    pub accepts_empty: bool,
}

impl Version {
    pub fn token(&self) -> Option<Token> {
        Some(self.header.host.as_ref()?.token)
    }
}

impl<'a> History<'a> {
    pub(super) fn records(self, name: &ServiceName) -> Option<&'a ServiceData> {
        self.state?.deployments.data.services.get(name)
    }

    /// The name that the machine has today.
    pub(super) fn current_node<'n>(self, node: &'n NodeName) -> &'n NodeName
    where
        'a: 'n,
    {
        let renamed = self
            .state
            .map(|state| &state.deployments.data.renamed_nodes);
        renamed.and_then(|names| names.get(node)).unwrap_or(node)
    }

    /// Whether the archive has the proof of the writer that its path names.
    pub(super) fn is_authentic(self, version: &Version) -> bool {
        let root = self
            .state
            .and_then(|one| one.provisions.secrets.get(BACKUP_SECRET));
        let (header, writer) = (&version.header, version.node.as_ref());
        let is_own = |entry: &Entry| writer.is_none_or(|node| entry.node == *node);
        root.is_some_and(|root| header.proof == Some(backup_proof(root, &version.service, writer)))
            && header.entries.iter().all(is_own)
    }

    /// Whether this store may lack the means to verify the archive, as after the loss of the one that it was made with.
    /// An imported store has minted another secret if its export had none.
    pub(super) fn is_of_lost_store(self, version: &Version) -> bool {
        self.state.is_none_or(|state| {
            !state.provisions.secrets.contains_key(BACKUP_SECRET)
                || (version.token()).is_none_or(|one| one.store != state.id || one.era < state.era)
        })
    }

    /// Whether the archive was made after its machine had been replaced, or after the data of `name` had left it.
    pub(super) fn is_left_behind(self, name: &ServiceName, version: &Version) -> bool {
        let (Some(state), Some(node), Some(token)) = (self.state, &version.node, version.token())
        else {
            return false;
        };
        let departure = self.departure(name, self.current_node(node));
        token.store == state.id
            && (self.has_missed_push(state, node, token, version.time)
                || departure.is_some_and(|time| version.time > time))
    }

    /// Whether a later push had reached another host of that name by `time`, or the machine was forgotten by then.
    fn has_missed_push(
        self,
        state: &State,
        node: &NodeName,
        token: Token,
        time: Timestamp,
    ) -> bool {
        let entries = self.journal.iter().rev().map(|record| &record.entry);
        let mut earlier = entries.filter(|entry| entry.ended.is_some_and(|ended| ended < time));
        let verdict = earlier.find_map(|entry| {
            let touched = entry.machines.get(node)?;
            // An import starts a new era, in which the numbers of pushes may repeat.
            let is_in_later_era = token.era < state.era
                && u64::try_from(entry.started.as_second()).is_ok_and(|start| start > state.era.0);
            match touched.how {
                Touch::Applied => Some(entry.push > Some(token.push) || is_in_later_era),
                _ => touched.is_forgotten_whole().then_some(true),
            }
        });
        verdict.unwrap_or(false)
    }

    /// The time of the last data that a move or a restore has taken from `node` to another machine.
    fn departure(self, name: &ServiceName, node: &NodeName) -> Option<Timestamp> {
        let data = self.records(name)?;
        let former = data.former.iter().rfind(|copy| copy.place.node == *node)?;
        let has_left = data.copies.iter().all(|copy| copy.place.node != *node);
        let moved = former.shut_by.as_deref().and_then(tag_time);
        moved.or(data.restored_backup).filter(|_| has_left)
    }
}

/// Removes and returns the versions whose host lacked a push that an earlier upload had. This needs no store.
/// `versions` has the newest first.
pub(super) fn remove_outdated(versions: &mut Vec<Version>) -> Vec<Version> {
    let token = |one: &Version| Some((one.token()?, one.is_unverified));
    let tokens: Vec<_> = versions.iter().map(token).collect();
    let mut position = 0;
    let is_outdated = |version: &mut Version| {
        position += 1;
        // A forged token must not hide verified uploads.
        let earlier = tokens.iter().skip(position).flatten();
        let mut earlier = earlier
            .filter(|(_, is_unverified)| version.is_unverified || !is_unverified)
            .map(|(token, _)| token);
        version.token().is_some_and(|own| {
            earlier.any(|one| one.store == own.store && (one.era, one.push) > (own.era, own.push))
        })
    };
    versions.extract_if(.., is_outdated).collect()
}

/// Removes and returns the unverified versions that are newer than a verified one, since a host of a lost store keeps
/// uploading. `keeps_manual` exempts manual backups, to which an earlier release gave no proof.
pub(super) fn remove_unverified(versions: &mut Vec<Version>, keeps_manual: bool) -> Vec<Version> {
    let newer = versions.iter().position(|one| !one.is_unverified);
    let is_removed = |one: &mut Version| one.node.is_some() || !keeps_manual;
    let removed = versions.extract_if(..newer.unwrap_or(0), is_removed);
    removed.collect()
}

/// The newest upload of another host that takes turns with that of the newest version. A reboot never returns.
pub(super) fn find_clone(versions: &[Version]) -> Option<&Version> {
    fn boot(version: &Version) -> Option<&str> {
        Some(&version.header.host.as_ref()?.boot)
    }
    let newest = versions.first()?;
    let alike = versions.iter().take(WINDOW);
    let mut boots: Vec<_> = alike.filter(|one| one.token() == newest.token()).collect();
    boots.dedup_by_key(|version| boot(version).map(str::to_owned));
    let returns = |(index, version): (usize, &&Version)| {
        let mut earlier = boots.iter().skip(index + 1);
        earlier.any(|other| boot(other) == boot(version))
    };
    let takes_turns = boots.iter().enumerate().any(returns);
    boots.get(1).copied().filter(|_| takes_turns)
}

/// The source of one database or path.
pub(super) struct Pick<'v> {
    /// Its entry in the newest version.
    pub newest: &'v Entry,
    /// Whether the newest version lacks it.
    pub is_omitted: bool,
    /// A version, and the position of the entry in it. `None` if it is omitted, and no version has it.
    pub source: Option<(&'v Version, usize)>,
    /// Whether that is not the newest version.
    pub is_earlier: bool,
    /// False if a still older version may have content.
    pub is_final: bool,
}

/// The selected entries of the newest version. One that is omitted or has become empty comes from the last version with
/// content, unless a later one has accepted the loss.
pub(super) fn pick(versions: &[Version], is_selected: impl Fn(&Entry) -> bool) -> Vec<Pick<'_>> {
    let Some(first) = versions.first() else {
        return Vec::new();
    };
    let last_content = |wanted: &Entry| {
        let mut alike = versions
            .iter()
            .filter(|one| one.header.kind == first.header.kind);
        alike.find_map(|version| {
            let mut entries = version.header.entries.iter().enumerate();
            let (index, entry) =
                entries.find(|(_, entry)| entry.name == wanted.name && is_selected(entry))?;
            (!entry.is_empty || version.accepts_empty).then_some((version, index, entry.is_empty))
        })
    };
    let saved = first.header.entries.iter().enumerate();
    let saved = saved.map(|(index, entry)| (entry, Some((first, index))));
    let omitted = first.header.host.iter().flat_map(|host| &host.omitted);
    let picks = saved
        .chain(omitted.map(|entry| (entry, None)))
        .filter(|(entry, _)| is_selected(entry))
        .map(|(newest, own)| {
            let is_lost = own.is_none() || newest.is_empty;
            let last = is_lost.then(|| last_content(newest)).flatten();
            let earlier = last
                .filter(|(.., is_empty)| own.is_none() || !is_empty)
                .map(|(version, index, _)| (version, index));
            Pick {
                newest,
                is_omitted: own.is_none(),
                source: earlier.or(own),
                is_earlier: earlier.is_some(),
                is_final: !is_lost || last.is_some(),
            }
        });
    picks.collect()
}

#[cfg(test)]
mod tests;
