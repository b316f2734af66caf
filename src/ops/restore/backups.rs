//! The manual and scheduled backups below a path, and the choice of each service's data among them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use jiff::Timestamp;

use super::chooser::{Chooser, LEFT_BEHIND, UNVERIFIED};
use super::timeline::{self, Pick, Version, WINDOW};
use super::{manual, open_archive};
use crate::compose::rules::data::{has_data, is_data_server};
use crate::data::archive::{Archive, Entry};
use crate::data::{DataError, Result};
use crate::mesh::Loaded;
use crate::ops::backup::directory::{BackupDirectory, Choice};
use crate::ops::backup::storage::Storage;
use crate::ops::backup::uploads::{self, Upload};
use crate::ops::text::quoted;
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

/// An archive whose header has yet to be read: its path, time, service and machine.
type Candidate = (PathBuf, Timestamp, ServiceName, Option<NodeName>);

/// An archive that is not used: its time, its path and the cause.
type Skipped = (Timestamp, PathBuf, String);

fn candidate(upload: &Upload) -> Candidate {
    let upload = upload.clone();
    (upload.path, upload.time, upload.service, Some(upload.node))
}

impl Backups {
    /// `place` may also be a directory among the uploads. Those of another environment count if `takes_foreign`.
    pub fn find(
        storage: &Storage,
        place: &Path,
        loaded: &Loaded,
        takes_foreign: bool,
    ) -> Result<Self> {
        let manual = BackupDirectory::choose(storage, place, loaded);
        let mut uploads = match &manual {
            Ok(choice) if choice.directory.path == place => Vec::new(),
            Ok(_) | Err(DataError::Missing(_) | DataError::DamagedBackup { .. }) => {
                uploads::list_own(storage, place, loaded)?
            }
            Err(_) => Vec::new(),
        };
        if let (Err(DataError::Missing(_)), []) = (&manual, &uploads[..]) {
            uploads = uploads::list_inside(storage, place, loaded);
            uploads.retain(|upload| takes_foreign || upload.is_own(loaded));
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

    /// Whether an upload shows a push after the manual backup, whose store `chooser` has.
    pub(super) fn shows_later_push(&self, chooser: Chooser<'_>) -> Result<bool> {
        let mut seen = BTreeSet::new();
        let exported = self.manual.as_ref().map(|one| one.directory.index.time);
        let uploads = self.uploads.iter().filter(|one| Some(one.time) > exported);
        let newest = uploads.filter(|one| seen.insert((&one.service, &one.node)));
        let newest: Vec<_> = newest.map(candidate).collect();
        let versions = self.read_headers(chooser, &Vec::from_iter(&newest))?;
        let mut tokens = versions.iter().flatten().filter_map(Version::token);
        Ok(chooser
            .history
            .state
            .is_some_and(|state| tokens.any(|one| one.store == state.id && one.push > state.push)))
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
        let saved_in = |directory: &BackupDirectory| {
            let mut saved = directory.index.services.iter();
            saved
                .rfind(|saved| chooser.current_name(saved) == *name)
                .cloned()
        };
        if self.is_scheduled(chooser, name) {
            let manual = self.complete_manual().filter_map(|one| {
                let saved = saved_in(one)?;
                Some((one.archive(&saved), one.index.time, saved, None))
            });
            let uploads = self.uploads_of(chooser, name).map(candidate);
            let mut candidates: Vec<_> = manual.chain(uploads).collect();
            candidates.sort_by_key(|(_, time, ..)| std::cmp::Reverse(*time));
            return self.choose_among(chooser, name, &candidates);
        }
        let manual = self.manual.as_ref();
        let Some((choice, saved)) = manual.zip(manual.and_then(|one| saved_in(&one.directory)))
        else {
            let place = self.place.display();
            return Err(DataError::Missing(format!(
                "{place} has no backup of {name}"
            )));
        };
        let (file, notes) = manual::choose_archive(choice, &saved)?;
        let archive = open_archive(&self.storage, &file, chooser.identity.clone())?;
        Ok(Chosen {
            files: [(file, archive.header.time)].into(),
            archive,
            is_unverified: false,
            notes,
        })
    }

    fn complete_manual(&self) -> impl Iterator<Item = &BackupDirectory> {
        let all = self.manual.iter().flat_map(|one| {
            // An earlier backup with a later time was made with a wrong clock.
            let earlier = one.earlier.backups.iter();
            let earlier = earlier.filter(|old| old.index.time <= one.directory.index.time);
            [&one.directory].into_iter().chain(earlier)
        });
        all.filter(|one| one.is_complete())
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
    ) -> Result<Chosen> {
        let (mut files, mut notes, mut is_unverified) = (BTreeMap::new(), Vec::new(), false);
        let mut parts = BTreeMap::<PathBuf, Vec<_>>::new();
        for copy in self.copies(chooser, name) {
            let is_here = |node: &NodeName| {
                (copy.as_ref()).is_none_or(|copy| copy == chooser.history.current_node(node))
            };
            let is_selected = |entry: &Entry| is_here(&entry.node);
            let own = candidates.iter();
            let own = own.filter(|(.., node)| node.as_ref().is_none_or(is_here));
            let own: Vec<_> = own.collect();
            let (versions, skipped) = self.read_versions(chooser, name, &own, is_selected)?;
            refuse_clone(name, &versions)?;
            notes.extend(describe_skipped(name, &skipped));
            let picks = timeline::pick(&versions, is_selected);
            notes.extend(describe_lost_store(name, &versions, &picks));
            for pick in picks {
                notes.extend(describe_fallback(name, &pick));
                let Some((version, index)) = pick.source else {
                    continue;
                };
                chooser.require_trust(version)?;
                is_unverified |= version.is_unverified && version.node.is_some();
                let node = copy.as_ref().unwrap_or(&pick.newest.node).clone();
                let entries = parts.entry(version.path.clone()).or_default();
                entries.push((index, node));
                files.insert(version.path.clone(), version.time);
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
            is_unverified,
            notes,
        })
    }

    /// The usable versions of one copy, as far back as the choice needs them, and the newer archives that are not.
    fn read_versions(
        &self,
        chooser: Chooser<'_>,
        name: &ServiceName,
        candidates: &[&Candidate],
        is_selected: impl Fn(&Entry) -> bool,
    ) -> Result<(Vec<Version>, Vec<Skipped>)> {
        let (mut versions, mut skipped) = (Vec::new(), Vec::new());
        for batch in candidates.chunks(WINDOW) {
            for (candidate, version) in batch.iter().zip(self.read_headers(chooser, batch)?) {
                match version.and_then(|one| chooser.admit(name, one)) {
                    Ok(version) => versions.push(version),
                    Err(cause) => skipped.push((candidate.1, candidate.0.clone(), cause)),
                }
            }
            for one in timeline::remove_outdated(&mut versions) {
                skipped.push((one.time, one.path, LEFT_BEHIND.to_owned()));
            }
            for one in timeline::remove_unverified(&mut versions, chooser.is_forced) {
                let cause = describe_unverified(name, &one);
                skipped.push((one.time, one.path, cause));
            }
            let may_find_verified =
                chooser.history.state.is_some() && versions.iter().all(|one| one.is_unverified);
            let picks = timeline::pick(&versions, &is_selected);
            let is_final = !may_find_verified && picks.iter().all(|pick| pick.is_final);
            if versions.len() >= WINDOW && is_final {
                break;
            }
        }
        let newest = versions.first().map(|version| version.time);
        skipped.retain(|(time, ..)| newest.is_none_or(|newest| *time >= newest));
        Ok((versions, skipped))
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
            let accepts_empty = (self.complete_manual())
                .any(|one| path.starts_with(&one.path) && one.accepts_empty(&service));
            let version = match storage.read_header(&path, identity) {
                Ok(header) => Ok(Ok(Version {
                    path,
                    time,
                    service,
                    node,
                    header,
                    is_unverified: false,
                    accepts_empty,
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

fn describe_skipped(name: &ServiceName, skipped: &[Skipped]) -> Option<Finding> {
    let (_, path, cause) = skipped.iter().max_by_key(|(time, ..)| *time)?;
    let others = match skipped.len() - 1 {
        0 => String::new(),
        count => format!(" (like {count} before it)"),
    };
    let text = format!("{} is skipped{others}: {cause}", path.display());
    Some(FindingKind::Backup.warning(text).of(name))
}

fn describe_unverified(name: &ServiceName, version: &Version) -> String {
    let path = quoted(&version.path.to_string_lossy());
    format!("{UNVERIFIED}; `grid restore {name} {path} --force` trusts it")
}

/// After the loss of a store, a new deploy may have uploaded a fresh database that looks like the newest data.
fn describe_lost_store(
    name: &ServiceName,
    versions: &[Version],
    picks: &[Pick<'_>],
) -> Option<Finding> {
    let mut sources = picks.iter().filter_map(|pick| pick.source);
    let is_unused = sources.all(|(version, _)| !version.is_unverified);
    let mut uploads = versions
        .iter()
        .filter(|one| is_unused && one.node.is_some());
    let cause = describe_unverified(name, uploads.find(|one| one.is_unverified)?);
    let text = format!("an older backup of {name} comes from before this store: {cause}");
    Some(FindingKind::Backup.warning(text).of(name))
}

fn describe_fallback(name: &ServiceName, pick: &Pick<'_>) -> Option<Finding> {
    let entry = pick.newest;
    let text = match pick.source.map(|(version, _)| version.path.display()) {
        None => format!("{entry} is not restored, since its machine has failed to save it"),
        Some(path) if pick.is_omitted => {
            format!("the newest backup lacks {entry}, so it comes from {path}")
        }
        Some(path) if pick.is_earlier => format!(
            "{entry} has become empty, so it comes from {path}, the last backup with content"
        ),
        Some(_) => return None,
    };
    Some(FindingKind::Data.warning(text).of(name).on(&entry.node))
}
