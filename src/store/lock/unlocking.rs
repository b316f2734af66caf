//! `grid unlock`: takes the lock from a holder that is gone, and holds it then itself, so that nobody comes in between before that
//! stands in the journal.

use std::fs;
use std::time::Duration;

use super::{FileLock, Holder, LockError, MeshLock, POLL, Taking};
use crate::store::place::Place;

/// The time allowed for a concurrent process to finish acquiring or breaking the lock.
const INSTANT: Duration = Duration::from_secs(1);

/// The result of `grid unlock`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unlocked {
    /// The lock was not held.
    WasFree,
    /// The holder had died, and its record was removed.
    HolderWasDead(Holder),
    /// The holder is not running on this host. The lock was broken, so its further commits fail.
    TakenAway(Option<Holder>),
}

/// Clears a dead holder's record, or breaks the lock of a holder on another host. In both cases `by` gets the lock, so
/// that no other command runs before the unlock is journaled.
///
/// # Errors
/// Fails if the holder is running on this host, another unlock is in progress, or a file operation fails.
pub fn unlock(place: &Place, by: &Holder) -> Result<(Unlocked, Option<MeshLock>), LockError> {
    let path = place.lock();
    if place.is_no_store() || !path.exists() {
        return Ok((Unlocked::WasFree, None));
    }
    let mut taking = FileLock::try_take(&path, by)?;
    if matches!(taking, Taking::Held(None)) {
        // The holder has just acquired the lock and is about to write its record.
        taking = FileLock::take(&path, by, INSTANT, POLL)?;
    }
    let (unlocked, lock) = match taking {
        Taking::Taken(_, None) => return Ok((Unlocked::WasFree, None)),
        Taking::Taken(lock, Some(dead)) => (Unlocked::HolderWasDead(dead), lock),
        Taking::Held(Some(holder)) if holder.lives() == Some(true) => {
            return Err(LockError::HolderLives {
                holder: Box::new(holder),
            });
        }
        Taking::Held(holder) => {
            let lock = replace(place, holder.as_ref(), by)?;
            (Unlocked::TakenAway(holder), lock)
        }
    };
    let lock = MeshLock {
        lock,
        place: place.clone(),
        holder: by.clone(),
        took_over_from_dead: None,
    };
    Ok((unlocked, Some(lock)))
}

/// Replaces the lock file with one that `by` has already locked, so that a waiting push never finds it free.
fn replace(place: &Place, holder: Option<&Holder>, by: &Holder) -> Result<FileLock, LockError> {
    let (path, next) = (place.lock(), place.next_lock());
    let held = |holder: Option<Holder>| LockError::Held {
        holder: holder.map(Box::new),
    };
    let mut lock = match FileLock::take(&next, by, INSTANT, POLL)? {
        Taking::Taken(lock, _) => lock,
        Taking::Held(other) => return Err(held(other)),
    };
    // Another process may have broken or acquired the lock since the last check.
    let now = FileLock::holder(&path);
    if now.as_ref() != holder {
        // A leftover file is harmless.
        let _ = fs::remove_file(&next);
        return Err(held(now));
    }
    fs::rename(&next, &path).map_err(|source| LockError::Io {
        doing: "failed to replace",
        path: path.clone(),
        source,
    })?;
    lock.path = path;
    Ok(lock)
}
