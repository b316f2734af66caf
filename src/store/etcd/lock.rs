//! The mesh lock on etcd: a key attached to a lease that a background task renews.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use super::client::Client;
use super::proto::{Compare, KeyValue, LeaseGrant, LeaseKeepAlive, LeaseRevoke, Put, Range, Txn};
use crate::store::{BackendError, Holder, LockError, StoreError, Unlocked};
use crate::types::sync::MutexExt as _;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long a successful check of the lock stays valid. Far below the shortest lease.
const CHECK_VALIDITY: Duration = Duration::from_millis(100);
const RENEWALS_PER_LEASE: u32 = 4;

/// Held until it is dropped or its lease expires.
#[derive(Debug)]
pub(crate) struct LeaseLock {
    pub(super) client: Arc<Client>,
    pub(super) lease: i64,
    pub(in crate::store) holder: Holder,
    /// Wall-clock time, because the monotonic clock stops while a laptop sleeps.
    checked: Mutex<SystemTime>,
    failure: OnceLock<BackendError>,
    renewal: tokio::task::AbortHandle,
}

impl LeaseLock {
    /// Acquires the lock, waiting up to `wait`.
    pub(in crate::store) fn take(
        client: &Arc<Client>,
        holder: &Holder,
        wait: Duration,
    ) -> Result<Self, LockError> {
        let started = Instant::now();
        loop {
            let current = read(client)?;
            if current.is_none()
                && let Some(lock) =
                    Self::take_if(client, holder, Compare::is_absent(client.layout.lock()))?
            {
                return Ok(lock);
            }
            let left = wait.saturating_sub(started.elapsed());
            if left.is_zero() {
                return Err(LockError::held(self::holder(client)));
            }
            std::thread::sleep(POLL_INTERVAL.min(left));
        }
    }

    /// Takes the lock from a holder that is not running on this host.
    pub(in crate::store) fn seize(
        client: &Arc<Client>,
        by: &Holder,
    ) -> Result<(Unlocked, Option<Self>), LockError> {
        let Some(current) = read(client)? else {
            return Ok((Unlocked::WasFree, None));
        };
        let unlocked = Unlocked::from_lease(parse(&current))?;
        match Self::take_if(
            client,
            by,
            Compare::has_lease(client.layout.lock(), current.lease),
        )? {
            Some(lock) => Ok((unlocked, Some(lock))),
            None if read(client)?.is_none() => Ok((Unlocked::WasFree, None)),
            None => Err(LockError::held(holder(client))),
        }
    }

    fn take_if(
        client: &Arc<Client>,
        holder: &Holder,
        condition: Compare,
    ) -> Result<Option<Self>, StoreError> {
        let lease = client
            .call(LeaseGrant {
                ttl: client.settings.lease_seconds.into(),
            })?
            .id;
        let lock = Self {
            client: Arc::clone(client),
            lease,
            holder: holder.clone(),
            checked: Mutex::new(SystemTime::UNIX_EPOCH),
            failure: OnceLock::new(),
            renewal: client
                .runtime
                .spawn(renew(Arc::clone(client), lease))
                .abort_handle(),
        };
        let value = serde_json::to_vec(&holder.clone().cleaned()).unwrap_or_default();
        let put = Put {
            key: client.layout.lock(),
            value,
            lease,
        };
        let response = client.call(Txn {
            compare: vec![condition],
            success: vec![put.into()],
        })?;
        // After a lost response, the retry fails on this process's own lock.
        Ok((response.succeeded || lock.is_current()?).then_some(lock))
    }

    fn is_current(&self) -> Result<bool, StoreError> {
        Ok(read(&self.client)?.is_some_and(|current| current.lease == self.lease))
    }

    /// Fails unless a quorum confirms that the lock is still held.
    pub(in crate::store) fn check(&self) -> Result<(), StoreError> {
        let mut checked = self.checked.locked();
        if let Some(failure) = self.failure.get() {
            return Err(failure.clone().at(&self.client.path));
        }
        if checked.elapsed().is_ok_and(|age| age < CHECK_VALIDITY) {
            return Ok(());
        }
        let asked = SystemTime::now();
        if !self.is_current()? {
            return Err(self.poison(BackendError::LockLost.at(&self.client.path)));
        }
        // The answer's own time keeps slow links from asking continuously, but a pause must not extend its validity.
        *checked = SystemTime::now().min(asked + 5 * CHECK_VALIDITY);
        Ok(())
    }

    /// Makes every later check fail. After a failed commit, a second one would publish the rows that the first staged.
    pub(super) fn poison(&self, error: StoreError) -> StoreError {
        self.failure.get_or_init(|| error.to_backend());
        error
    }

    /// Releases the lock within `limit`, for an exit that runs no destructors. On failure, the lease expires.
    pub(crate) fn release_within(&self, limit: Duration) {
        let (client, id) = (Arc::clone(&self.client), self.lease);
        let (sender, receiver) = std::sync::mpsc::channel();
        self.client.runtime.spawn(async move {
            let _ = sender.send(client.send(LeaseRevoke { id }, limit).await);
        });
        let _ = receiver.recv_timeout(limit);
    }
}

impl Drop for LeaseLock {
    fn drop(&mut self) {
        self.renewal.abort();
        // On failure, the lease expires.
        let _ = self.client.call(LeaseRevoke { id: self.lease });
    }
}

async fn renew(client: Arc<Client>, id: i64) {
    let interval = Duration::from_secs(client.settings.lease_seconds.into()) / RENEWALS_PER_LEASE;
    loop {
        tokio::time::sleep(interval).await;
        if client
            .send(LeaseKeepAlive { id }, interval)
            .await
            .is_ok_and(|lease| lease.ttl <= 0)
        {
            return;
        }
    }
}

pub(super) fn read(client: &Arc<Client>) -> Result<Option<KeyValue>, StoreError> {
    Ok(client.call(Range::key(client.layout.lock()))?.kvs.pop())
}

fn parse(lock: &KeyValue) -> Option<Holder> {
    serde_json::from_slice(&lock.value)
        .ok()
        .map(Holder::cleaned)
}

/// The holder of the lock, or `None` if the lock is free or cannot be read.
pub(in crate::store) fn holder(client: &Arc<Client>) -> Option<Holder> {
    parse(&read(client).ok()??)
}
