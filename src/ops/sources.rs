//! Reads templates, files and secrets on the controller.
//!
//! Each source is read once per push, so all machines are composed from the same bytes. If a large file changes after
//! it is hashed, sending it fails with an error that names it. Secret values never appear in errors, and commands do
//! not inherit `$GRID_IDENTITY`.

mod age_header;
mod digest_cache;
mod preload;
pub(crate) mod privacy;
mod progress;
mod secret;

use std::collections::{BTreeMap, HashMap};
use std::fs::{File, Metadata};
use std::io::Read;
use std::os::unix::fs::MetadataExt as _;
use std::sync::{Arc, Mutex, PoisonError};

pub(crate) use age_header::EncryptionProblem;
use camino::{Utf8Path, Utf8PathBuf};
use zeroize::Zeroizing;

pub(crate) use self::digest_cache::DigestCache;
pub(crate) use self::preload::MAX_HELD_BYTES;
pub(crate) use self::progress::HashMeter;
pub(crate) use self::secret::without_line_end;
use crate::compose::render::MAX_STORED_BYTES;
use crate::compose::sources::{SourceError, SourceFile, Sources, escapes_directory};
use crate::mesh::{Loaded, SecretSource, lfs};
use crate::state::chunk_list;
use crate::store::{Identity, IdentityError, State};
use crate::template::header::ANSIBLE_DEFAULTS;
use crate::types::file::LARGE_FILE_BYTES;
use crate::types::{Digest, Secret, SecretName};

const MAX_TEMPLATE_BYTES: u64 = 4 * 1024 * 1024;

/// Loads the identity. Called only when an age file needs it.
pub type FindIdentity = Box<dyn Fn() -> Result<Identity, IdentityError> + Send + Sync>;

/// Looks up a secret in the store. The error is the reason why the store cannot be read.
pub(crate) type FindStoredSecret =
    Box<dyn Fn(&SecretName) -> Result<Option<Secret>, String> + Send + Sync>;

/// Receives a secret's name and each unsanitized line of its command's standard error.
pub type StderrHandler = Arc<dyn Fn(&SecretName, &str) + Send + Sync>;

/// Sources resolved relative to a declaration's directory.
pub struct FsSources {
    directory: Utf8PathBuf,
    secrets: BTreeMap<SecretName, SecretSource>,
    identity: FindIdentity,
    /// Supplies a specific hint when the identity fails to load.
    pub(crate) identity_hint: fn(&IdentityError) -> Option<String>,
    pub(crate) stored_secret: FindStoredSecret,
    /// The public keys of the store's recipients.
    sealed_for: Vec<String>,
    on_stderr: StderrHandler,
    trims_blocks: bool,
    cache: Mutex<Cache>,
    pub(crate) digests: Option<DigestCache>,
    pub(crate) meter: HashMeter,
}

#[derive(Default)]
struct Cache {
    restrictions: privacy::Restrictions,
    templates: BTreeMap<Utf8PathBuf, Result<String, SourceError>>,
    files: HashMap<String, Result<HashedFile, SourceError>>,
    chunk_lists: BTreeMap<Utf8PathBuf, Option<Arc<Zeroizing<Vec<u8>>>>>,
    secrets: BTreeMap<SecretName, Result<Secret, SourceError>>,
}

struct HashedFile {
    source: SourceFile,
    mode: u32,
    is_lfs_pointer: bool,
}

impl std::fmt::Debug for FsSources {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "FsSources({})", self.directory)
    }
}

impl FsSources {
    /// The sources of the declaration that was loaded from `directory`.
    pub fn for_declaration(
        directory: Utf8PathBuf,
        loaded: &Loaded,
        identity: FindIdentity,
    ) -> Self {
        Self {
            trims_blocks: loaded.mesh.trims_blocks,
            ..Self::new(directory, loaded.mesh.secrets.clone(), identity)
        }
    }

    fn new(
        directory: Utf8PathBuf,
        secrets: BTreeMap<SecretName, SecretSource>,
        identity: FindIdentity,
    ) -> Self {
        Self {
            directory,
            secrets,
            identity,
            identity_hint: |_| None,
            stored_secret: Box::new(|_| Err("`with_stored_secrets` was not called".to_owned())),
            sealed_for: Vec::new(),
            on_stderr: Arc::new(|_, _| ()),
            trims_blocks: false,
            cache: Mutex::new(Cache::default()),
            digests: None,
            meter: HashMeter::new(|_| ()),
        }
    }

    /// Sets the handler for the standard error of secret commands.
    pub fn heard_by(mut self, on_stderr: StderrHandler) -> Self {
        self.on_stderr = on_stderr;
        self
    }

    /// Sets the public keys of the store's recipients, so that suggested `age` commands include all of them.
    pub fn sealed_for(mut self, keys: Vec<String>) -> Self {
        self.sealed_for = keys;
        self
    }

    /// Supplies the values of the secrets that are declared with `stored`.
    pub fn with_stored_secrets(mut self, state: &State) -> Self {
        let values = state.provisions.stored_secrets.clone();
        self.stored_secret = Box::new(move |name| Ok(values.get(name).cloned()));
        self
    }

    /// Hashes even the sources whose digest an earlier command has cached.
    pub(crate) fn bypass_digest_cache(&self) {
        self.digests.iter().for_each(DigestCache::bypass);
    }

    /// Makes the next command hash the sources that this one has not.
    pub(crate) fn evict_cached_digests(&self) {
        self.digests.iter().for_each(DigestCache::evict_hits);
    }

    /// The digest of a source, if it is a Git LFS pointer. Reads only a file that is small enough to be one.
    pub(crate) fn lfs_pointer(&self, path: &Utf8Path) -> Option<Digest> {
        let digest = |file: &Result<HashedFile, SourceError>| {
            let file = file.as_ref().ok()?;
            file.is_lfs_pointer.then_some(file.source.digest)
        };
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(file) = cache.files.get(path.as_str()) {
            return digest(file);
        }
        if self.place(path).metadata().ok()?.len() >= lfs::SIZE_LIMIT {
            return None;
        }
        let entry = cache.files.entry(path.to_string());
        digest(entry.or_insert_with(|| self.read_file(path)))
    }

    /// Like [`Self::lfs_pointer`], for a template.
    pub(crate) fn lfs_template(&self, path: &Utf8Path) -> Option<Digest> {
        let text = self.template(path).ok()?;
        let bytes = text
            .strip_suffix(ANSIBLE_DEFAULTS)
            .unwrap_or(&text)
            .as_bytes();
        lfs::is_pointer(bytes).then(|| Digest::of(bytes))
    }

    fn open(&self, path: &Utf8Path) -> Result<(File, Metadata), SourceError> {
        let error = |why: String| SourceError {
            what: path.to_string(),
            why,
            remedy: None,
        };
        let full = self.directory.join(path);
        // Check first, because opening a FIFO would block.
        let metadata = std::fs::metadata(&full).map_err(|e| error(e.to_string()))?;
        if !metadata.is_file() {
            return Err(error("not a regular file".to_owned()));
        }
        let file = File::open(&full).map_err(|e| error(e.to_string()))?;
        Ok((file, metadata))
    }

    fn read_at_most(&self, path: &Utf8Path, max: u64) -> Result<Zeroizing<Vec<u8>>, SourceError> {
        let (file, metadata) = self.open(path)?;
        Self::read_opened(path, (file, metadata.len()), max)
    }

    fn read_opened(
        path: &Utf8Path,
        (file, size): (impl Read, u64),
        max: u64,
    ) -> Result<Zeroizing<Vec<u8>>, SourceError> {
        let error = |why: String| SourceError {
            what: path.to_string(),
            why,
            remedy: None,
        };
        let too_large = || error(format!("file exceeds the limit of {max} bytes"));
        if size > max {
            return Err(too_large());
        }
        let mut bytes = Zeroizing::new(Vec::with_capacity(
            usize::try_from(size).unwrap_or(0).saturating_add(2),
        ));
        file.take(max.saturating_add(1))
            .read_to_end(&mut bytes)
            .map_err(|e| error(e.to_string()))?;
        if u64::try_from(bytes.len()).is_ok_and(|len| len > max) {
            return Err(too_large());
        }
        Ok(bytes)
    }

    fn read_template(&self, path: &Utf8Path) -> Result<String, SourceError> {
        let mut bytes = self.read_at_most(path, MAX_TEMPLATE_BYTES)?;
        if self.trims_blocks {
            bytes.extend(ANSIBLE_DEFAULTS.as_bytes());
        }
        String::from_utf8(bytes.to_vec()).map_err(|_| SourceError {
            what: path.to_string(),
            why: "template is not valid UTF-8".to_owned(),
            remedy: None,
        })
    }

    fn read_file(&self, path: &Utf8Path) -> Result<HashedFile, SourceError> {
        let (file, metadata) = self.open(path)?;
        let source = self.hash(path, &file, metadata.len())?;
        Ok(HashedFile {
            is_lfs_pointer: source
                .bytes
                .as_ref()
                .is_some_and(|bytes| lfs::is_pointer(bytes)),
            source,
            mode: metadata.mode(),
        })
    }

    fn hash(&self, path: &Utf8Path, file: &File, size: u64) -> Result<SourceFile, SourceError> {
        let mut reader = self.meter.reader(path, file, size);
        if size <= MAX_STORED_BYTES {
            let bytes = Self::read_opened(path, (reader, size), MAX_STORED_BYTES)?;
            return Ok(SourceFile {
                digest: Digest::of(&bytes),
                size: u64::try_from(bytes.len()).unwrap_or(u64::MAX),
                bytes: Some(Arc::new(bytes)),
            });
        }
        let mut hash = || Digest::of_reader(&mut reader);
        let hashed = match self.digests.as_ref().filter(|_| size >= LARGE_FILE_BYTES) {
            Some(digests) => digests.get_or_hash(&self.place(path), file, hash),
            None => hash(),
        };
        let (digest, size) = hashed.map_err(|e| SourceError {
            what: path.to_string(),
            why: e.to_string(),
            remedy: None,
        })?;
        Ok(SourceFile {
            digest,
            size,
            bytes: None,
        })
    }
}

fn cached<K: Ord + Clone, V: Clone>(
    cache: &mut BTreeMap<K, V>,
    key: &K,
    make: impl FnOnce() -> V,
) -> V {
    if let Some(value) = cache.get(key) {
        return value.clone();
    }
    let value = make();
    cache.insert(key.clone(), value.clone());
    value
}

impl Sources for FsSources {
    fn is_private(&self, path: &Utf8Path) -> bool {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        match cache.files.get(path.as_str()) {
            Some(&Ok(HashedFile { mode, .. })) => {
                cache.restrictions.covers(&self.directory, path, mode)
            }
            _ => cache.restrictions.on(&self.directory, path).is_some(),
        }
    }

    fn template(&self, path: &Utf8Path) -> Result<String, SourceError> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cached(&mut cache.templates, &path.to_owned(), || {
            self.read_template(path)
        })
    }

    fn included(&self, path: &Utf8Path) -> Result<String, SourceError> {
        if escapes_directory(path) {
            return Err(SourceError {
                what: path.to_string(),
                why: "templates can only include files below the declaration's directory"
                    .to_owned(),
                remedy: None,
            });
        }
        if self.lfs_template(path).is_some() {
            let command = lfs::fetch_command(&self.directory, path);
            return Err(SourceError {
                what: path.to_string(),
                // The template engine passes on only the text of this error.
                why: format!("the file is a Git LFS pointer; run `{command}`"),
                remedy: None,
            });
        }
        self.template(path)
    }

    fn file(&self, path: &Utf8Path) -> Result<SourceFile, SourceError> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let entry = cache.files.entry(path.as_str().to_owned());
        let file = entry.or_insert_with(|| self.read_file(path)).as_ref();
        file.map(|file| file.source.clone()).map_err(Clone::clone)
    }

    fn place(&self, path: &Utf8Path) -> Utf8PathBuf {
        self.directory.join(path)
    }

    fn chunk_list(&self, place: &Utf8Path, average: usize) -> Option<Arc<Zeroizing<Vec<u8>>>> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cached(&mut cache.chunk_lists, &place.to_owned(), || {
            let file = place.is_file().then(|| File::open(place))?.ok()?;
            let path = place.strip_prefix(&self.directory).unwrap_or(place);
            let reader = self.meter.reader(path, &file, file.metadata().ok()?.len());
            let chunks = chunk_list::split(reader, average).ok()?;
            Some(Arc::new(chunks.into_flattened().into()))
        })
    }

    fn secret(&self, name: &SecretName) -> Result<Secret, SourceError> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cached(&mut cache.secrets, name, || {
            self.read_secret(name, self.secrets.get(name))
        })
    }

    fn secret_from(&self, name: &SecretName, source: &SecretSource) -> Result<Secret, SourceError> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cached(&mut cache.secrets, name, || {
            self.read_secret(name, Some(source))
        })
    }

    fn fetched_secret(&self, name: &SecretName) -> Option<Secret> {
        let cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cache.secrets.get(name)?.clone().ok()
    }

    fn recipients(&self) -> Vec<String> {
        self.sealed_for.clone()
    }

    fn told_secrets(&self) -> Vec<Secret> {
        let cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cache.secrets.values().flatten().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sources in a directory, without an identity.
    pub(crate) fn sources(
        directory: &std::path::Path,
        secrets: &[(&str, SecretSource)],
    ) -> FsSources {
        let directory = Utf8PathBuf::from_path_buf(directory.to_owned()).unwrap();
        let secrets = secrets
            .iter()
            .map(|(name, source)| (SecretName::new(name).unwrap(), source.clone()))
            .collect();
        FsSources::new(directory, secrets, Box::new(|| Err(IdentityError::NoHome)))
    }

    #[test]
    fn source_is_cached_after_first_read() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("a"), "one").unwrap();
        let sources = sources(dir.path(), &[]);
        let first = sources.file("a".into()).unwrap();
        std::fs::write(dir.path().join("a"), "two").unwrap();
        let again = sources.file("a".into()).unwrap();
        assert_eq!(first.digest, again.digest);
        assert_eq!(again.bytes.unwrap().as_slice(), b"one");
        assert_eq!(sources.template("a".into()).unwrap(), "two");
    }

    #[test]
    fn large_file_is_hashed_without_being_kept_in_memory() {
        let dir = tempfile::tempdir().unwrap();
        let bytes = vec![7; 64 * 1024 + 1];
        std::fs::write(dir.path().join("large"), &bytes).unwrap();
        let file = sources(dir.path(), &[]).file("large".into()).unwrap();
        assert_eq!((file.digest, file.size), (Digest::of(&bytes), 65_537));
        assert!(file.bytes.is_none());
    }

    #[test]
    fn include_path_must_be_below_declaration_directory() {
        let dir = tempfile::tempdir().unwrap();
        let mesh = dir.path().join("mesh");
        std::fs::create_dir_all(mesh.join("parts")).unwrap();
        std::fs::write(dir.path().join("secret"), "hunter2").unwrap();
        std::fs::write(mesh.join("parts/a"), "a").unwrap();
        std::os::unix::fs::symlink("../secret", mesh.join("link")).unwrap();
        std::os::unix::fs::symlink("parts", mesh.join("inside")).unwrap();
        let sources = sources(&mesh, &[]);
        assert_eq!(sources.included("parts/a".into()).unwrap(), "a");
        assert_eq!(sources.included("inside/a".into()).unwrap(), "a");
        assert_eq!(
            sources.included("link".into()),
            sources.template("link".into())
        );
        let absolute = dir.path().join("secret").to_str().unwrap().to_owned();
        for invalid in ["../secret", "parts/../../secret", &absolute] {
            let error = sources.included(invalid.into()).unwrap_err();
            assert!(error.why.contains("below the declaration"), "{error}");
        }
    }

    #[test]
    fn missing_non_regular_and_non_utf8_sources_are_reported() {
        let dir = tempfile::tempdir().unwrap();
        let sources = sources(dir.path(), &[]);
        assert!(
            sources
                .file("absent".into())
                .unwrap_err()
                .to_string()
                .starts_with("absent: ")
        );
        std::fs::create_dir(dir.path().join("folder")).unwrap();
        insta::assert_snapshot!(sources.file("folder".into()).unwrap_err(), @"folder: not a regular file");
        std::fs::write(dir.path().join("bytes"), [0xff]).unwrap();
        insta::assert_snapshot!(sources.template("bytes".into()).unwrap_err(), @"bytes: template is not valid UTF-8");
    }
}
