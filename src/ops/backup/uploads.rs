//! The archives that machines upload on a schedule: `MESH/ENVIRONMENT/SERVICE/MACHINE/TIME-RANDOM.age`.
//!
//! There is no index, since an object exists only once its archive is complete.

use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

use super::storage::Storage;
use crate::data::{DataError, Result};
use crate::mesh::{Loaded, backup};
use crate::types::{NodeName, ServiceName};

#[derive(Debug, Clone)]
pub(crate) struct Upload {
    pub path: PathBuf,
    pub service: ServiceName,
    pub node: NodeName,
    /// The start of the dumps. The bucket's time limits it, since a machine's clock may be ahead.
    pub time: Timestamp,
    pub bytes: u64,
}

impl Upload {
    /// Reads what the path tells.
    pub fn at(path: &Path) -> Option<Self> {
        let mut names = path.iter().rev().filter_map(|name| name.to_str());
        let (time, _) = names.next()?.strip_suffix(".age")?.split_once("Z-")?;
        let time = DateTime::strptime("%Y-%m-%dT%H%M%S", time).ok()?;
        Some(Self {
            path: path.to_owned(),
            node: names.next()?.parse().ok()?,
            service: names.next()?.parse().ok()?,
            time: Offset::UTC.to_timestamp(time).ok()?,
            bytes: 0,
        })
    }

    /// Whether the path is that of this mesh and environment.
    pub fn is_own(&self, loaded: &Loaded) -> bool {
        let directory = self.path.ancestors().nth(3);
        directory.is_some_and(|path| path.ends_with(own_directory(loaded)))
    }

    /// The path that `backup.to` names.
    pub fn place(&self) -> Option<&Path> {
        self.path.ancestors().nth(5)
    }
}

fn own_directory(loaded: &Loaded) -> String {
    backup::directory(&loaded.mesh.name, loaded.environment())
}

/// The uploads of this mesh and environment below `place`, newest first.
pub(crate) fn list_own(storage: &Storage, place: &Path, loaded: &Loaded) -> Result<Vec<Upload>> {
    match list(storage, &place.join(own_directory(loaded)), 3) {
        // A key for manual backups may lack the right to list this path.
        Err(_) if loaded.declared().backup.is_none() && storage.is_bucket() => Ok(Vec::new()),
        listed => Ok(listed?
            .into_iter()
            .filter(|one| one.is_own(loaded))
            .collect()),
    }
}

/// The uploads below `directory`, if that is the mesh's directory or one inside it. Those of another environment count
/// only if `directory` names it. It may be any other directory, so that a failure to list it is none.
pub(crate) fn list_inside(storage: &Storage, directory: &Path, loaded: &Loaded) -> Vec<Upload> {
    let mut uploads = list(storage, directory, 4).unwrap_or_default();
    uploads.retain(|one| one.is_own(loaded) || one.path.ancestors().nth(4) != Some(directory));
    uploads
}

/// The uploads that are at most `depth` levels below `directory`, newest first.
fn list(storage: &Storage, directory: &Path, depth: usize) -> Result<Vec<Upload>> {
    let files = storage.descendants(directory, depth);
    let mut files = files.map_err(DataError::file("read", directory))?;
    // Two uploads of one second keep the order of their arrival.
    files.sort_by_key(|(.., modified)| std::cmp::Reverse(*modified));
    let upload = |(path, bytes, modified): (PathBuf, u64, i64)| {
        let upload = Upload::at(&path)?;
        let time = upload.time.min(Timestamp::from_second(modified).ok()?);
        Some(Upload {
            time,
            bytes,
            ..upload
        })
    };
    let mut uploads: Vec<_> = files.into_iter().filter_map(upload).collect();
    uploads.sort_by_key(|upload| std::cmp::Reverse(upload.time));
    Ok(uploads)
}
