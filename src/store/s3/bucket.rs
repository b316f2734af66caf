//! Blocking operations on the objects under one prefix, with retries and deadlines.

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::path::Path as Key;
use object_store::{Extensions, GetOptions, ObjectStore as _, PutMode, PutResult, UpdateVersion};
use tokio::runtime::Runtime;
use tokio::time::{Instant, sleep, timeout};

use super::error::Failure;
use super::listing::{self, Listed, Listing};
use super::settings::Settings;
use super::transport::ServerTimes;
use crate::types::runtime;

/// Each attempt gets this fraction of the timeout, so that a request that hangs is repeated.
const MIN_ATTEMPTS: u32 = 3;
const FIRST_DELAY: Duration = Duration::from_millis(100);
const MAX_DELAY: Duration = Duration::from_secs(2);
/// The slowest supported link, which extends the timeout of a large transfer.
pub(super) const MIN_BYTES_PER_SECOND: u64 = 128 * 1024;
const CONCURRENT_READS: usize = 16;
/// S3's limit for one DeleteObjects request.
const MAX_DELETES: usize = 1000;
/// Has the form of an ETag, but belongs to no object.
const WRONG_ETAG: &str = "\"00000000000000000000000000000000\"";

/// Separate from any runtime of the caller, which may block on these operations.
static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| runtime::background("s3"));

pub(super) struct Bucket {
    /// The URL, in the form that errors take.
    pub path: PathBuf,
    pub settings: Settings,
    prefix: String,
    has_responded: AtomicBool,
    has_versions: AtomicBool,
    quotes_etags: AtomicBool,
    server_time: AtomicI64,
}

pub(super) struct Object {
    pub bytes: Bytes,
    /// The size of the whole object, also if `bytes` is a range.
    pub size: u64,
    pub etag: Option<String>,
    pub times: ServerTimes,
}

/// The result of a conditional write.
pub(super) enum Swap {
    /// The object has the new bytes, with this ETag.
    Done(String),
    /// The condition failed. Holds the current object.
    Conflict(Option<Object>),
}

/// The time for one request.
#[derive(Clone, Copy)]
struct Limits {
    /// No attempt beyond the minimum starts after this time.
    total: Duration,
    attempt: Duration,
    /// The time that each attempt gets for its bytes, which counts against neither limit.
    transfer: Duration,
    min_attempts: u32,
}

impl Limits {
    fn new(total: Duration, transfer_bytes: u64) -> Self {
        Self {
            total,
            attempt: total / MIN_ATTEMPTS,
            transfer: Duration::from_secs(transfer_bytes / MIN_BYTES_PER_SECOND),
            min_attempts: MIN_ATTEMPTS,
        }
    }
}

impl Bucket {
    pub fn new(path: PathBuf, prefix: String, settings: Settings) -> Arc<Self> {
        Arc::new(Self {
            path,
            settings,
            prefix,
            has_responded: AtomicBool::new(false),
            has_versions: AtomicBool::new(false),
            quotes_etags: AtomicBool::new(true),
            server_time: AtomicI64::new(0),
        })
    }

    /// The `Date` of the latest response, in Unix seconds.
    pub fn server_time(&self) -> i64 {
        self.server_time.load(Ordering::Relaxed)
    }

    /// Whether a write has created a version.
    pub fn has_versions(&self) -> bool {
        self.has_versions.load(Ordering::Relaxed)
    }

    pub fn get(self: &Arc<Self>, name: &str) -> Result<Option<Object>, Failure> {
        wait(Arc::clone(self).read(self.key(name), None, 0))
    }

    /// Reads as much of `range` as the object has. `None` if the object is missing, or has none of it.
    pub fn get_range(
        self: &Arc<Self>,
        name: &str,
        range: Range<u64>,
    ) -> Result<Option<Object>, Failure> {
        let length = range.end.saturating_sub(range.start);
        wait(Arc::clone(self).read(self.key(name), Some(range), length))
    }

    /// Reads parts of objects concurrently. A part is `None` if its object is missing or too short.
    pub fn get_ranges(
        self: &Arc<Self>,
        parts: &[(String, Range<u64>)],
    ) -> Result<Vec<Option<Bytes>>, Failure> {
        let length = |range: &Range<u64>| range.end.saturating_sub(range.start);
        // The requests share the link.
        let total = parts.iter().map(|(_, range)| length(range)).sum();
        let reads: Vec<_> = parts
            .iter()
            .map(|(name, range)| Arc::clone(self).read(self.key(name), Some(range.clone()), total))
            .collect();
        let objects: Vec<Option<Object>> =
            wait(stream::iter(reads).buffered(CONCURRENT_READS).try_collect())?;
        let complete = objects.into_iter().zip(parts).map(|(object, (_, range))| {
            Some(object?.bytes).filter(|bytes| bytes.len() as u64 == length(range))
        });
        Ok(complete.collect())
    }

    /// Writes an object that has no other writer, and returns its ETag.
    pub fn put(self: &Arc<Self>, name: &str, bytes: Bytes) -> Result<Option<String>, Failure> {
        wait(Arc::clone(self).write(self.key(name), bytes, PutMode::Overwrite))
    }

    /// Sets whether `If-Match` keeps the quotes of an ETag.
    pub fn set_etag_quoting(&self, is_quoted: bool) {
        self.quotes_etags.store(is_quoted, Ordering::Relaxed);
    }

    fn if_match(&self, etag: &str) -> PutMode {
        let etag = if self.quotes_etags.load(Ordering::Relaxed) {
            etag
        } else {
            unquoted(etag)
        };
        PutMode::Update(UpdateVersion {
            e_tag: Some(etag.to_owned()),
            version: None,
        })
    }

    /// Whether the server itself reports that a false `If-Match` fails. Otherwise the object may now be empty.
    pub fn rejects_wrong_etag(self: &Arc<Self>, name: &str) -> Result<bool, Failure> {
        let mode = self.if_match(WRONG_ETAG);
        match wait(Arc::clone(self).write(self.key(name), Bytes::new(), mode)) {
            Err(failure) if failure.is_missing_object() => Ok(true),
            // A 412 that was inferred from a closed connection has no code.
            Err(failure) if failure.status() == Some(412) => Ok(!failure.code().is_empty()),
            Err(failure) if !failure.is_bad_request() => Err(failure),
            _ => Ok(false),
        }
    }

    /// Writes an object if it has the ETag `expected`, or with `None` if it is absent. No other write may have the same
    /// bytes. After a failure, the write may still take effect.
    pub fn swap(
        self: &Arc<Self>,
        name: &str,
        bytes: &Bytes,
        expected: Option<&str>,
    ) -> Result<Swap, Failure> {
        let mode = expected.map_or(PutMode::Create, |etag| self.if_match(etag));
        let etag = match wait(Arc::clone(self).write(self.key(name), bytes.clone(), mode)) {
            Ok(etag) => etag,
            Err(failure)
                if matches!(failure.status(), Some(304 | 412)) || failure.is_missing_object() =>
            {
                match self.get(name)? {
                    // A retry fails its condition if the first attempt was applied and only the response was lost.
                    Some(current) if current.bytes == *bytes => current.etag,
                    current => return Ok(Swap::Conflict(current)),
                }
            }
            Err(failure) => return Err(failure),
        };
        etag.map(Swap::Done)
            .ok_or_else(|| Failure::Other("the response has no ETag".to_owned()))
    }

    /// Lists the objects whose names start with `directory`.
    pub fn list(self: &Arc<Self>, directory: &str) -> Result<Vec<Listed>, Failure> {
        let listing = self.listing(directory, None)?;
        Ok(listing.objects.into_values().collect())
    }

    /// With a `delimiter`, lists only the objects directly in `directory`, and the names of its subdirectories.
    pub fn listing(
        self: &Arc<Self>,
        directory: &str,
        delimiter: Option<&'static str>,
    ) -> Result<Listing, Failure> {
        let prefix = format!("{}{directory}", self.prefix);
        wait(listing::list(Arc::clone(self), prefix, delimiter))
    }

    pub fn delete(self: &Arc<Self>, names: &[String]) -> Result<(), Failure> {
        for names in names.chunks(MAX_DELETES) {
            let keys: Vec<Key> = names.iter().map(|name| self.key(name)).collect();
            wait(Arc::clone(self).remove(keys))?;
        }
        Ok(())
    }

    pub fn key(&self, name: &str) -> Key {
        let key = format!("{}{name}", self.prefix);
        // `from` escapes some characters, and so would miss a listed object that has them.
        Key::parse(&key).unwrap_or_else(|_| Key::from(key.as_str()))
    }

    pub fn observe(&self, response: &Extensions) -> ServerTimes {
        let times = response.get::<ServerTimes>().copied().unwrap_or_default();
        if let Some(now) = times.now {
            self.server_time.store(now, Ordering::Relaxed);
        }
        times
    }

    async fn read(
        self: Arc<Self>,
        key: Key,
        range: Option<Range<u64>>,
        transfer_bytes: u64,
    ) -> Result<Option<Object>, Failure> {
        let options = GetOptions {
            range: range.map(Into::into),
            ..GetOptions::default()
        };
        let request = || self.settings.store.get_opts(&key, options.clone());
        let response = match self.send(transfer_bytes, request).await {
            Err(failure) if failure.is_missing_object() || failure.status() == Some(416) => {
                return Ok(None);
            }
            response => response?,
        };
        let (times, etag) = (
            self.observe(&response.extensions),
            response.meta.e_tag.clone(),
        );
        let size = response.meta.size;
        // The transport has already received the body.
        let bytes = response.bytes().await;
        let bytes = bytes.map_err(|error| Failure::of(&error))?;
        Ok(Some(Object {
            bytes,
            size,
            etag,
            times,
        }))
    }

    async fn write(
        self: Arc<Self>,
        key: Key,
        bytes: Bytes,
        mode: PutMode,
    ) -> Result<Option<String>, Failure> {
        let request = || self.attempt_write(&key, &bytes, &mode);
        let response = self.send(bytes.len() as u64, request).await?;
        self.observe(&response.extensions);
        let is_version = response.version.is_some_and(|id| id != "null");
        self.has_versions.fetch_or(is_version, Ordering::Relaxed);
        Ok(response.e_tag)
    }

    /// A server may close the connection instead of answering 412, and would do so for every retry.
    async fn attempt_write(
        &self,
        key: &Key,
        bytes: &Bytes,
        mode: &PutMode,
    ) -> object_store::Result<PutResult> {
        let store = &self.settings.store;
        let request = store.put_opts(key, bytes.clone().into(), mode.clone().into());
        let error = match request.await {
            Err(error) if matches!(Failure::of(&error), Failure::Network(_)) => error,
            result => return result,
        };
        let expected = match mode {
            PutMode::Overwrite => return Err(error),
            PutMode::Create => None,
            PutMode::Update(version) => version.e_tag.as_deref().map(unquoted),
        };
        match store.get_opts(key, GetOptions::default()).await {
            Ok(current) if current.meta.e_tag.as_deref().map(unquoted) != expected => {
                Err(Failure::response(412, b"", None).into())
            }
            _ => Err(error),
        }
    }

    async fn remove(self: Arc<Self>, keys: Vec<Key>) -> Result<(), Failure> {
        let request = || {
            let keys: Vec<object_store::Result<Key>> = keys.iter().cloned().map(Ok).collect();
            let deleted = self
                .settings
                .store
                .delete_stream(stream::iter(keys).boxed());
            deleted.try_collect::<Vec<Key>>()
        };
        // The server's work grows with the number of keys.
        self.send(keys.len() as u64 * 4096, request).await.map(drop)
    }

    pub async fn send<T, F: Future<Output = object_store::Result<T>>>(
        &self,
        transfer_bytes: u64,
        request: impl Fn() -> F,
    ) -> Result<T, Failure> {
        let limits = Limits::new(self.settings.timeout, transfer_bytes);
        self.send_within(limits, request).await
    }

    /// For a request on which the server may work for all of `limit`, and which a repetition would not speed up.
    pub async fn send_slow<T, F: Future<Output = object_store::Result<T>>>(
        &self,
        limit: Duration,
        request: impl Fn() -> F,
    ) -> Result<T, Failure> {
        let limits = Limits {
            total: limit,
            attempt: limit,
            transfer: Duration::ZERO,
            min_attempts: 1,
        };
        self.send_within(limits, request).await
    }

    /// Gets the credentials separately, so that their failure is not blamed on S3. They are cached until they expire.
    async fn send_within<T, F: Future<Output = object_store::Result<T>>>(
        &self,
        limits: Limits,
        request: impl Fn() -> F,
    ) -> Result<T, Failure> {
        let settings = &self.settings;
        let login = || settings.store.credentials().get_credential();
        let login_limits = Limits::new(settings.credential_timeout, 0);
        if let Err(failure) = self.retry(login_limits, login).await {
            return Err(Failure::Credentials {
                origin: settings.credential_origin,
                cause: format!("{failure}{}", settings.credential_advice),
            });
        }
        let result = self.retry(limits, request).await;
        self.has_responded.fetch_or(
            !matches!(result, Err(Failure::Network(_))),
            Ordering::Relaxed,
        );
        result
    }

    async fn retry<T, F: Future<Output = object_store::Result<T>>>(
        &self,
        limits: Limits,
        request: impl Fn() -> F,
    ) -> Result<T, Failure> {
        let mut deadline = Instant::now() + limits.total;
        let limit = limits.attempt + limits.transfer;
        let (mut attempts, mut delay) = (0, FIRST_DELAY);
        loop {
            let started = Instant::now();
            let failure = match timeout(limit, request()).await {
                Ok(Ok(response)) => return Ok(response),
                Ok(Err(error)) => Failure::of(&error),
                Err(_) => Failure::Network(format!("no response within {limit:.1?}")),
            };
            deadline += started.elapsed().min(limits.transfer);
            attempts += 1;
            // A server that has never responded is more likely misconfigured than restarting.
            let may_recover =
                failure.status().is_some() || self.has_responded.load(Ordering::Relaxed);
            let has_time = may_recover && Instant::now() < deadline;
            if !failure.is_transient() || attempts >= limits.min_attempts && !has_time {
                return Err(failure);
            }
            sleep(delay.mul_f64(rand::random_range(0.5..1.0))).await;
            delay = MAX_DELAY.min(delay * 2);
        }
    }
}

fn unquoted(etag: &str) -> &str {
    etag.trim_matches('"')
}

pub(super) fn runtime() -> Result<&'static Runtime, Failure> {
    let runtime = RUNTIME.as_ref();
    runtime.map_err(|error| Failure::Other(format!("failed to start a thread: {error}")))
}

/// Unlike `block_on`, this also works on a thread of another runtime.
pub(super) fn wait<T: Send + 'static>(
    future: impl Future<Output = Result<T, Failure>> + Send + 'static,
) -> Result<T, Failure> {
    runtime::wait(runtime()?, future)
        .unwrap_or_else(|| Err(Failure::Other("the S3 client stopped".to_owned())))
}
