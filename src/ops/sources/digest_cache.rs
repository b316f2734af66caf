//! Keeps the digests of large sources between commands, in one small file for each source.
//!
//! No failure is reported: without its entry, a source is hashed again.

use std::fs::{self, DirBuilder, File, Metadata};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use camino::Utf8Path;
use jiff::{SignedDuration, Timestamp};

use crate::mesh::Loaded;
use crate::mesh::image::ImageSource;
use crate::types::Digest;
use crate::types::file::read_up_to;
use crate::types::sync::MutexExt as _;

/// A file that changed more recently could change again and keep its times, which FAT has in steps of two seconds.
const MIN_FILE_AGE: SignedDuration = SignedDuration::from_millis(2100);
/// The entries of deleted sources must not pile up.
const MAX_ENTRY_AGE: Duration = Duration::from_secs(90 * 24 * 3600);
const MAX_ENTRY_BYTES: usize = 256;

pub(crate) struct DigestCache {
    directory: PathBuf,
    /// Set by the first large source, so that a mesh without one creates no directory.
    is_usable: OnceLock<bool>,
    is_bypassed: AtomicBool,
    /// The entries that have supplied a digest.
    hits: Mutex<Vec<PathBuf>>,
}

impl DigestCache {
    /// The operator's cache. `None` if it would be inside `store`, or inside a source of the declaration in `directory`.
    pub fn locate(directory: &Utf8Path, loaded: &Loaded, store: &Path) -> Option<Self> {
        let variable = |name: &str| {
            Some(PathBuf::from(std::env::var_os(name)?)).filter(|path| path.is_absolute())
        };
        let base = variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")?.join(".cache")))?;
        let cache = resolve(&base.join("grid/digests"))?;
        let mut excluded = vec![store.to_owned()];
        for source in &loaded.directories {
            excluded.push(directory.join(source).into());
        }
        for service in loaded.mesh.services.values() {
            if let Some(ImageSource::Build(context)) = &service.image_source {
                excluded.push(context.directory.clone().into());
            }
        }
        let mut excluded = excluded.iter().filter_map(|path| resolve(path));
        let is_outside = !excluded.any(|path| cache.starts_with(path));
        is_outside.then(|| Self {
            directory: cache,
            is_usable: OnceLock::new(),
            is_bypassed: AtomicBool::new(false),
            hits: Mutex::default(),
        })
    }

    /// From now on every source is hashed, and its entry replaced.
    pub fn bypass(&self) {
        self.is_bypassed.store(true, Ordering::Relaxed);
    }

    /// Deletes the entries on which this command has relied.
    pub fn evict_hits(&self) {
        for entry in self.hits.locked().drain(..) {
            let _ = fs::remove_file(entry);
        }
    }

    /// The digest and size of `file`, which was opened at `path`: from its entry, or else from `hash`.
    pub(super) fn get_or_hash(
        &self,
        path: &Utf8Path,
        file: &File,
        hash: impl FnOnce() -> io::Result<(Digest, u64)>,
    ) -> io::Result<(Digest, u64)> {
        let Some(entry) = self.entry_path(path) else {
            return hash();
        };
        let (started, before) = (Timestamp::now(), file.metadata()?);
        if !self.is_bypassed.load(Ordering::Relaxed)
            && let Some(digest) = read_entry(&entry, &before)
        {
            self.hits.locked().push(entry);
            return Ok((digest, before.len()));
        }
        let _ = fs::remove_file(&entry);
        let (digest, size) = hash()?;
        // A write during the hashing changes the attributes, so that this entry never matches.
        if size == before.len() && is_old_enough(&before, started) {
            let _ = self.write_entry(&entry, &entry_text(digest, &before));
        }
        Ok((digest, size))
    }

    fn entry_path(&self, source: &Utf8Path) -> Option<PathBuf> {
        let name = Digest::of(source.canonicalize().ok()?.as_os_str().as_encoded_bytes());
        let is_usable = *self.is_usable.get_or_init(|| self.prepare().is_ok());
        is_usable.then(|| self.directory.join(name.to_string()))
    }

    /// Creates the directory and deletes its expired entries. Fails unless it is private.
    fn prepare(&self) -> io::Result<()> {
        let mut builder = DirBuilder::new();
        builder
            .recursive(true)
            .mode(0o700)
            .create(&self.directory)?;
        let directory = fs::metadata(&self.directory)?;
        if directory.uid() != rustix::process::geteuid().as_raw() || directory.mode() & 0o077 != 0 {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        for entry in fs::read_dir(&self.directory)?.flatten() {
            let is_entry = entry
                .file_name()
                .to_string_lossy()
                .parse::<Digest>()
                .is_ok();
            let age = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
            if is_entry && age() > Some(MAX_ENTRY_AGE) {
                let _ = fs::remove_file(entry.path());
            }
        }
        Ok(())
    }

    fn write_entry(&self, entry: &Path, text: &str) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(&self.directory)?;
        file.write_all(text.as_bytes())?;
        file.persist(entry)?;
        Ok(())
    }
}

/// The canonical form of a path whose last components may not exist yet.
fn resolve(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    path.ancestors().find_map(|ancestor| {
        let rest = path.strip_prefix(ancestor).ok()?;
        Some(ancestor.canonicalize().ok()?.join(rest))
    })
}

/// The digest, and a checksum of it and the source's attributes. A damaged entry thus fails like an outdated one.
fn entry_text(digest: Digest, source: &Metadata) -> String {
    let (device, inode, size) = (source.dev(), source.ino(), source.len());
    let [modified, changed] = times(source);
    let checked = format!("{digest} {device} {inode} {size} {modified} {changed}");
    format!("{digest} {}\n", Digest::of(checked.as_bytes()))
}

fn read_entry(entry: &Path, source: &Metadata) -> Option<Digest> {
    let file = entry.is_file().then(|| File::open(entry))?.ok()?;
    let text = String::from_utf8(read_up_to(file, MAX_ENTRY_BYTES).ok()?).ok()?;
    let digest = text.split_once(' ')?.0.parse().ok()?;
    (text == entry_text(digest, source)).then_some(digest)
}

/// The modification time and the change time, in nanoseconds.
fn times(file: &Metadata) -> [i128; 2] {
    [
        (file.mtime(), file.mtime_nsec()),
        (file.ctime(), file.ctime_nsec()),
    ]
    .map(|(seconds, nanoseconds)| i128::from(seconds) * 1_000_000_000 + i128::from(nanoseconds))
}

fn is_old_enough(file: &Metadata, now: Timestamp) -> bool {
    let latest = now.as_nanosecond() - MIN_FILE_AGE.as_nanos();
    times(file).iter().all(|time| *time < latest)
}
