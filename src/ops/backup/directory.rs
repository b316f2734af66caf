//! The dated directories of `grid backup --all`: `index.json`, `store.grid`, and `SERVICE.age` for each service.
//!
//! A directory is marked incomplete, in its index and its name, until every part is on disk.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufReader, Read as _};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::data::{DataError, Result};
use crate::mesh::Loaded;
use crate::types::atomic_file::{replace, sync_parent};
use crate::types::{MeshName, ServiceName};

const FORMAT: u32 = 1;
const INDEX: &str = "index.json";
const INCOMPLETE: &str = "incomplete";
const MAX_INDEX_BYTES: u64 = 16 << 20;

/// Stored, so it may only gain optional fields.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Index {
    format: u32,
    mesh: MeshName,
    environment: Option<String>,
    pub time: Timestamp,
    pub services: BTreeSet<ServiceName>,
    complete: bool,
}

#[derive(Debug)]
pub(crate) struct BackupDirectory {
    pub path: PathBuf,
    pub index: Index,
}

impl BackupDirectory {
    pub(super) fn create(parent: &Path, loaded: &Loaded) -> Result<Self> {
        let index = Index {
            format: FORMAT,
            mesh: loaded.mesh.name.clone(),
            environment: loaded.environment().map(ToString::to_string),
            time: Timestamp::now(),
            services: BTreeSet::new(),
            complete: false,
        };
        let path = unused_path(parent, &index).with_added_extension(INCOMPLETE);
        fs::create_dir_all(parent).map_err(DataError::file("create", parent))?;
        fs::create_dir(&path).map_err(DataError::file("create", &path))?;
        let directory = Self { path, index };
        directory.write_index().map(|()| directory)
    }

    pub(super) fn finish(
        &mut self,
        services: BTreeSet<ServiceName>,
        is_complete: bool,
    ) -> Result<()> {
        self.index.services = services;
        self.index.complete = is_complete;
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

    /// The backup at `path`, or else the newest complete one of this mesh below it.
    pub fn find(path: &Path, loaded: &Loaded) -> Result<Self> {
        if path.join(INDEX).exists() {
            return Self::open(path).map_err(DataError::file("read", &path.join(INDEX)));
        }
        let newest = Self::list(path, loaded)?
            .into_iter()
            .find(Self::is_complete);
        newest.ok_or_else(|| {
            DataError::Missing(format!(
                "{} has no complete backup of {}",
                path.display(),
                loaded.mesh.name
            ))
        })
    }

    /// The backups of this mesh and environment below `parent`, newest first.
    fn list(parent: &Path, loaded: &Loaded) -> Result<Vec<Self>> {
        let environment = loaded.environment().map(ToString::to_string);
        let mut found = Vec::new();
        for entry in fs::read_dir(parent).map_err(DataError::file("read", parent))? {
            let path = entry.map_err(DataError::file("read", parent))?.path();
            found.extend(Self::open(&path).ok().filter(Self::has_dated_name));
        }
        found.retain(|one| {
            one.index.mesh == loaded.mesh.name && one.index.environment == environment
        });
        found.sort_by_key(|one| std::cmp::Reverse(one.index.time));
        Ok(found)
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

    pub fn is_complete(&self) -> bool {
        let has_archive = |service| self.archive(service).is_file();
        self.index.complete && self.store().is_file() && self.index.services.iter().all(has_archive)
    }

    /// The backups beside this one that are older than the `keep` newest complete ones. None, unless this is complete.
    fn expired(&self, loaded: &Loaded, keep: usize) -> Result<Vec<Self>> {
        let Some(parent) = self.path.parent().filter(|_| self.is_complete()) else {
            return Ok(Vec::new());
        };
        let mut all = Self::list(parent, loaded)?;
        // A date in the future must not displace this backup.
        all.retain(|other| other.index.time <= self.index.time);
        let mut complete = all.iter().filter(|one| one.is_complete());
        let oldest_kept = complete
            .nth(keep.saturating_sub(1))
            .map(|one| one.index.time);
        all.retain(|other| oldest_kept.is_some_and(|kept| other.index.time < kept));
        Ok(all)
    }

    /// Deletes the [expired](Self::expired) backups, and adds their paths to `removed`.
    pub fn prune(&self, loaded: &Loaded, keep: usize, removed: &mut Vec<PathBuf>) -> Result<()> {
        for Self { path, .. } in self.expired(loaded, keep)? {
            fs::remove_dir_all(&path).map_err(DataError::file("remove", &path))?;
            removed.push(path);
        }
        Ok(())
    }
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
