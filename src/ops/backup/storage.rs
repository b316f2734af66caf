//! The files of backups, on this computer or in a bucket. In a bucket, a path is a URL.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read as _, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use walkdir::WalkDir;

use crate::data::archive::{Archive, EntryVisitor, Header};
use crate::data::{DataError, Result};
use crate::store::{Export, Identity, MeshStore, Objects, Patience, StoreError, StoreSummary};
use crate::types::atomic_file::{StagedFile, replace, sync_parent};

#[derive(Debug, Clone)]
pub(crate) enum Storage {
    Local,
    Bucket(Objects),
}

impl Storage {
    pub fn is_bucket(&self) -> bool {
        matches!(self, Self::Bucket(_))
    }

    /// Whether the objects that are deleted still take space. Known only after a write.
    pub fn has_versions(&self) -> bool {
        matches!(self, Self::Bucket(objects) if objects.has_versions())
    }

    /// Fails if a write to `path` would go to another bucket than the one that it names.
    pub fn require_named_bucket(&self, path: &Path) -> Result<()> {
        let Self::Bucket(objects) = self else {
            return Ok(());
        };
        match objects.other_bucket(path) {
            Ok(None) => Ok(()),
            Ok(Some(other)) => Err(DataError::Refused(format!(
                "cannot write to {}: the endpoint leads to the bucket {other}; \
                 name that bucket in the URL, or change $AWS_ENDPOINT_URL",
                path.display()
            ))),
            Err(error) => Err(DataError::file("read", path)(error)),
        }
    }

    /// Whether a write to `path` would replace a regular file or an object that has content.
    pub fn has_content(&self, path: &Path) -> Result<bool> {
        let Self::Bucket(objects) = self else {
            let found = path.metadata();
            return Ok(found.is_ok_and(|found| found.is_file() && found.len() > 0));
        };
        let failed = DataError::file("write", path);
        // On some servers, an object hides those below its name.
        if !objects.children(path, "").map_err(failed)?.is_empty() {
            return Err(failed(io::ErrorKind::IsADirectory.into()));
        }
        match objects.open(path) {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(failed(error)),
        }
    }

    pub(super) fn exists(&self, directory: &Path, name: &str) -> io::Result<bool> {
        let Self::Bucket(objects) = self else {
            return Ok(directory.join(name).exists());
        };
        let found = objects.children(directory, name)?;
        Ok(found.files.contains(name) || found.directories.iter().any(|one| one == name))
    }

    /// Whether `path` has backups below it, instead of being an archive. Any doubt is left to the opening of the archive.
    pub fn is_directory(&self, path: &Path) -> bool {
        let Self::Bucket(objects) = self else {
            return path.is_dir();
        };
        let is_bucket = path.iter().count() <= 2;
        let is_missing = |error: io::Error| error.kind() == io::ErrorKind::NotFound;
        is_bucket
            || (objects.open(path).is_err_and(is_missing)
                && self.is_empty_prefix(path).is_ok_and(|is_empty| !is_empty))
    }

    /// The files that are at most `depth` levels below `directory`, each with its size and the Unix time of its last write.
    pub(super) fn descendants(
        &self,
        directory: &Path,
        depth: usize,
    ) -> io::Result<Vec<(PathBuf, u64, i64)>> {
        if let Self::Bucket(objects) = self {
            let mut found = objects.descendants(directory)?;
            found.retain(|(path, ..)| path.ancestors().take(depth + 1).any(|one| one == directory));
            return Ok(found);
        }
        if !directory.is_dir() {
            return Ok(Vec::new());
        }
        let describe = |entry: std::result::Result<walkdir::DirEntry, walkdir::Error>| {
            let path = entry?.into_path();
            let found = path.metadata()?;
            Ok((path, found.len(), found.mtime()))
        };
        let walk = WalkDir::new(directory).min_depth(1).max_depth(depth);
        walk.into_iter().map(describe).collect()
    }

    /// A failure to read is [`DataError::Io`]. Any other error concerns the content.
    pub fn read_header(&self, path: &Path, identity: &Identity) -> Result<Header> {
        let Self::Bucket(objects) = self else {
            return Archive::read_header(File::open(path).map_err(DataError::Io)?, identity);
        };
        let object = objects.open(path).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => DataError::DamagedArchive(error.to_string()),
            _ => DataError::Io(error),
        })?;
        let mut reader = object.reader();
        Archive::read_header(&mut reader, identity)
            .map_err(|error| reader.failure().map_or(error, DataError::Io))
    }

    /// Whether `directory` is a prefix without objects. A bucket with versions may still list a deleted one.
    pub(super) fn is_empty_prefix(&self, directory: &Path) -> io::Result<bool> {
        match self {
            Self::Local => Ok(false),
            Self::Bucket(objects) => Ok(objects.children(directory, "")?.is_empty()),
        }
    }

    /// Those of `names` that are files in `directory`.
    pub(super) fn files_among(
        &self,
        directory: &Path,
        names: impl Iterator<Item = String>,
    ) -> io::Result<BTreeSet<String>> {
        Ok(match self {
            Self::Local => names
                .filter(|name| directory.join(name).is_file())
                .collect(),
            Self::Bucket(objects) => {
                let (listed, mut found) = (objects.children(directory, "")?, BTreeSet::new());
                for name in names {
                    if listed.files.contains(&name)
                        || (listed.is_cut && self.exists(directory, &name)?)
                    {
                        found.insert(name);
                    }
                }
                found
            }
        })
    }

    /// The directories directly below `parent`. A bucket lists only those whose names begin with `start`.
    /// Also returns whether the server has left some out.
    pub(super) fn directories(
        &self,
        parent: &Path,
        start: &str,
    ) -> io::Result<(Vec<PathBuf>, bool)> {
        match self {
            Self::Local => {
                let entries = fs::read_dir(parent)?.map(|entry| Ok(entry?.path()));
                let mut paths = entries.collect::<io::Result<Vec<_>>>()?;
                paths.retain(|path| path.is_dir());
                Ok((paths, false))
            }
            Self::Bucket(objects) => {
                let listed = objects.children(parent, start)?;
                let paths = listed.directories.iter().map(|name| parent.join(name));
                Ok((paths.collect(), listed.is_cut))
            }
        }
    }

    /// A bucket loses the file `last` only after all others.
    pub(super) fn remove_directory(&self, path: &Path, last: &str) -> io::Result<()> {
        match self {
            Self::Local => fs::remove_dir_all(path),
            Self::Bucket(objects) => objects.remove_directory(path, last),
        }
    }

    /// Reads the first `max_bytes` of a file.
    pub(super) fn read(&self, path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        match self {
            Self::Local => File::open(path)?.take(max_bytes).read_to_end(&mut bytes)?,
            Self::Bucket(objects) => {
                let object = objects.open(path)?;
                object.reader().take(max_bytes).read_to_end(&mut bytes)?
            }
        };
        Ok(bytes)
    }

    /// Replaces a small file atomically.
    pub(super) fn replace(&self, path: &Path, bytes: Vec<u8>) -> io::Result<()> {
        match self {
            Self::Local => replace(path, &path.with_extension("new"), &bytes, 0o600),
            Self::Bucket(objects) => objects.put(path, bytes),
        }
    }

    /// Replaces the file at `path` only once `write` has succeeded.
    pub(super) fn write(
        &self,
        path: &Path,
        patience: Patience<'_>,
        write: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<()> {
        match self {
            Self::Local => write_file(path, write),
            Self::Bucket(objects) => upload(objects, path, patience, write),
        }
    }

    /// Opens and verifies the archive in a regular file or an object.
    pub fn open_archive(&self, path: &Path, identity: Identity) -> Result<Archive> {
        match self {
            Self::Local => Archive::verify(File::open(path).map_err(DataError::Io)?, identity),
            Self::Bucket(objects) => {
                Archive::verify_object(objects.open(path).map_err(DataError::Io)?, identity)
            }
        }
    }

    /// Verifies an archive in one pass, and shows each entry to `visit` on the way.
    pub(super) fn read_archive(
        &self,
        path: &Path,
        identity: &Identity,
        visit: EntryVisitor<'_>,
    ) -> Result<()> {
        match self {
            Self::Local => {
                Archive::visit(File::open(path).map_err(DataError::Io)?, identity, visit)
            }
            Self::Bucket(objects) => {
                let object = objects.open(path).map_err(DataError::Io)?;
                let mut reader = object.reader();
                Archive::visit(&mut reader, identity, visit)
                    .map_err(|error| reader.failure().map_or(error, DataError::Io))
            }
        }
    }

    pub(super) fn export(
        &self,
        store: &mut MeshStore,
        path: &Path,
        patience: Patience<'_>,
    ) -> Result<()> {
        match self {
            Self::Local => Ok(store.export(path).map(drop)?),
            Self::Bucket(objects) => upload(objects, path, patience, |output| {
                Ok(store.export_to(path, output)?)
            }),
        }
    }

    pub fn open_export(
        &self,
        path: &Path,
        identity: &Identity,
        now: Timestamp,
    ) -> std::result::Result<(Export, StoreSummary), StoreError> {
        match self {
            Self::Local => Export::open(path, identity, now),
            Self::Bucket(objects) => Export::open_object(objects, path, identity, now),
        }
    }
}

/// A pipe or device is written directly.
fn write_file(path: &Path, write: impl FnOnce(&mut dyn Write) -> Result<()>) -> Result<()> {
    let failed = DataError::file("write", path);
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    if target.metadata().is_ok_and(|found| !found.is_file()) {
        return write(&mut File::options().write(true).open(&target).map_err(failed)?);
    }
    let temporary = target.with_file_name(format!(".grid-backup-{:016x}", rand::random::<u64>()));
    let (staged, mut file) = StagedFile::create(&temporary, 0o600).map_err(failed)?;
    write(&mut file)?;
    file.sync_all().map_err(failed)?;
    staged.rename(&target).map_err(failed)?;
    sync_parent(&target).map_err(failed)
}

/// A failure of the bucket replaces the error that it has caused in `write`.
fn upload(
    objects: &Objects,
    path: &Path,
    patience: Patience<'_>,
    write: impl FnOnce(&mut dyn Write) -> Result<()>,
) -> Result<()> {
    let failed = DataError::file("write", path);
    let mut upload = objects.start_upload(path, patience).map_err(failed)?;
    let written = write(&mut upload);
    match (upload.failure().map(failed), written) {
        (None, written) => written.and_then(|()| upload.finish().map_err(failed)),
        // The service may still be stopped.
        (Some(cause), Err(DataError::Unsettled { settling, .. })) => Err(DataError::Unsettled {
            source: Box::new(cause),
            settling,
        }),
        (Some(cause), _) => Err(cause),
    }
}
