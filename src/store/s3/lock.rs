//! The mesh lock on S3: a record in the root, which stays valid while its holder keeps rewriting the root.
//!
//! Every write of the root is conditional on the writer's previous one, so a process that lost the lock cannot commit.

use std::sync::{Arc, Mutex, Weak, mpsc};
use std::time::{Duration, Instant, SystemTime};

use super::bucket::Swap;
use super::client::Client;
use super::error::S3Error;
use super::root::{LockRecord, ROOT, Root, RootVersion};
use super::{garbage, probe};
use crate::store::{BackendError, Holder, LockError, StoreError, Unlocked};
use crate::types::sync::MutexExt as _;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const RENEWALS_PER_LEASE: u32 = 4;
/// How long a write of the root proves that `grid unlock` has not broken the lock.
const CHECK_VALIDITY: Duration = Duration::from_secs(2);
/// The time for a release after the server has already failed.
const LAST_TRY: Duration = Duration::from_secs(2);
/// How often a conditional write is repeated on top of another write.
const MAX_CONFLICTS: usize = 5;

/// Held until it is dropped or its lease expires.
#[derive(Debug)]
pub(super) struct RootLock(pub Arc<Lease>);

/// The state that the lock shares with its renewal thread.
#[derive(Debug)]
pub(super) struct Lease {
    pub client: Arc<Client>,
    pub record: LockRecord,
    pub recovered_from: Option<Holder>,
    /// Locked during each write of the root.
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    version: RootVersion,
    /// Wall-clock time, because the monotonic clock stops while a laptop sleeps. It only schedules requests.
    confirmed: SystemTime,
    /// Fails all later operations, because the outcome of a failed write is unknown.
    failure: Option<BackendError>,
}

impl RootLock {
    /// Acquires the lock, waiting up to `wait`.
    pub fn take(client: &Arc<Client>, holder: &Holder, wait: Duration) -> Result<Self, LockError> {
        let started = Instant::now();
        let mut current = client.recent_root()?;
        if current.etag.is_none() || current.holder().is_some() {
            current = client.read_root()?;
        }
        let mut conflicts = 0;
        loop {
            let left = wait.saturating_sub(started.elapsed());
            let holder_now = current.holder().cloned().map(Box::new);
            if left.is_zero() && (holder_now.is_some() || conflicts > MAX_CONFLICTS) {
                return Err(LockError::Held { holder: holder_now });
            }
            if holder_now.is_some() || conflicts > MAX_CONFLICTS {
                std::thread::sleep(POLL_INTERVAL.min(left));
                (current, conflicts) = (client.read_root()?, 0);
                continue;
            }
            match Self::take_from(client, holder, current)? {
                Ok(lock) => return Ok(lock),
                Err(newer) => (current, conflicts) = (*newer, conflicts + 1),
            }
        }
    }

    /// Takes the lock from a holder that is not running on this host.
    pub fn seize(client: &Arc<Client>, by: &Holder) -> Result<(Unlocked, Option<Self>), LockError> {
        let mut current = client.read_root()?;
        let (Some(holder), Some(id)) = (
            current.holder().cloned(),
            current.root.lock.as_ref().map(|lock| lock.id),
        ) else {
            return Ok((Unlocked::WasFree, None));
        };
        let unlocked = Unlocked::from_lease(Some(holder))?;
        for _ in 0..MAX_CONFLICTS {
            match Self::take_from(client, by, current)? {
                Ok(lock) => return Ok((unlocked, Some(lock))),
                Err(newer) => current = *newer,
            }
            if !current.root.is_locked_by(id) {
                break;
            }
        }
        match current.holder() {
            None => Ok((Unlocked::WasFree, None)),
            holder => Err(LockError::held(holder.cloned())),
        }
    }

    /// Replaces the lock in `current`. The inner error is the root that another process wrote first.
    fn take_from(
        client: &Arc<Client>,
        holder: &Holder,
        current: RootVersion,
    ) -> Result<Result<Self, Box<RootVersion>>, StoreError> {
        match (&current.etag, current.damage) {
            (None, None) => probe::require_conditional_writes(client)?,
            (Some(_), None) => probe::confirm_conditional_writes(client)?,
            (_, Some(_)) => {}
        }
        let record = LockRecord {
            id: rand::random(),
            holder: holder.clone(),
            lease_seconds: client.bucket.settings.lease_seconds,
        };
        let recovered_from = current.root.lock.as_ref().map(|lock| lock.holder.clone());
        let confirmed = SystemTime::now();
        // A damaged root is left for its owner to restore. Only an import writes it, and that write is conditional too.
        let version = if current.damage.is_some() {
            current
        } else {
            let root = Root {
                counter: current.root.counter.saturating_add(1),
                lock: Some(record.clone()),
                ..current.root
            };
            let expected = current.etag.as_deref();
            let mut swapped = swap(client, root.clone(), expected)?;
            // The server rejected a true condition, so it may need the other form of If-Match.
            if matches!(&swapped, Err(found) if found.etag == current.etag) {
                probe::require_conditional_writes(client)?;
                swapped = swap(client, root, expected)?;
            }
            match swapped {
                Ok(version) => version,
                Err(newer) => return Ok(Err(newer)),
            }
        };
        let lock = Self(Arc::new(Lease {
            client: Arc::clone(client),
            record,
            recovered_from,
            state: Mutex::new(State {
                version,
                confirmed,
                failure: None,
            }),
        }));
        let (lease, interval) = (Arc::downgrade(&lock.0), lock.0.renewal_interval());
        std::thread::Builder::new()
            .name("s3 lease".to_owned())
            .spawn(move || keep_renewing(&lease, interval))
            .map_err(StoreError::io(
                "failed to start a thread for",
                client.path(),
            ))?;
        Ok(Ok(lock))
    }
}

impl Drop for RootLock {
    fn drop(&mut self) {
        let has_failed = self.0.state.locked().failure.is_some();
        if has_failed {
            self.0.release_within(LAST_TRY)
        } else {
            self.0.collect_and_release()
        }
    }
}

/// Renews several times per lease, so that one slow or failed write does not lose the lock.
fn keep_renewing(lease: &Weak<Lease>, interval: Duration) {
    loop {
        std::thread::sleep(interval / 4);
        let Some(lease) = lease.upgrade() else {
            return;
        };
        let mut state = lease.state.locked();
        if state.failure.is_some() {
            return;
        }
        // After a failure, the next renewal or check tries again.
        let _ = lease.confirm(&mut state, interval);
    }
}

/// Writes the root conditionally. The inner error is the root that was there instead.
fn swap(
    client: &Client,
    root: Root,
    expected: Option<&str>,
) -> Result<Result<RootVersion, Box<RootVersion>>, StoreError> {
    let swapped = client.bucket.swap(ROOT, &root.encode(), expected);
    match swapped.map_err(|failure| client.error(failure))? {
        Swap::Conflict(object) => Ok(Err(Box::new(client.interpret(object)?))),
        Swap::Done(etag) => {
            let version = RootVersion {
                root,
                etag: Some(etag),
                ..RootVersion::default()
            };
            client.remember(&version);
            Ok(Ok(version))
        }
    }
}

impl Lease {
    fn duration(&self) -> Duration {
        Duration::from_secs(self.record.lease_seconds.into())
    }

    fn renewal_interval(&self) -> Duration {
        self.duration() / RENEWALS_PER_LEASE
    }

    fn check_validity(&self) -> Duration {
        CHECK_VALIDITY.min(self.renewal_interval())
    }

    /// The root as this holder last wrote it.
    pub fn version(&self) -> RootVersion {
        self.state.locked().version.clone()
    }

    /// Fails unless the server confirmed the lock a moment ago.
    pub fn check(&self) -> Result<(), StoreError> {
        self.guarded(|state| self.confirm(state, self.check_validity()))
    }

    /// Makes the rows of `next` current, and records which packs that retires.
    pub fn publish(&self, next: &Root) -> Result<(), StoreError> {
        if self.version().damage.is_some() {
            probe::require_conditional_writes(&self.client)?;
        }
        let (kept, now) = (next.referenced(), self.client.bucket.server_time());
        self.guarded(|state| {
            self.write(state, |current| {
                let mut retired = current.retired.clone();
                retired.extend(current.referenced().difference(&kept).map(|id| (*id, now)));
                Root {
                    lock: Some(self.record.clone()),
                    retired,
                    ..next.clone()
                }
            })
        })
    }

    /// Deletes every unreferenced pack, however recent.
    pub fn collect_now(&self) -> Result<(), StoreError> {
        let garbage = garbage::find(&self.client, &self.version().root, i64::MAX)?;
        self.guarded(|state| self.write(state, Root::clone))?;
        let deleted = self.client.bucket.delete(&garbage);
        deleted.map_err(|failure| self.client.error(failure))?;
        self.state.locked().version.root.retired.clear();
        Ok(())
    }

    /// Releases the lock within `limit`. On failure, the lease expires.
    pub fn release_within(self: &Arc<Self>, limit: Duration) {
        let (lease, (sender, receiver)) = (Arc::clone(self), mpsc::channel());
        let _ = std::thread::Builder::new().spawn(move || sender.send(lease.release(None)));
        let _ = receiver.recv_timeout(limit);
    }

    /// Also deletes the packs whose retention has passed. Any that remain after a failure are found by the next listing.
    fn collect_and_release(&self) {
        let (bucket, root) = (&self.client.bucket, self.version().root);
        let cutoff = bucket.server_time() - i64::from(bucket.settings.retention_seconds);
        let is_due = root.retired.values().any(|since| *since <= cutoff);
        let garbage = is_due.then(|| garbage::find(&self.client, &root, cutoff).ok());
        let garbage = garbage.flatten();
        if self.release(garbage.as_ref().map(|_| cutoff))
            && let Some(garbage) = garbage
        {
            let _ = bucket.delete(&garbage);
        }
    }

    /// Returns whether the lock was still held. Forgets the packs that were retired by `collected`.
    fn release(&self, collected: Option<i64>) -> bool {
        let mut state = self.state.locked();
        let previous = state.failure.replace(BackendError::LockLost);
        let unlocked = |current: &Root| {
            let mut root = current.clone();
            root.lock = None;
            root.retired
                .retain(|_, since| collected.is_none_or(|cutoff| *since > cutoff));
            root
        };
        previous != Some(BackendError::LockLost)
            && state.version.damage.is_none()
            && self.write(&mut state, unlocked).is_ok()
    }

    fn guarded(
        &self,
        operation: impl FnOnce(&mut State) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut state = self.state.locked();
        if let Some(failure) = &state.failure {
            return Err(failure.clone().at(self.client.path()));
        }
        let result = operation(&mut state);
        if let Err(error) = &result {
            state.failure = Some(error.to_backend());
        }
        result
    }

    /// Renews the lease unless it was confirmed within `max_age`.
    fn confirm(&self, state: &mut State, max_age: Duration) -> Result<(), StoreError> {
        if state.is_confirmed_within(max_age) || state.version.damage.is_some() {
            Ok(())
        } else {
            self.write(state, Root::clone)
        }
    }

    /// Replaces the root with the result of `change`, if the lock is still held.
    fn write(&self, state: &mut State, change: impl Fn(&Root) -> Root) -> Result<(), StoreError> {
        // MinIO accepts If-Match on a missing key, so a holder that may have been replaced could revive an old root.
        if !state.is_confirmed_within(self.duration()) && state.version.damage.is_none() {
            self.adopt(state, self.client.read_root()?)?;
        }
        for _ in 0..MAX_CONFLICTS {
            let asked = SystemTime::now();
            let current = &mut state.version.root;
            current.counter = current.counter.saturating_add(1);
            let root = Root {
                counter: current.counter,
                ..change(current)
            };
            match swap(&self.client, root, state.version.etag.as_deref())? {
                Ok(version) => {
                    state.version = version;
                    // The response's own time keeps a slow link from renewing continuously, but a pause must not count.
                    state.confirmed = SystemTime::now().min(asked + self.check_validity());
                    return Ok(());
                }
                Err(found) => self.adopt(state, *found)?,
            }
        }
        let fault = "rejects a valid If-Match".to_owned();
        Err(S3Error::Unsuitable(fault).at(self.client.path()))
    }

    /// Continues from `found` if this holder wrote it, in a request that seemed to fail.
    fn adopt(&self, state: &mut State, mut found: RootVersion) -> Result<(), StoreError> {
        if !found.root.is_locked_by(self.record.id) {
            state.failure = Some(BackendError::LockLost);
            found.has_store(self.client.path())?;
            return Err(BackendError::LockLost.at(self.client.path()));
        }
        found.root.counter = found.root.counter.max(state.version.root.counter);
        state.version = found;
        Ok(())
    }
}

impl State {
    fn is_confirmed_within(&self, max_age: Duration) -> bool {
        self.confirmed.elapsed().is_ok_and(|age| age < max_age)
    }
}
