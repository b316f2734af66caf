//! The dated directories of `grid backup --all`: `index.json`, `store.grid`, and `SERVICE.age` for each service.
//!
//! A directory is marked incomplete, in its index and its name, until every part is on disk. A bucket cannot rename,
//! so there the index is the only mark. It is written first and last, and deleted last.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use jiff::civil::DateTime;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use super::SavedArchive;
use super::storage::Storage;
use super::uploads::Upload;
use crate::data::{DataError, Result};
use crate::kinds::DatabaseTraits;
use crate::mesh::Loaded;
use crate::store::BackendError;
use crate::types::atomic_file::sync_parent;
use crate::types::{Finding, FindingKind, MeshName, NodeName, ServiceName, parallel};

const FORMAT: u32 = 1;
const INDEX: &str = "index.json";
const STORE: &str = "store.grid";
const INCOMPLETE: &str = "incomplete";
const MAX_INDEX_BYTES: u64 = 16 << 20;
const MAX_PARALLEL_READS: usize = 8;
/// The limit on the dated backups whose store exports a restore searches for a secret.
const MAX_SEARCHED_BACKUPS: usize = 8;
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_mins(10);

/// Stored, so it may only gain optional fields.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Index {
    format: u32,
    mesh: MeshName,
    environment: Option<String>,
    pub time: Timestamp,
    /// A logical clock: `time`, or just after the latest backup that the parent directory or the store knew of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<Timestamp>,
    pub services: BTreeSet<ServiceName>,
    complete: bool,
    /// Absent up to grid 0.1.3, whose parts count as having content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) parts: Option<Vec<Part>>,
    /// Whether the operator has accepted that this backup lacks parts of earlier ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) accepts_omissions: bool,
}

/// Sorts backups: their order, and then their time.
pub(crate) type Position = (Timestamp, Timestamp);

impl Index {
    pub(super) fn position(&self) -> Position {
        (self.order.unwrap_or(self.time), self.time)
    }

    fn file_names(&self) -> impl Iterator<Item = String> {
        let archives = self.services.iter().map(archive_name);
        archives.chain([STORE.to_owned()])
    }
}

/// A database, or a persistent path of one machine.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Part {
    pub service: ServiceName,
    pub name: String,
    pub node: NodeName,
    pub content: Content,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Content {
    Present,
    Empty,
    /// Empty, and the operator has accepted the loss of its earlier content. An empty queue is no loss.
    Accepted,
}

/// The backup for a recovery.
#[derive(Debug)]
pub(crate) struct Choice {
    pub directory: BackupDirectory,
    /// The newer backups, which are incomplete.
    pub passed_over: Vec<PathBuf>,
    /// The older ones, newest first. Empty if the operator has named the backup.
    pub earlier: Earlier,
}

/// The backups that precede another one, newest first.
#[derive(Debug, Default)]
pub(crate) struct Earlier {
    pub backups: Vec<BackupDirectory>,
    /// Those that the bucket has failed to read.
    pub skipped: Vec<Skipped>,
}

#[derive(Debug)]
pub(crate) struct Skipped {
    pub path: PathBuf,
    pub cause: String,
    /// Estimated from the name.
    pub position: Position,
}

impl Earlier {
    fn new(found: impl Iterator<Item = Found>) -> Self {
        let mut earlier = Self::default();
        for Found {
            path,
            position,
            opened,
        } in found
        {
            match opened {
                Ok(backup) => earlier.backups.push(backup),
                Err(error) if BackendError::of(&error).is_some() => earlier.skipped.push(Skipped {
                    path,
                    cause: error.to_string(),
                    position,
                }),
                Err(_) => {}
            }
        }
        earlier
    }

    pub fn warnings(&self) -> impl Iterator<Item = Finding> {
        self.skipped.iter().map(|Skipped { path, cause, .. }| {
            let path = path.display();
            FindingKind::Backup.warning(format!(
                "the older backup {path} is skipped, because it cannot be read: {cause}"
            ))
        })
    }
}

/// The backups of one mesh and environment in a directory, newest first.
struct Scan {
    found: Vec<Found>,
    /// Whether the server has listed only some of them.
    is_cut: bool,
}

/// A backup that is readable, or that only its name identifies.
struct Found {
    path: PathBuf,
    position: Position,
    opened: io::Result<BackupDirectory>,
}

#[derive(Debug)]
pub(crate) struct BackupDirectory {
    pub storage: Storage,
    pub path: PathBuf,
    pub index: Index,
    /// Those of the index's files that exist.
    files: BTreeSet<String>,
}

impl BackupDirectory {
    /// `recorded` is the order of the last backup in the store, which may have gone to another directory.
    pub(super) fn create(
        storage: &Storage,
        parent: &Path,
        loaded: &Loaded,
        recorded: Option<Timestamp>,
    ) -> Result<Self> {
        if !storage.is_bucket() {
            fs::create_dir_all(parent).map_err(DataError::file("create", parent))?;
        }
        storage.require_named_bucket(parent)?;
        let time = unique_time();
        let others = Self::scan(storage, parent, loaded)?.found.into_iter();
        let orders = others.map(|other| other.position.0);
        let latest = orders.chain(recorded).max();
        let next = latest.and_then(|latest| latest.checked_add(SignedDuration::from_nanos(1)).ok());
        let index = Index {
            format: FORMAT,
            mesh: loaded.mesh.name.clone(),
            environment: loaded.environment().map(ToString::to_string),
            time,
            order: next.max(Some(time)),
            services: BTreeSet::new(),
            complete: false,
            parts: Some(Vec::new()),
            accepts_omissions: false,
        };
        let mut path =
            unused_path(storage, parent, &index).map_err(DataError::file("read", parent))?;
        if !storage.is_bucket() {
            path.add_extension(INCOMPLETE);
            fs::create_dir(&path).map_err(DataError::file("create", &path))?;
        }
        let directory = Self {
            storage: storage.clone(),
            path,
            index,
            files: BTreeSet::new(),
        };
        directory.write_index()?;
        directory.require_listed(parent)?;
        Ok(directory)
    }

    /// A recovery and `--keep` find a backup only through the listing of its parent.
    fn require_listed(&self, parent: &Path) -> Result<()> {
        if !self.storage.is_bucket() {
            return Ok(());
        }
        let name = self.path.file_name().unwrap_or_default().to_string_lossy();
        let is_listed = self.storage.exists(parent, &name);
        if is_listed.map_err(DataError::file("read", parent))? {
            Ok(())
        } else {
            Err(DataError::Refused(format!(
                "the server hides the objects below {}, as MinIO does if an object has that name; use another path",
                parent.display()
            )))
        }
    }

    /// Fails if the index in a bucket cannot be read back, or has been replaced.
    pub(super) fn require_own(&self) -> Result<()> {
        if !self.storage.is_bucket() {
            return Ok(());
        }
        let stored = read_index(&self.storage, &self.path)
            .map_err(DataError::file("read", &self.path.join(INDEX)))?;
        if stored.time == self.index.time {
            Ok(())
        } else {
            Err(DataError::Refused(format!(
                "another backup is writing to {}",
                self.path.display()
            )))
        }
    }

    pub(super) fn finish(
        &mut self,
        archives: &[SavedArchive],
        accepts_empty: bool,
        is_complete: bool,
    ) -> Result<()> {
        for SavedArchive {
            service, entries, ..
        } in archives
        {
            let parts = entries.iter().map(|entry| Part {
                service: service.clone(),
                name: entry.name.clone(),
                node: entry.node.clone(),
                content: match (entry.empty, accepts_empty) {
                    (false, _) => Content::Present,
                    _ if DatabaseTraits::of(Some(&entry.name)).may_be_empty => Content::Accepted,
                    (true, false) => Content::Empty,
                    (true, true) => Content::Accepted,
                },
            });
            self.index.parts.get_or_insert_default().extend(parts);
            self.index.services.insert(service.clone());
        }
        self.index.complete = is_complete;
        self.index.accepts_omissions = accepts_empty && is_complete;
        let files = self
            .storage
            .files_among(&self.path, self.index.file_names());
        self.files = files.map_err(DataError::file("read", &self.path))?;
        self.require_own()?;
        if is_complete && let Some(file) = self.missing_file() {
            return Err(DataError::Missing(format!(
                "{} has disappeared during the backup",
                file.display()
            )));
        }
        self.write_index()?;
        if self.storage.is_bucket() {
            return Ok(());
        }
        if is_complete {
            let path = self.path.with_extension("");
            fs::rename(&self.path, &path).map_err(DataError::file("rename", &self.path))?;
            self.path = path;
        }
        sync_parent(&self.path).map_err(DataError::file("write", &self.path))
    }

    fn write_index(&self) -> Result<()> {
        let path = self.path.join(INDEX);
        let text =
            serde_json::to_vec_pretty(&self.index).map_err(|error| DataError::Io(error.into()))?;
        let written = self.storage.replace(&path, text);
        written.map_err(DataError::file("write", &path))
    }

    fn open(storage: &Storage, path: &Path) -> io::Result<Self> {
        let index = read_index(storage, path)?;
        Ok(Self {
            storage: storage.clone(),
            path: path.to_owned(),
            files: storage.files_among(path, index.file_names())?,
            index,
        })
    }

    fn open_unless_deleted(storage: &Storage, path: &Path) -> io::Result<Option<Self>> {
        match Self::open(storage, path) {
            Err(error)
                if error.kind() == io::ErrorKind::NotFound && storage.is_empty_prefix(path)? =>
            {
                Ok(None)
            }
            opened => opened.map(Some),
        }
    }

    pub(super) fn remove(&self) -> Result<()> {
        let removed = self.storage.remove_directory(&self.path, INDEX);
        removed.map_err(DataError::file("remove", &self.path))
    }

    /// The backup at `path`, or else the newest complete one of this mesh below it. A newer one that is damaged is an
    /// error, since only the operator can decide to lose its data.
    pub fn choose(storage: &Storage, path: &Path, loaded: &Loaded) -> Result<Choice> {
        let has_index = storage.exists(path, INDEX);
        if has_index.map_err(DataError::file("read", path))? {
            return Ok(Choice {
                directory: Self::open(storage, path)
                    .map_err(DataError::file("read", &path.join(INDEX)))?,
                passed_over: Vec::new(),
                earlier: Earlier::default(),
            });
        }
        let mut passed_over = Vec::new();
        let scan = Self::scan(storage, path, loaded)?;
        if scan.is_cut {
            return Err(DataError::Refused(format!(
                "the server lists only some of the backups in {}, so the newest one is unknown; name the backup to restore",
                path.display()
            )));
        }
        let mut all = scan.found.into_iter();
        while let Some(Found { path, opened, .. }) = all.next() {
            let is_incomplete = path.extension().is_some_and(|end| end == INCOMPLETE)
                || opened.as_ref().is_ok_and(Self::is_unfinished_upload);
            let cause = match opened {
                Ok(directory) if directory.is_complete() => {
                    let earlier = Earlier::new(all);
                    directory.require_known_order(&earlier.backups)?;
                    return Ok(Choice {
                        directory,
                        passed_over,
                        earlier,
                    });
                }
                _ if is_incomplete => {
                    passed_over.push(path);
                    continue;
                }
                Ok(directory) => match directory.missing_file() {
                    Some(file) => format!("{} is missing", file.display()),
                    None => format!("its {INDEX} calls it incomplete"),
                },
                // A failed request is no sign of damage.
                Err(error) if BackendError::of(&error).is_some() => {
                    return Err(DataError::file("read", &path)(error));
                }
                Err(error) => format!("failed to read its {INDEX}: {error}"),
            };
            let older = all.find(|older| older.opened.as_ref().is_ok_and(Self::is_complete));
            return Err(DataError::DamagedBackup {
                path,
                cause,
                older: older.map(|older| older.path),
            });
        }
        Err(DataError::Missing(format!(
            "{} has no complete backup of {}",
            path.display(),
            loaded.mesh.name
        )))
    }

    /// A backup of an earlier release has only its time, which proves nothing if it lies in the future.
    fn require_known_order(&self, others: &[Self]) -> Result<()> {
        let is_ahead =
            |one: &Self| one.index.time.duration_since(Timestamp::now()) > CLOCK_TOLERANCE;
        match others
            .iter()
            .find(|other| other.is_complete() && !is_ahead(other))
        {
            Some(other) if self.index.order.is_none() && is_ahead(self) => {
                Err(DataError::Refused(format!(
                    "{} is dated in the future, so {} may be newer; name the backup to restore",
                    self.path.display(),
                    other.path.display()
                )))
            }
            _ => Ok(()),
        }
    }

    fn scan(storage: &Storage, parent: &Path, loaded: &Loaded) -> Result<Scan> {
        let environment = loaded.environment().map(ToString::to_string);
        let is_own = |one: &Self| {
            one.has_dated_name()
                && one.index.mesh == loaded.mesh.name
                && one.index.environment == environment
        };
        let directories = storage.directories(parent, &format!("{}-", loaded.mesh.name));
        let (mut paths, is_cut) = directories.map_err(DataError::file("read", parent))?;
        paths.retain(|path| time_in_name(path, &loaded.mesh.name).is_some());
        let open = |path: PathBuf| (Self::open_unless_deleted(storage, &path), path);
        let mut found = Vec::new();
        for (opened, path) in parallel::map(paths, MAX_PARALLEL_READS, open) {
            let Some(opened) = opened.transpose() else {
                continue;
            };
            let time = match &opened {
                Ok(one) => is_own(one).then_some(one.index.time),
                Err(_) => time_in_name(&path, &loaded.mesh.name),
            };
            found.extend(time.map(|time| (time, path, opened)));
        }
        let readable = found.iter().filter_map(|(.., opened)| opened.as_ref().ok());
        let known: Vec<_> = readable.map(|one| one.index.position()).collect();
        // A backup without an index follows those that are dated before it.
        let estimate = |time: Timestamp| {
            let earlier = known.iter().filter(|(_, other)| *other <= time);
            (earlier.map(|(order, _)| *order).fold(time, Ord::max), time)
        };
        let found = found.into_iter().map(|(time, path, opened)| Found {
            path,
            position: match &opened {
                Ok(one) => one.index.position(),
                Err(_) => estimate(time),
            },
            opened,
        });
        let mut found: Vec<_> = found.collect();
        found.sort_by_key(|one| std::cmp::Reverse(one.position));
        Ok(Scan { found, is_cut })
    }

    /// The readable backups of this mesh below `parent`.
    pub(super) fn all(storage: &Storage, parent: &Path, loaded: &Loaded) -> Result<Vec<Self>> {
        let found = Self::scan(storage, parent, loaded)?.found.into_iter();
        Ok(found.filter_map(|one| one.opened.ok()).collect())
    }

    /// The backups beside this one that precede it. `None` if the server lists only some of them.
    pub fn earlier(&self, loaded: &Loaded) -> Result<Option<Earlier>> {
        let Some(parent) = self.path.parent() else {
            return Ok(Some(Earlier::default()));
        };
        let Scan { found, is_cut } = Self::scan(&self.storage, parent, loaded)?;
        let found = found.into_iter();
        let earlier = found.filter(|other| other.position < self.index.position());
        Ok((!is_cut).then(|| Earlier::new(earlier)))
    }

    /// False for a backup that the operator has renamed, copied or linked to.
    fn has_dated_name(&self) -> bool {
        let name = self.path.file_name().unwrap_or_default().to_string_lossy();
        let name = name
            .strip_suffix(&format!(".{INCOMPLETE}"))
            .unwrap_or(&name);
        dated_names(&self.index).iter().any(|dated| dated == name)
    }

    pub fn archive(&self, service: &ServiceName) -> PathBuf {
        self.path.join(archive_name(service))
    }

    pub(super) fn has_archive(&self, service: &ServiceName) -> bool {
        self.files.contains(&archive_name(service))
    }

    pub fn store(&self) -> PathBuf {
        self.path.join(STORE)
    }

    fn missing_file(&self) -> Option<PathBuf> {
        let mut names = self.index.file_names();
        let missing = names.find(|name| !self.files.contains(name));
        missing.map(|name| self.path.join(name))
    }

    /// Whether this backup is in a bucket, and was interrupted or lacks a part.
    pub fn is_unfinished_upload(&self) -> bool {
        self.storage.is_bucket() && !self.index.complete
    }

    pub fn is_complete(&self) -> bool {
        self.index.complete && self.missing_file().is_none()
    }
}

fn archive_name(service: &ServiceName) -> String {
    format!("{service}.age")
}

fn read_index(storage: &Storage, directory: &Path) -> io::Result<Index> {
    let text = storage.read(&directory.join(INDEX), MAX_INDEX_BYTES)?;
    let index: Index = serde_json::from_reader(text.as_slice())?;
    match index.format {
        FORMAT => Ok(index),
        _ => Err(io::Error::other(
            "its format is unknown: upgrade grid to read it",
        )),
    }
}

/// The possible store exports for `archive`: the one beside it, and those of the nearby backups that are closest to `time`.
pub(crate) fn exports_near(
    storage: &Storage,
    archive: &Path,
    mesh: &MeshName,
    time: Timestamp,
) -> Vec<PathBuf> {
    let upload = Upload::at(archive);
    let place = upload.as_ref().and_then(Upload::place);
    let parents = archive.ancestors().skip(1).take(2).chain(place);
    let listed = parents.filter_map(|parent| {
        let is_current = parent.as_os_str().is_empty();
        let parent = if is_current { Path::new(".") } else { parent };
        storage.directories(parent, &format!("{mesh}-")).ok()
    });
    let dated = listed.flat_map(|(paths, _)| paths).filter_map(|path| {
        let distance = time_in_name(&path, mesh)?.duration_since(time).abs();
        Some((distance, path.join(STORE)))
    });
    let closest = dated.collect::<BTreeSet<_>>().into_iter();
    let closest = closest.take(MAX_SEARCHED_BACKUPS).map(|(_, path)| path);
    let beside = archive.with_file_name(STORE);
    [beside].into_iter().chain(closest).collect()
}

/// The inverse of [`dated_names`].
fn time_in_name(path: &Path, mesh: &MeshName) -> Option<Timestamp> {
    let name = path.file_stem()?.to_str()?;
    let (second, rest) = name.strip_prefix(&format!("{mesh}-"))?.split_once('Z')?;
    let nanoseconds = match rest {
        "" => 0,
        _ => rest.strip_prefix('-')?.parse().ok()?,
    };
    let time = DateTime::strptime("%Y-%m-%dT%H%M%S", second).ok()?;
    let time = time.with().subsec_nanosecond(nanoseconds).build().ok()?;
    let is_dated = path.extension().is_none_or(|end| end == INCOMPLETE);
    Offset::UTC.to_timestamp(time).ok().filter(|_| is_dated)
}

/// The clock may be too coarse to tell two backups apart, so the digits below a millisecond are random.
fn unique_time() -> Timestamp {
    let now = Timestamp::now();
    let nanoseconds = now.subsec_millisecond() * 1_000_000 + rand::random_range(0..1_000_000);
    Timestamp::new(now.as_second(), nanoseconds).unwrap_or(now)
}

/// The short name of a backup, and the one that is unique.
fn dated_names(index: &Index) -> [String; 2] {
    let name = format!("{}-{}", index.mesh, index.time.strftime("%Y-%m-%dT%H%M%SZ"));
    let exact = format!("{name}-{:09}", index.time.subsec_nanosecond());
    [name, exact]
}

fn unused_path(storage: &Storage, parent: &Path, index: &Index) -> io::Result<PathBuf> {
    let [usual, exact] = dated_names(index);
    // A bucket cannot reserve a name.
    let is_used = storage.is_bucket()
        || storage.exists(parent, &format!("{usual}.{INCOMPLETE}"))?
        || storage.exists(parent, &usual)?;
    Ok(parent.join(if is_used { exact } else { usual }))
}
