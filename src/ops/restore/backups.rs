//! The manual and scheduled backups below a path, and the choice of each service's data among them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use jiff::Timestamp;

use super::timeline::{self, History, Pick, Version, WINDOW};
use super::{manual, open_archive};
use crate::compose::rules::data::{has_data, is_data_server};
use crate::data::archive::{Archive, Entry};
use crate::data::{DataError, Result};
use crate::mesh::Loaded;
use crate::ops::backup::directory::{BackupDirectory, Choice};
use crate::ops::backup::storage::Storage;
use crate::ops::backup::uploads::{self, Upload};
use crate::ops::text::quoted;
use crate::store::Identity;
use crate::types::{Finding, FindingKind, NodeName, ServiceName, parallel};

pub(crate) struct Backups {
    pub storage: Storage,
    pub place: PathBuf,
    /// The newest complete manual backup.
    pub manual: Option<Choice>,
    /// Newest first.
    uploads: Vec<Upload>,
    pub notes: Vec<Finding>,
}

/// The verified data of one service.
pub(crate) struct Chosen {
    pub archive: Archive,
    /// The archives from which it comes, each with its time.
    pub files: BTreeMap<PathBuf, Timestamp>,
    /// Whether `--force` has accepted an archive whose writer is unknown.
    pub is_unverified: bool,
    pub notes: Vec<Finding>,
}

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

/// An archive whose header has yet to be read: its path, time, service and machine.
type Candidate = (PathBuf, Timestamp, ServiceName, Option<NodeName>);

impl Backups {
    /// For the restore of one `service`, `place` may also be the directory of any environment's uploads.
    pub fn find(
        storage: &Storage,
        place: &Path,
        loaded: &Loaded,
        service: Option<&str>,
    ) -> Result<Self> {
        let manual = BackupDirectory::choose(storage, place, loaded);
        let mut uploads = match &manual {
            Ok(choice) if choice.directory.path == place => Vec::new(),
            Ok(_) | Err(DataError::Missing(_) | DataError::DamagedBackup { .. }) => {
                uploads::list_own(storage, place, loaded)?
            }
            Err(_) => Vec::new(),
        };
        if let (Err(DataError::Missing(_)), [], Some(name)) = (&manual, &uploads[..], service) {
            uploads = uploads::list(storage, &place.join(name), 2)?;
        }
        let mut notes = Vec::new();
        let manual = match manual {
            Err(DataError::Missing(_)) if !uploads.is_empty() => None,
            Err(damage) if !uploads.is_empty() => {
                notes.push(FindingKind::Backup.warning(damage));
                None
            }
            manual => Some(manual?),
        };
        if let Some(choice) = &manual {
            notes.extend(choice.passed_over.iter().map(|path| {
                let path = path.display();
                FindingKind::Backup.note(format!(
                    "{path} is newer, but incomplete, so it is not used"
                ))
            }));
            notes.extend(choice.earlier.warnings());
        }
        Ok(Self {
            storage: storage.clone(),
            place: place.to_owned(),
            manual,
            uploads,
            notes,
        })
    }

    pub fn has_uploads(&self) -> bool {
        !self.uploads.is_empty()
    }

    pub(super) fn is_scheduled(&self, chooser: Chooser<'_>, name: &ServiceName) -> bool {
        self.uploads_of(chooser, name).next().is_some()
    }

    fn uploads_of(
        &self,
        chooser: Chooser<'_>,
        name: &ServiceName,
    ) -> impl Iterator<Item = &Upload> {
        let uploads = self.uploads.iter();
        uploads.filter(move |upload| chooser.current_name(&upload.service) == *name)
    }

    /// The services of the manual backup, and those with uploads that the mesh still has.
    pub(super) fn services(&self, chooser: Chooser<'_>) -> BTreeSet<ServiceName> {
        let scheduled = self
            .uploads
            .iter()
            .map(|one| chooser.current_name(&one.service));
        let scheduled = scheduled.filter(|name| {
            chooser.history.records(name).is_some()
                || chooser.loaded.mesh.services.get(name).is_some_and(has_data)
        });
        let manual = self
            .manual
            .iter()
            .flat_map(|one| &one.directory.index.services);
        manual
            .map(|name| chooser.current_name(name))
            .chain(scheduled)
            .collect()
    }

    /// Chooses and verifies the newest complete data of `name`.
    pub fn choose(&self, chooser: Chooser<'_>, name: &ServiceName) -> Result<Chosen> {
        let (mut candidates, mut notes) = (Vec::<Candidate>::new(), Vec::new());
        if let Some(choice) = &self.manual {
            let mut saved = choice.directory.index.services.iter();
            if let Some(saved) = saved.rfind(|saved| chooser.current_name(saved) == *name) {
                let (file, warnings) = manual::choose_archive(choice, saved)?;
                candidates.push((file, choice.directory.index.time, saved.clone(), None));
                notes = warnings;
            }
        }
        if !self.is_scheduled(chooser, name) {
            let missing = || format!("{} has no backup of {name}", self.place.display());
            let (file, ..) = candidates
                .pop()
                .ok_or_else(|| DataError::Missing(missing()))?;
            let archive = open_archive(&self.storage, &file, chooser.identity.clone())?;
            return Ok(Chosen {
                files: [(file, archive.header.time)].into(),
                archive,
                is_unverified: false,
                notes,
            });
        }
        let uploads = self.uploads_of(chooser, name).cloned();
        candidates.extend(uploads.map(|one| (one.path, one.time, one.service, Some(one.node))));
        candidates.sort_by_key(|(_, time, ..)| std::cmp::Reverse(*time));
        match self.choose_among(chooser, name, &candidates, false) {
            Err(DataError::Missing(_)) if chooser.is_forced => {
                self.choose_among(chooser, name, &candidates, true)
            }
            chosen => chosen,
        }
    }

    /// The machines whose files are restored. `None` stands for the one copy, on whichever machine it was.
    fn copies(&self, chooser: Chooser<'_>, name: &ServiceName) -> Vec<Option<NodeName>> {
        let (history, declared) = (chooser.history, chooser.loaded.mesh.services.get(name));
        let recorded = history
            .records(name)
            .map(|data| &data.copies[..])
            .unwrap_or_default();
        let has_files = match recorded.first() {
            Some(copy) => copy.database.is_none(),
            None => !declared.is_some_and(is_data_server),
        };
        let is_wanted = |upload: &&Upload| {
            let node = history.current_node(&upload.node);
            match chooser.machine {
                Some(machine) => node.as_str() == machine,
                None if !upload.is_own(chooser.loaded) => true,
                None if recorded.is_empty() => declared.is_some_and(|one| one.nodes.contains(node)),
                None => recorded.iter().any(|copy| copy.place.node == *node),
            }
        };
        let uploads = self.uploads_of(chooser, name).filter(is_wanted);
        let mut nodes: BTreeSet<_> = uploads.map(|one| history.current_node(&one.node)).collect();
        if !has_files || nodes.is_empty() {
            return vec![None];
        }
        // The manual backup may have those without an upload.
        nodes.extend(recorded.iter().map(|copy| &copy.place.node));
        nodes.into_iter().cloned().map(Some).collect()
    }

    fn choose_among(
        &self,
        chooser: Chooser<'_>,
        name: &ServiceName,
        candidates: &[Candidate],
        trusts_lost_store: bool,
    ) -> Result<Chosen> {
        let (mut files, mut notes) = (BTreeMap::new(), Vec::new());
        let mut parts = BTreeMap::<PathBuf, Vec<_>>::new();
        for copy in self.copies(chooser, name) {
            let is_here = |node: &NodeName| {
                (copy.as_ref()).is_none_or(|copy| copy == chooser.history.current_node(node))
            };
            let is_selected = |entry: &Entry| is_here(&entry.node);
            let own = candidates
                .iter()
                .filter(|(.., node)| node.as_ref().is_none_or(is_here));
            let (mut versions, mut skipped) = (Vec::new(), Vec::new());
            for batch in own.collect::<Vec<_>>().chunks(WINDOW) {
                for (candidate, version) in batch.iter().zip(self.read_headers(chooser, batch)?) {
                    match version.and_then(|one| chooser.admit(name, one, trusts_lost_store)) {
                        Ok(version) => versions.push(version),
                        Err(cause) => skipped.push((candidate.1, candidate.0.clone(), cause)),
                    }
                }
                let outdated = timeline::remove_outdated(&mut versions).into_iter();
                skipped.extend(outdated.map(|one| (one.time, one.path, LEFT_BEHIND.to_owned())));
                let picks = timeline::pick(&versions, is_selected);
                if versions.len() >= WINDOW && picks.iter().all(|pick| pick.is_final) {
                    break;
                }
            }
            refuse_clone(name, &versions)?;
            let newest = versions.first().map(|version| version.time);
            skipped.retain(|(time, ..)| newest.is_none_or(|newest| *time >= newest));
            notes.extend(describe_skipped(name, &skipped));
            for pick in timeline::pick(&versions, is_selected) {
                let Version { path, time, .. } = pick.version;
                notes.extend((Some(*time) != newest).then(|| describe_emptied(name, &pick)));
                let node = copy.as_ref().unwrap_or(&pick.newest.node).clone();
                parts
                    .entry(path.clone())
                    .or_default()
                    .push((pick.index, node));
                files.insert(path.clone(), *time);
            }
        }
        let open = |(path, entries): (PathBuf, _)| {
            Ok((
                open_archive(&self.storage, &path, chooser.identity.clone())?,
                entries,
            ))
        };
        let parts = parts.into_iter().map(open).collect::<Result<_>>()?;
        let archive = Archive::join(parts).ok_or_else(|| {
            let cause = notes.first().map(ToString::to_string).unwrap_or_default();
            let place = self.place.display();
            DataError::Missing(format!("{place} has no usable backup of {name}: {cause}"))
        })?;
        Ok(Chosen {
            archive,
            files,
            is_unverified: trusts_lost_store,
            notes,
        })
    }

    /// The inner error tells why an object is no archive. A failed request must not lead to an older one.
    fn read_headers(
        &self,
        chooser: Chooser<'_>,
        batch: &[&Candidate],
    ) -> Result<Vec<std::result::Result<Version, String>>> {
        let (storage, identity) = (&self.storage, chooser.identity);
        let read = |(index, candidate): (usize, &&Candidate)| {
            let (path, time, service, node) = (*candidate).clone();
            let version = match storage.read_header(&path, identity) {
                Ok(header) => Ok(Ok(Version {
                    path,
                    time,
                    service,
                    node,
                    header,
                })),
                Err(DataError::Io(cause)) => Err(DataError::file("read", &path)(cause)),
                Err(cause) => Ok(Err(cause.to_string())),
            };
            (index, version)
        };
        let found = parallel::map(batch.iter().enumerate().collect(), WINDOW, read);
        BTreeMap::from_iter(found).into_values().collect()
    }
}

const LEFT_BEHIND: &str = "it comes from a host that had been replaced";
const FORGED: &str = "the machine in its path has not written it";
const UNVERIFIED: &str =
    "only the store that it was made with can verify it; pass --force to trust it";

impl Chooser<'_> {
    fn current_name(self, name: &ServiceName) -> ServiceName {
        let handovers = self
            .history
            .state
            .map(|one| &one.deployments.data.handovers);
        let current = handovers.map(|all| all.current_name(&self.loaded.mesh, name));
        current.unwrap_or(name).clone()
    }

    fn admit(
        self,
        name: &ServiceName,
        version: Version,
        trusts_lost_store: bool,
    ) -> std::result::Result<Version, String> {
        let (history, loaded) = (self.history, self.loaded);
        // The operator has named the directory of another environment, whose store is not open.
        if Upload::at(&version.path).is_some_and(|upload| !upload.is_own(loaded)) {
            return Ok(version);
        }
        let cause = if !version
            .header
            .is_from(&loaded.mesh.name, loaded.environment())
        {
            format!("it has the data of {}", version.header.origin())
        } else if history.is_authentic(&version) {
            if !history.is_left_behind(name, &version) {
                return Ok(version);
            }
            LEFT_BEHIND.to_owned()
        } else if !history.is_of_lost_store(&version) {
            FORGED.to_owned()
        } else if trusts_lost_store {
            return Ok(version);
        } else {
            UNVERIFIED.to_owned()
        };
        Err(cause)
    }

    /// Refuses a named `archive` in this mesh's uploads that its machine has not written, unless it is forced.
    pub fn require_authentic(self, path: &Path, archive: &Archive) -> Result<()> {
        let Some(upload) = Upload::at(path).filter(|upload| upload.is_own(self.loaded)) else {
            return Ok(());
        };
        let version = Version {
            path: upload.path,
            time: upload.time,
            service: upload.service,
            node: Some(upload.node),
            header: archive.header.clone(),
        };
        let cause = match self.history.is_of_lost_store(&version) {
            _ if self.history.is_authentic(&version) => return Ok(()),
            true if self.is_forced => return Ok(()),
            true => UNVERIFIED,
            false => FORGED,
        };
        Err(DataError::Refused(format!(
            "cannot restore {}: {cause}",
            path.display()
        )))
    }
}

fn refuse_clone(name: &ServiceName, versions: &[Version]) -> Result<()> {
    let Some((newest, other)) = versions.first().zip(timeline::find_clone(versions)) else {
        return Ok(());
    };
    let [newest, other] = [newest, other].map(|one| quoted(&one.path.to_string_lossy()));
    Err(DataError::Refused(format!(
        "two hosts take turns to upload {name} under one name, as a machine and its clone do; \
         run `grid restore {name} {newest}` or `grid restore {name} {other}`"
    )))
}

fn describe_skipped(
    name: &ServiceName,
    skipped: &[(Timestamp, PathBuf, String)],
) -> Option<Finding> {
    let (_, path, cause) = skipped.iter().max_by_key(|(time, ..)| *time)?;
    let others = match skipped.len() - 1 {
        0 => String::new(),
        count => format!(" (like {count} before it)"),
    };
    let text = format!("{} is skipped{others}: {cause}", path.display());
    Some(FindingKind::Backup.warning(text).of(name))
}

fn describe_emptied(name: &ServiceName, pick: &Pick<'_>) -> Finding {
    let (entry, path) = (pick.newest, pick.version.path.display());
    let text =
        format!("{entry} has become empty, so it comes from {path}, the last backup with content");
    FindingKind::Data.warning(text).of(name).on(&entry.node)
}
