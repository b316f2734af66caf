//! Reclaims space. By default, etcd keeps every old revision until its database is full.

use std::sync::Arc;
use std::time::Duration;

use super::client::Client;
use super::lock;
use super::proto::{Alarm, Compact, Defragment, MemberStatus};
use super::snapshot::Snapshot;
use crate::store::{BackendError, Compacted, StoreError};

/// Half of etcd's default quota.
const AUTO_COMPACT_BYTES: u64 = 1024 * 1024 * 1024;
const MEMBER_TIMEOUT: Duration = Duration::from_secs(300);
const CONCURRENT_DELETES: usize = 64;

/// Discards the cluster's old revisions.
pub(super) fn discard_history(client: &Arc<Client>) -> Result<(), StoreError> {
    let revision = Snapshot::take(client)?.revision();
    match client.call(Compact {
        revision,
        physical: true,
    }) {
        Err(error) if error.backend() == Some(&BackendError::Compacted) => Ok(()),
        result => result,
    }
}

pub(super) fn discard_history_if_large(client: &Arc<Client>) -> Result<(), StoreError> {
    match client.call(MemberStatus {})?.db_size_in_use > AUTO_COMPACT_BYTES {
        true => discard_history(client),
        false => Ok(()),
    }
}

/// Deletes garbage and history, defragments each member, and clears the out-of-space alarm. Uses neither the lock nor
/// transactions, because a full etcd refuses both.
pub(in crate::store) fn compact(client: &Arc<Client>) -> Result<Compacted, StoreError> {
    let before = client.call(MemberStatus {})?.db_size;
    let snapshot = Snapshot::take(client)?;
    match snapshot.require_store() {
        Ok(()) | Err(StoreError::Missing { .. }) => {}
        Err(error) => return Err(error),
    }
    let garbage = snapshot.inventory()?.garbage;
    // In this order, the checks prove that the writer of any uncommitted key has ended without publishing it.
    if lock::read(client)?.is_none() && Snapshot::take(client)?.stored_root == snapshot.stored_root
    {
        for ranges in garbage.chunks(CONCURRENT_DELETES) {
            client.call_all(ranges.to_vec())?;
        }
    }
    discard_history(client)?;
    client.call_each(Defragment {}, MEMBER_TIMEOUT)?;
    for raised in client.call(Alarm::default())?.alarms {
        if raised.alarm == Alarm::NO_SPACE {
            client.call(Alarm {
                action: Alarm::DEACTIVATE,
                member: raised.member,
                alarm: raised.alarm,
            })?;
        }
    }
    let after = client.call(MemberStatus {})?.db_size;
    Ok(Compacted { before, after })
}
