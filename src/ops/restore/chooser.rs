//! Decides whether a restore may use an archive from a path that machines can write to.

use std::collections::BTreeSet;
use std::path::Path;

use super::timeline::{History, Version};
use crate::data::archive::Archive;
use crate::data::{DataError, Result};
use crate::mesh::Loaded;
use crate::ops::backup::uploads::Upload;
use crate::store::Identity;
use crate::types::{NodeName, ServiceName};

pub(super) const LEFT_BEHIND: &str = "it comes from a host that had been replaced";
pub(super) const UNVERIFIED: &str = "only the store that it was made with can verify it";
const FORGED: &str = "the machine in its path has not written it";

/// The inputs of a choice.
#[derive(Clone, Copy)]
pub(crate) struct Chooser<'a> {
    pub loaded: &'a Loaded,
    pub identity: &'a Identity,
    pub history: History<'a>,
    pub is_forced: bool,
    /// `--from`.
    pub machine: Option<&'a str>,
}

impl Chooser<'_> {
    pub(super) fn current_name(self, name: &ServiceName) -> ServiceName {
        let handovers = self
            .history
            .state
            .map(|one| &one.deployments.data.handovers);
        let current = handovers.map(|all| all.current_name(&self.loaded.mesh, name));
        current.unwrap_or(name).clone()
    }

    /// The error tells why no choice may take `version`.
    pub(super) fn admit(
        self,
        name: &ServiceName,
        mut version: Version,
    ) -> std::result::Result<Version, String> {
        let (history, loaded) = (self.history, self.loaded);
        // The operator has named the directory of another environment, whose store is not open.
        if Upload::at(&version.path).is_some_and(|upload| !upload.is_own(loaded)) {
            return Ok(version);
        }
        let header = &version.header;
        if !header.is_from(&loaded.mesh.name, loaded.environment()) {
            return Err(format!("it has the data of {}", header.origin()));
        }
        self.verify(&mut version).map_err(str::to_owned)?;
        if !version.is_unverified && history.is_left_behind(name, &version) {
            return Err(LEFT_BEHIND.to_owned());
        }
        Ok(version)
    }

    fn verify(self, version: &mut Version) -> std::result::Result<(), &'static str> {
        version.is_unverified = !self.history.is_authentic(version);
        if version.is_unverified && !self.history.is_of_lost_store(version) {
            return Err(FORGED);
        }
        Ok(())
    }

    pub(super) fn require_trust(self, version: &Version) -> Result<()> {
        if version.is_unverified && !self.is_forced {
            let cause = format!("{UNVERIFIED}; pass --force to trust it");
            return Err(refusal(&version.path, &cause));
        }
        Ok(())
    }

    /// Refuses a named `archive` in this mesh's uploads that its machine has not written.
    pub fn require_authentic(self, path: &Path, archive: &Archive) -> Result<()> {
        let Some(upload) = Upload::at(path).filter(|upload| upload.is_own(self.loaded)) else {
            return Ok(());
        };
        let mut version = Version {
            path: upload.path,
            time: upload.time,
            service: upload.service,
            node: Some(upload.node),
            header: archive.header.clone(),
            is_unverified: false,
            accepts_empty: false,
        };
        (self.verify(&mut version)).map_err(|cause| refusal(path, cause))?;
        self.require_trust(&version)
    }

    /// Keeps a machine without a backup from getting the files of another one that still runs `name`.
    /// `targets`: the machines of `--node`.
    pub fn require_own_files(
        self,
        name: &ServiceName,
        archive: &Archive,
        targets: Option<&BTreeSet<NodeName>>,
    ) -> Result<()> {
        let is_saved = |node: &&NodeName| {
            let mut entries = archive.header.entries.iter();
            entries.any(|entry| entry.node == **node)
        };
        let copies = self.history.records(name).into_iter();
        let copies = copies.flat_map(|data| &data.copies);
        let nodes = copies.filter(|copy| copy.database.is_none() && self.machine.is_none());
        let (saved, mut unsaved): (Vec<_>, Vec<_>) =
            nodes.map(|copy| &copy.place.node).partition(is_saved);
        unsaved.retain(|node| targets.is_none_or(|targets| targets.contains(*node)));
        let Some((saved, unsaved)) = saved.first().zip(unsaved.first()) else {
            return Ok(());
        };
        Err(DataError::Refused(format!(
            "no backup has the files of {name} on {unsaved}; pass `--node {saved}` to restore only that machine, \
             or `--from {saved}` to give its files to every machine"
        )))
    }
}

fn refusal(path: &Path, cause: &str) -> DataError {
    DataError::Refused(format!("cannot restore {}: {cause}", path.display()))
}
