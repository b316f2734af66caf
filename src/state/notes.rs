//! The origin of a release, which its manifest does not tell. These types are stored, so they may only gain optional fields.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::sent::Machine;
use crate::types::{Digest, SecretName, ServiceName};

/// Stored with the attempt, so that it is true of the machine whenever that acknowledges the release.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseNotes {
    /// The push that composed the release.
    pub(crate) push: u64,
    pub(crate) services: BTreeMap<ServiceName, Note>,
    /// The services that were rendered as that push declared them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) rendered: BTreeSet<ServiceName>,
    /// The services that have left because they were no longer assigned, unlike revoked ones.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) removed: BTreeSet<ServiceName>,
}

/// The inputs from which one service was rendered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Note {
    /// `None` if an earlier release of grid delivered the service, and its version cannot be told.
    pub version: Option<Digest>,
    /// A digest of each value, keyed with the store's ID. Likewise `None` if it cannot be told.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<SecretName, Option<Digest>>,
}

impl Machine {
    /// The notes of the acknowledged release.
    pub(crate) fn release_notes(&self) -> Option<&ReleaseNotes> {
        let sent = self.sent.as_ref().filter(|sent| !sent.is_hearsay)?;
        self.notes.get(&sent.manifest.digest())
    }

    pub(crate) fn note(&self, service: &ServiceName) -> Option<&Note> {
        self.holds(service)?;
        self.release_notes()?.services.get(service)
    }

    /// The ID of the version of `service` that the machine has acknowledged.
    pub(crate) fn version(&self, service: &ServiceName) -> Option<Digest> {
        self.note(service)?.version
    }

    pub(crate) fn set_note(&mut self, service: &ServiceName, note: Note) {
        if let Some(sent) = &self.sent {
            let notes = self.notes.entry(sent.manifest.digest()).or_default();
            notes.services.insert(service.clone(), note);
        }
    }

    /// Drops the notes of the releases that the machine no longer has.
    pub(crate) fn prune_notes(&mut self) {
        let releases: BTreeSet<_> = self.releases().map(|release| release.digest()).collect();
        self.notes.retain(|digest, _| releases.contains(digest));
    }
}
