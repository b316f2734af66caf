//! Keeps etcd below its space quota, or warns while there is still time to act.

use std::sync::Arc;

use super::client::Client;
use super::maintenance::discard_history;
use super::metrics::gauge;
use super::proto::{MemberStatus, Range};
use super::snapshot::Snapshot;
use crate::store::{BackendError, StoreError};

const MIB: u64 = 1024 * 1024;
/// The quota of an etcd that reports none, or zero.
const DEFAULT_QUOTA: u64 = 2048 * MIB;
/// Each of our revisions has at most 1 MiB, so these fill at most a quarter of the default quota.
const MAX_UNMEASURED_REVISIONS: i64 = 512;
const AUTO_COMPACTION: &str = "start etcd with `--auto-compaction-retention=1h`";

/// One member's database, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Usage {
    /// The file's size, to which the quota applies. Only defragmentation reduces it.
    size: u64,
    /// The size without the free pages.
    in_use: u64,
    quota: u64,
}

impl Usage {
    /// Only root may ask a current etcd for its status, and the status has no quota before 3.6.
    fn measure(client: &Arc<Client>) -> Option<Self> {
        let status = client.call(MemberStatus {}).ok();
        let status = status.map(|status| (status.db_size, status.db_size_in_use, status.quota));
        let reported = status.map(|(size, in_use, quota)| Self::new(size, in_use, quota));
        match status {
            Some((.., quota)) if quota != 0 => reported,
            _ => client
                .metrics()
                .and_then(|metrics| Self::from_metrics(&metrics))
                .or(reported),
        }
    }

    /// A negative quota disables the limit.
    fn new(size: u64, in_use: u64, quota: i64) -> Self {
        let quota = match quota {
            0 => DEFAULT_QUOTA,
            _ => u64::try_from(quota).unwrap_or(u64::MAX),
        };
        Self {
            size,
            in_use,
            quota,
        }
    }

    fn from_metrics(metrics: &str) -> Option<Self> {
        let bytes = |name| u64::try_from(gauge(metrics, name)?).ok();
        Some(Self::new(
            bytes("etcd_mvcc_db_total_size_in_bytes")?,
            bytes("etcd_mvcc_db_total_size_in_use_in_bytes")?,
            gauge(metrics, "etcd_server_quota_backend_bytes")?,
        ))
    }

    fn needs_compaction(self) -> bool {
        self.in_use > self.quota / 2
    }

    fn is_nearly_full(self) -> bool {
        self.size > self.quota / 4 * 3
    }

    fn describe(self) -> String {
        format!(
            "etcd's database fills {}% of its quota of {} MiB",
            self.size.saturating_mul(100) / self.quota.max(1),
            self.quota.div_ceil(MIB)
        )
    }
}

/// Discards old revisions once they fill half of the quota. Returns a warning if etcd may fill up all the same.
pub(super) fn maintain(client: &Arc<Client>) -> Option<String> {
    let Some(usage) = Usage::measure(client) else {
        return keeps_long_history(client).ok()?.then(|| {
            format!(
                "etcd keeps old revisions and refuses all writes once they fill its quota, but this user can read \
                 neither its status nor /metrics: {AUTO_COMPACTION}"
            )
        });
    };
    if usage.needs_compaction()
        && let Err(error) = discard_history(client)
    {
        return Some(format!(
            "{}, and its old revisions were not discarded ({}); a full etcd refuses all writes, rollbacks too: \
             {AUTO_COMPACTION}, or run `grid store compact` with etcd's root role",
            usage.describe(),
            error.to_backend()
        ));
    }
    usage.is_nearly_full().then(|| {
        format!(
            "{}; a full etcd refuses all writes, rollbacks too: run `grid store compact`, and raise etcd's \
             `--quota-backend-bytes` if that frees too little",
            usage.describe()
        )
    })
}

/// Discards the revisions that a replaced data key decrypts. Returns a warning if they remain.
pub(super) fn discard_old_key(client: &Arc<Client>) -> Option<String> {
    let error = discard_history(client).err()?;
    Some(format!(
        "a removed recipient can still decrypt etcd's old revisions, which were not discarded ({}): run \
         `grid store compact` with etcd's root role",
        error.to_backend()
    ))
}

/// Whether etcd was never compacted, or not for many revisions. Needs only read access to the prefix.
fn keeps_long_history(client: &Arc<Client>) -> Result<bool, StoreError> {
    let current = Snapshot::take(client)?.revision();
    match client.call(Range {
        revision: current.saturating_sub(MAX_UNMEASURED_REVISIONS).max(1),
        ..Range::key(client.layout.root())
    }) {
        Err(error) if error.backend() == Some(&BackendError::Compacted) => Ok(false),
        other => other.map(|_| true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn usage(quota: &str) -> Option<Usage> {
        Usage::from_metrics(&format!(
            "# HELP etcd_server_quota_backend_bytes Quota.\netcd_mvcc_db_total_size_in_bytes 1.7e+09\n\
             etcd_mvcc_db_total_size_in_use_in_bytes 1.2e+09\netcd_server_quota_backend_bytes {quota}\n"
        ))
    }

    #[test]
    fn thresholds_follow_the_reported_quota() {
        for (quota, is_over) in [
            ("2.147483648e+09", true),
            ("0", true),
            ("8.589934592e+09", false),
            ("-1", false),
        ] {
            let usage = usage(quota).unwrap();
            assert_eq!(usage.needs_compaction(), is_over, "{quota}");
            assert_eq!(usage.is_nearly_full(), is_over, "{quota}");
        }
        assert_eq!(usage("NaN"), None);
    }
}
