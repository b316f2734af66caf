//! Reclaims space. By default, etcd keeps every old revision until its database is full.

use std::sync::Arc;
use std::time::Duration;

use super::client::{Client, MemberReply};
use super::lock;
use super::proto::{Alarm, Compact, Defragment, MemberStatus};
use super::snapshot::Snapshot;
use crate::store::{BackendError, Compacted, StoreError};

/// Compaction and defragmentation take time in proportion to the database's size.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(300);
const CONCURRENT_DELETES: usize = 64;

/// Discards the cluster's old revisions, and waits until one member has freed their space.
pub(super) fn discard_history(client: &Arc<Client>) -> Result<(), StoreError> {
    let revision = Snapshot::take(client)?.revision();
    match compact_member(client, client.preferred_member(), revision)? {
        MemberReply::Failed(cause) => {
            Err(BackendError::Other(format!("compaction failed on {cause}")).at(&client.path))
        }
        MemberReply::Done | MemberReply::Learner => Ok(()),
    }
}

/// A repeated compaction is rejected, but only after the member has finished the first.
fn compact_member(
    client: &Arc<Client>,
    member: usize,
    revision: i64,
) -> Result<MemberReply, StoreError> {
    let request = Compact {
        revision,
        physical: true,
    };
    match client.call_member(member, request, MEMBER_TIMEOUT) {
        Err(error) if error.backend() == Some(&BackendError::Compacted) => Ok(MemberReply::Done),
        result => result,
    }
}

fn shrink_member(
    client: &Arc<Client>,
    member: usize,
    revision: i64,
) -> Result<MemberReply, StoreError> {
    // A member that hangs gets only the ordinary timeout.
    let mut reply = client.call_member(member, MemberStatus {}, client.settings.timeout)?;
    if matches!(reply, MemberReply::Done) {
        reply = compact_member(client, member, revision)?;
    }
    match reply {
        MemberReply::Failed(_) => Ok(reply),
        _ => client.call_member(member, Defragment {}, MEMBER_TIMEOUT),
    }
}

/// Deletes garbage and history, defragments each member, and clears the out-of-space alarm. Uses neither the lock nor
/// transactions, because a full etcd refuses both. Like `etcdctl defrag`, reports failed members after trying all.
pub(in crate::store) fn compact(client: &Arc<Client>) -> Result<Compacted, StoreError> {
    let snapshot = Snapshot::take(client)?;
    let before = client.call(MemberStatus {})?.db_size;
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
    let revision = Snapshot::take(client)?.revision();
    let mut failures = Vec::new();
    for member in 0..client.member_count() {
        if let MemberReply::Failed(cause) = shrink_member(client, member, revision)? {
            failures.push(cause);
        }
    }
    for raised in client.call(Alarm::default())?.alarms {
        if raised.alarm == Alarm::NO_SPACE {
            client.call(Alarm {
                action: Alarm::DEACTIVATE,
                member: raised.member,
                alarm: raised.alarm,
            })?;
        }
    }
    if !failures.is_empty() {
        return Err(BackendError::PartlyCompacted(failures.join("; ")).at(&client.path));
    }
    let after = client.call(MemberStatus {})?.db_size;
    Ok(Compacted { before, after })
}
