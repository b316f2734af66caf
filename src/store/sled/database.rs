//! A wrapper around sled that catches its panics and classifies its errors.
//!
//! sled panics on some corrupt files. Such a panic is silenced and reported as a damaged store, so the binary must be
//! built with `panic = "unwind"` (the default).

use std::cell::Cell;
use std::fs::File;
use std::io;
use std::panic::{self, AssertUnwindSafe};
use std::path::{Path, PathBuf};
use std::sync::Once;
use std::time::{Duration, Instant};

use super::blobs::Blobs;
use crate::store::StoreError;
use crate::store::backend::{RowVisitor, Rows, WriteBatch};
use crate::store::error::damaged;

/// The timeout for sled's own file lock.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Selects the cache size. Both sizes are far below sled's default of 1 GiB.
#[derive(Clone, Copy)]
pub(super) enum Access {
    /// Visits each row once.
    Read,
    Write,
}

impl Access {
    fn cache_bytes(self) -> u64 {
        match self {
            Self::Read => 4 * 1024 * 1024,
            Self::Write => 32 * 1024 * 1024,
        }
    }
}

pub(super) struct Database {
    /// `None` only during drop.
    sled: Option<::sled::Db>,
    blobs: Blobs,
    directory: PathBuf,
    /// The store directory, for error messages.
    store: PathBuf,
}

impl Database {
    pub fn open(directory: &Path, store: &Path, access: Access) -> Result<Self, StoreError> {
        let config = ::sled::Config::new()
            .path(directory)
            .cache_capacity(access.cache_bytes())
            .mode(::sled::Mode::LowSpace)
            .flush_every_ms(None)
            .use_compression(false);
        let started = Instant::now();
        loop {
            let sled = match catch_panic(|| config.open()) {
                Ok(Ok(sled)) => sled,
                // A handle that this process just dropped releases its lock with a short delay.
                Ok(Err(e)) if is_locked(&e) && started.elapsed() < LOCK_TIMEOUT => {
                    std::thread::sleep(POLL_INTERVAL);
                    continue;
                }
                Ok(Err(e)) => return Err(classify_error(store, e)),
                Err(panicked) => return Err(damaged(store, panicked)),
            };
            let blobs =
                Blobs::new(directory).map_err(StoreError::io("failed to read", directory))?;
            return Ok(Self {
                sled: Some(sled),
                blobs,
                directory: directory.to_owned(),
                store: store.to_owned(),
            });
        }
    }

    fn read<T>(
        &self,
        operation: impl FnOnce(&::sled::Db) -> Result<T, ::sled::Error>,
    ) -> Result<T, StoreError> {
        let sled = self
            .sled
            .as_ref()
            .ok_or_else(|| damaged(&self.store, "the database is closed"))?;
        match catch_panic(|| operation(sled)) {
            Ok(result) => result.map_err(|e| classify_error(&self.store, e)),
            Err(panicked) => Err(damaged(&self.store, panicked)),
        }
    }

    /// Adds up the sizes of the rows from the name `start`, until they exceed `limit`. Also returns the next name, if any.
    pub fn measure(
        &self,
        start: &[u8],
        limit: usize,
    ) -> Result<(usize, Option<Vec<u8>>), StoreError> {
        self.read(|sled| {
            let mut bytes = 0;
            for item in sled.range(start..) {
                let (name, row) = item?;
                if bytes > limit {
                    return Ok((bytes, Some(name.to_vec())));
                }
                bytes += name.len() + row.len();
            }
            Ok((bytes, None))
        })
    }

    /// Applies the batch atomically and syncs it to disk.
    pub fn apply(&self, changed: WriteBatch) -> Result<(), StoreError> {
        let mut batch = ::sled::Batch::default();
        for (name, row) in changed {
            match row {
                Some(row) => batch.insert(name.into_bytes(), row),
                None => batch.remove(name.into_bytes()),
            }
        }
        let Some(sled) = &self.sled else {
            return Err(damaged(&self.store, "the database is closed"));
        };
        let written = catch_panic(|| {
            sled.apply_batch(batch)?;
            // The batch only takes effect when the flush writes its end to the log.
            self.blobs.sync()?;
            sled.flush()?;
            // sled's flush syncs neither the disk cache nor the file length.
            File::open(self.directory.join("db"))?.sync_all()?;
            Ok(())
        });
        let failed = StoreError::io("failed to write the store in", &self.store);
        match written {
            Ok(Ok(())) => Ok(()),
            Ok(Err(::sled::Error::Io(source))) => Err(failed(source)),
            Ok(Err(e)) => Err(classify_error(&self.store, e)),
            Err(panicked) => Err(failed(io::Error::other(panicked))),
        }
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        // Reads can split or merge pages, and closing logs those changes. Errors are ignored because every successful
        // commit is already flushed.
        let _ = self.blobs.sync();
        let sled = self.sled.take();
        let _ = catch_panic(|| drop(sled));
    }
}

impl Rows for Database {
    fn is_slow_to_list(&self) -> bool {
        true
    }

    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        self.read(|sled| Ok(sled.get(name)?.map(|row| row.to_vec())))
    }

    fn scan(&self, prefix: &str, visit: RowVisitor<'_>) -> Result<(), StoreError> {
        self.read(|sled| {
            for item in sled.scan_prefix(prefix) {
                let (name, row) = item?;
                let name = String::from_utf8_lossy(&name);
                if let Err(e) = visit(&name, &row) {
                    return Ok(Err(e));
                }
            }
            Ok(Ok(()))
        })?
    }
}

fn is_locked(e: &::sled::Error) -> bool {
    matches!(e, ::sled::Error::Io(e) if e.to_string().contains("could not acquire lock"))
}

/// Distinguishes system errors, such as a full disk, from damage.
fn classify_error(store: &Path, e: ::sled::Error) -> StoreError {
    use io::ErrorKind::{
        OutOfMemory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull,
    };
    match e {
        ::sled::Error::Io(source)
            if matches!(
                source.kind(),
                PermissionDenied | QuotaExceeded | ReadOnlyFilesystem | StorageFull | OutOfMemory
            ) =>
        {
            StoreError::io("failed to open the store in", store)(source)
        }
        other => damaged(store, describe_damage(&other)),
    }
}

/// Replaces sled's messages, which are long and describe its internals.
fn describe_damage(e: &::sled::Error) -> String {
    match e {
        ::sled::Error::Corruption { .. } => "the database is corrupt".to_owned(),
        ::sled::Error::Io(e) => format!("failed to read the database: {}", e.kind()),
        ::sled::Error::Unsupported(_) => "unsupported database format".to_owned(),
        ::sled::Error::CollectionNotFound(_) | ::sled::Error::ReportableBug(_) => {
            "the database is inconsistent".to_owned()
        }
    }
}

thread_local! {
    static QUIET: Cell<bool> = const { Cell::new(false) };
}

/// Runs `operation`, turning a panic into an error without printing it.
fn catch_panic<T>(operation: impl FnOnce() -> T) -> Result<T, String> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let before = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !QUIET.get() {
                before(info);
            }
        }));
    });
    let was_quiet = QUIET.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(operation));
    QUIET.set(was_quiet);
    // The panic message only describes sled's internals.
    result.map_err(|_| "failed to parse the database".to_owned())
}
