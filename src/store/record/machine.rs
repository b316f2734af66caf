//! The record of a machine's location, sent release and last attempt. Releases are separate records, referenced by
//! digest.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::FORMAT;
use crate::state::Release;
use crate::state::health::FailedChecks;
use crate::state::location::Location;
use crate::state::manifest::Grants;
use crate::state::masks::Masks;
use crate::state::notes::ReleaseNotes;
use crate::state::sent::FormerLocation;
use crate::state::sent::{Attempt, Machine, Sent};
use crate::types::{AbsolutePath, Digest, ServiceName, Token};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::store) struct MachineRecord {
    pub format: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    token: Option<Token>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sent: Option<SentRecord>,
    /// Missing in older records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    put_back: Option<LocationRecord>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    attempt: Option<AttemptRecord>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rolled_back: Option<Digest>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    forgotten: BTreeSet<ServiceName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unwell: Option<u64>,
    /// Missing in older records, where `unwell` covers the whole machine.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    unwell_services: BTreeMap<ServiceName, u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    former: Vec<FormerRecord>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    again: BTreeMap<ServiceName, u32>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    reloads: BTreeMap<ServiceName, u32>,
    /// By release digest. Missing in older records.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    masks: BTreeMap<Digest, Masks>,
    /// Likewise.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    notes: BTreeMap<Digest, ReleaseNotes>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct FormerRecord {
    at: LocationRecord,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    token: Option<Token>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sent: Option<SentRecord>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    attempt: Option<AttemptRecord>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct SentRecord {
    manifest: Digest,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    lists: BTreeMap<ServiceName, Grants>,
    address: String,
    /// Missing in older records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    root: Option<AbsolutePath>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_foreign: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_hearsay: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct AttemptRecord {
    token: Token,
    manifest: Digest,
    /// Missing in older records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    at: Option<LocationRecord>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_refused: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct LocationRecord {
    address: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    root: Option<AbsolutePath>,
}

impl LocationRecord {
    fn of(at: &Location) -> Self {
        Self {
            address: at.address.clone(),
            root: at.root.clone(),
        }
    }

    fn into_location(self) -> Location {
        Location {
            address: self.address,
            root: self.root,
        }
    }
}

/// The releases that a machine record references.
type Manifests = Vec<Arc<Release>>;

fn name_release(release: &Arc<Release>, manifests: &mut Manifests) -> Digest {
    manifests.push(Arc::clone(release));
    release.digest()
}

impl SentRecord {
    fn of(sent: &Sent, manifests: &mut Manifests) -> Self {
        Self {
            manifest: name_release(&sent.manifest, manifests),
            lists: sent.lists.clone(),
            address: sent.at.address.clone(),
            root: sent.at.root.clone(),
            is_foreign: sent.is_foreign,
            is_hearsay: sent.is_hearsay,
        }
    }

    fn into_sent(self, manifest: &mut dyn FnMut(&Digest) -> Option<Arc<Release>>) -> Option<Sent> {
        Some(Sent {
            manifest: manifest(&self.manifest)?,
            lists: self.lists,
            at: Location {
                address: self.address,
                root: self.root,
            },
            is_foreign: self.is_foreign,
            is_hearsay: self.is_hearsay,
        })
    }
}

impl AttemptRecord {
    fn of(attempt: &Attempt, manifests: &mut Manifests) -> Self {
        Self {
            token: attempt.token,
            manifest: name_release(&attempt.manifest, manifests),
            at: attempt.at.as_ref().map(LocationRecord::of),
            is_refused: attempt.is_refused,
        }
    }

    fn into_attempt(
        self,
        manifest: &mut dyn FnMut(&Digest) -> Option<Arc<Release>>,
    ) -> Option<Attempt> {
        Some(Attempt {
            token: self.token,
            manifest: manifest(&self.manifest)?,
            at: self.at.map(LocationRecord::into_location),
            is_refused: self.is_refused,
        })
    }
}

/// Converts an optional value. The outer `None` means that the conversion failed.
fn converted<A, B>(record: Option<A>, convert: impl FnOnce(A) -> Option<B>) -> Option<Option<B>> {
    match record {
        None => Some(None),
        Some(record) => convert(record).map(Some),
    }
}

impl MachineRecord {
    /// Returns a machine's record and the releases that it references.
    pub fn of(machine: &Machine) -> (Self, Vec<Arc<Release>>) {
        let mut manifests = Manifests::new();
        let all = &mut manifests;
        let former = machine.former.iter().map(|former| FormerRecord {
            at: LocationRecord::of(&former.at),
            token: former.token,
            sent: former.sent.as_ref().map(|s| SentRecord::of(s, all)),
            attempt: former.attempt.as_ref().map(|a| AttemptRecord::of(a, all)),
        });
        let former = former.collect();
        let record = Self {
            format: FORMAT,
            token: machine.token,
            sent: machine.sent.as_ref().map(|s| SentRecord::of(s, all)),
            put_back: machine.put_back.as_ref().map(LocationRecord::of),
            attempt: machine.attempt.as_ref().map(|a| AttemptRecord::of(a, all)),
            rolled_back: machine.rolled_back,
            forgotten: machine.forgotten.clone(),
            unwell: machine.unwell.machine,
            unwell_services: machine.unwell.services.clone(),
            former,
            again: machine.again.clone(),
            reloads: machine.reloads.clone(),
            notes: machine.notes.clone(),
            masks: machine
                .releases()
                .filter_map(|release| Some((release.digest(), release.masks()?.clone())))
                .collect(),
        };
        (record, manifests)
    }

    /// Returns `None` if a referenced manifest is missing.
    pub fn into_machine(
        self,
        mut manifest: impl FnMut(&Digest) -> Option<Arc<Release>>,
    ) -> Option<Machine> {
        let mut masks = self.masks;
        let manifest = &mut |digest: &Digest| {
            let release = manifest(digest)?;
            if let Some(masks) = masks.remove(digest) {
                release.set_masks(masks);
            }
            Some(release)
        };
        let mut former = Vec::with_capacity(self.former.len());
        for record in self.former {
            former.push(FormerLocation {
                at: record.at.into_location(),
                token: record.token,
                sent: converted(record.sent, |sent| sent.into_sent(manifest))?,
                attempt: converted(record.attempt, |a| a.into_attempt(manifest))?,
            });
        }
        Some(Machine {
            token: self.token,
            sent: converted(self.sent, |sent| sent.into_sent(manifest))?,
            put_back: self.put_back.map(LocationRecord::into_location),
            attempt: converted(self.attempt, |a| a.into_attempt(manifest))?,
            rolled_back: self.rolled_back,
            forgotten: self.forgotten,
            unwell: FailedChecks {
                machine: self.unwell,
                services: self.unwell_services,
            },
            former,
            again: self.again,
            reloads: self.reloads,
            notes: self.notes,
        })
    }
}
