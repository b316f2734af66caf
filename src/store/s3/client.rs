//! Reads the root of one store, and caches the objects that a command needs more than once.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::bucket::{Bucket, Object};
use super::error::{Failure, S3Error};
use super::layer::{Layer, PACKS, PackId};
use super::root::{ROOT, Root, RootVersion};
use super::settings::{Settings, Variables};
use crate::store::{BackendError, StoreError};
use crate::types::S3Url;
use crate::types::sync::MutexExt as _;

pub(in crate::store) struct Client {
    pub(super) bucket: Arc<Bucket>,
    /// How long readers reuse a root.
    max_staleness: Duration,
    cache: Mutex<Cache>,
}

#[derive(Default)]
pub(super) struct Cache {
    root: Option<(Instant, RootVersion)>,
    pub layers: BTreeMap<PackId, Arc<Layer>>,
    /// The packs of journal entries that were read last.
    pub journal: BTreeMap<PackId, Bytes>,
}

// The caches hold only immutable objects, and the connection pools discard a connection in an unknown state.
impl std::panic::RefUnwindSafe for Client {}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Client({})", self.path().display())
    }
}

impl Client {
    /// Reads the settings. The first request connects.
    pub(in crate::store) fn new(
        url: &S3Url,
        variables: Variables<'_>,
        max_staleness: Duration,
    ) -> Result<Arc<Self>, StoreError> {
        let path = PathBuf::from(url.to_string());
        let settings = Settings::read(&url.bucket, variables)
            .map_err(|why| BackendError::Other(why).at(&path))?;
        Ok(Arc::new(Self {
            bucket: Bucket::new(path, url.prefix.clone(), settings),
            max_staleness,
            cache: Mutex::default(),
        }))
    }

    pub(super) fn path(&self) -> &Path {
        &self.bucket.path
    }

    pub(super) fn error(&self, failure: Failure) -> StoreError {
        failure.at(self.path())
    }

    pub(super) fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.locked()
    }

    /// The root that this process read or wrote a moment ago, or else the current one.
    pub(super) fn recent_root(&self) -> Result<RootVersion, StoreError> {
        let cached = self.cache().root.clone();
        match cached {
            Some((seen, version)) if seen.elapsed() < self.max_staleness => Ok(version),
            _ => self.read_root(),
        }
    }

    pub(super) fn read_root(&self) -> Result<RootVersion, StoreError> {
        let object = self.bucket.get(ROOT).map_err(|e| self.error(e))?;
        self.interpret(object)
    }

    /// Interprets the result of reading the root.
    pub(super) fn interpret(&self, object: Option<Object>) -> Result<RootVersion, StoreError> {
        let version = match object {
            Some(object) => self.parse(object)?,
            None => self.without_root()?,
        };
        self.remember(&version);
        Ok(version)
    }

    pub(super) fn remember(&self, version: &RootVersion) {
        self.cache().root = Some((Instant::now(), version.clone()));
    }

    pub(super) fn parse(&self, object: Object) -> Result<RootVersion, StoreError> {
        let (Some(etag), Some(now), Some(modified)) =
            (object.etag, object.times.now, object.times.modified)
        else {
            let fault = "omits the ETag, Date or Last-Modified header".to_owned();
            return Err(S3Error::Unsuitable(fault).at(self.path()));
        };
        let root = Root::decode(&object.bytes)?;
        Ok(RootVersion {
            damage: root.is_none().then_some("the object @root is invalid"),
            root: root.unwrap_or_default(),
            etag: Some(etag),
            age_seconds: now.saturating_sub(modified),
        })
    }

    /// A root is written before any pack, and every store has a pack, so packs without a root prove its loss.
    fn without_root(&self) -> Result<RootVersion, StoreError> {
        let packs = self.bucket.list(PACKS).map_err(|e| self.error(e))?;
        if packs.is_empty() {
            return Ok(RootVersion::default());
        }
        // Another controller may have created the store since the first read.
        match self.bucket.get(ROOT).map_err(|e| self.error(e))? {
            Some(object) => self.parse(object),
            None => Ok(RootVersion {
                damage: Some("the object @root is missing"),
                ..RootVersion::default()
            }),
        }
    }
}
