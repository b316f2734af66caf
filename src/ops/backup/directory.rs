//! The dated directories of `grid backup --all`: `index.json`, `store.grid`, and `SERVICE.age` for each service.
//!
//! A directory is marked incomplete, in its index and its name, until every part is on disk.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufReader, Read as _};
use std::path::{Path, PathBuf};

use jiff::civil::DateTime;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use super::SavedArchive;
use crate::data::{DataError, Result};
use crate::kinds::DatabaseTraits;
use crate::mesh::Loaded;
use crate::types::atomic_file::{replace, sync_parent};
use crate::types::{MeshName, NodeName, ServiceName};

const FORMAT: u32 = 1;
const INDEX: &str = "index.json";
const INCOMPLETE: &str = "incomplete";
const MAX_INDEX_BYTES: u64 = 16 << 20;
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
    pub earlier: Vec<BackupDirectory>,
}

#[derive(Debug)]
pub(crate) struct BackupDirectory {
    pub path: PathBuf,
    pub index: Index,
}

impl BackupDirectory {
    /// `recorded` is the order of the last backup in the store, which may have gone to another directory.
    pub(super) fn create(
        parent: &Path,
        loaded: &Loaded,
        recorded: Option<Timestamp>,
    ) -> Result<Self> {
        fs::create_dir_all(parent).map_err(DataError::file("create", parent))?;
        let time = Timestamp::now();
        let others = Self::scan(parent, loaded)?.into_iter();
        let orders = others.filter_map(|(path, opened)| match opened {
            Ok(other) => Some(other.index.position().0),
            Err(_) => time_in_name(&path, &loaded.mesh.name),
        });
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
        let path = unused_path(parent, &index).with_added_extension(INCOMPLETE);
        fs::create_dir(&path).map_err(DataError::file("create", &path))?;
        let directory = Self { path, index };
        directory.write_index().map(|()| directory)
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
        self.write_index()?;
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
        replace(&path, &path.with_extension("new"), &text, 0o600)
            .map_err(DataError::file("write", &path))
    }

    fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path.join(INDEX))?.take(MAX_INDEX_BYTES);
        let index: Index = serde_json::from_reader(BufReader::new(file))?;
        match index.format {
            FORMAT => Ok(Self {
                path: path.to_owned(),
                index,
            }),
            _ => Err(io::Error::other(
                "its format is unknown: upgrade grid to read it",
            )),
        }
    }

    /// The backup at `path`, or else the newest complete one of this mesh below it. A newer one that is damaged is an
    /// error, since only the operator can decide to lose its data.
    pub fn choose(path: &Path, loaded: &Loaded) -> Result<Choice> {
        if path.join(INDEX).exists() {
            return Ok(Choice {
                directory: Self::open(path).map_err(DataError::file("read", &path.join(INDEX)))?,
                passed_over: Vec::new(),
                earlier: Vec::new(),
            });
        }
        let mut passed_over = Vec::new();
        let mut all = Self::scan(path, loaded)?.into_iter();
        while let Some((path, opened)) = all.next() {
            let is_incomplete = path.extension().is_some_and(|end| end == INCOMPLETE);
            let cause = match opened {
                Ok(directory) if directory.is_complete() => {
                    let earlier = Vec::from_iter(all.filter_map(|(_, opened)| opened.ok()));
                    directory.require_known_order(&earlier)?;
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
                Err(error) => format!("failed to read its {INDEX}: {error}"),
            };
            let older = all.find(|(_, opened)| opened.as_ref().is_ok_and(Self::is_complete));
            return Err(DataError::DamagedBackup {
                path,
                cause,
                older: older.map(|(path, _)| path),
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

    /// The backups of this mesh and environment below `parent`, newest first, with those that only their name
    /// identifies.
    fn scan(parent: &Path, loaded: &Loaded) -> Result<Vec<(PathBuf, io::Result<Self>)>> {
        let environment = loaded.environment().map(ToString::to_string);
        let is_own = |one: &Self| {
            one.has_dated_name()
                && one.index.mesh == loaded.mesh.name
                && one.index.environment == environment
        };
        let mut found = Vec::new();
        for entry in fs::read_dir(parent).map_err(DataError::file("read", parent))? {
            let path = entry.map_err(DataError::file("read", parent))?.path();
            let opened = Self::open(&path);
            let time = match &opened {
                Ok(one) => is_own(one).then_some(one.index.time),
                Err(_) => time_in_name(&path, &loaded.mesh.name).filter(|_| path.is_dir()),
            };
            found.extend(time.map(|time| (time, path, opened)));
        }
        let readable = found.iter().filter_map(|(.., opened)| opened.as_ref().ok());
        let known = Vec::from_iter(readable.map(|one| one.index.position()));
        // A backup without an index follows those that are dated before it.
        let estimate = |time: Timestamp| {
            let earlier = known.iter().filter(|(_, other)| *other <= time);
            (earlier.map(|(order, _)| *order).fold(time, Ord::max), time)
        };
        found.sort_by_cached_key(|(time, _, opened)| {
            std::cmp::Reverse(match opened {
                Ok(one) => one.index.position(),
                Err(_) => estimate(*time),
            })
        });
        Ok(Vec::from_iter(
            found.into_iter().map(|(_, path, opened)| (path, opened)),
        ))
    }

    /// The readable backups beside this one that precede it, newest first.
    pub fn earlier(&self, loaded: &Loaded) -> Result<Vec<Self>> {
        let Some(parent) = self.path.parent() else {
            return Ok(Vec::new());
        };
        let all = Self::scan(parent, loaded)?.into_iter();
        let readable = all.filter_map(|(_, opened)| opened.ok());
        Ok(readable
            .filter(|other| other.index.position() < self.index.position())
            .collect())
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
        self.path.join(format!("{service}.age"))
    }

    pub fn store(&self) -> PathBuf {
        self.path.join("store.grid")
    }

    fn missing_file(&self) -> Option<PathBuf> {
        let archives = self.index.services.iter().map(|name| self.archive(name));
        archives.chain([self.store()]).find(|file| !file.is_file())
    }

    pub fn is_complete(&self) -> bool {
        self.index.complete && self.missing_file().is_none()
    }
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

/// The usual name of a backup, and the one for a further backup in the same second.
fn dated_names(index: &Index) -> [String; 2] {
    let name = format!("{}-{}", index.mesh, index.time.strftime("%Y-%m-%dT%H%M%SZ"));
    let exact = format!("{name}-{:09}", index.time.subsec_nanosecond());
    [name, exact]
}

fn unused_path(parent: &Path, index: &Index) -> PathBuf {
    let [usual, exact] = dated_names(index).map(|name| parent.join(name));
    match usual.exists() || usual.with_added_extension(INCOMPLETE).exists() {
        true => exact,
        false => usual,
    }
}
