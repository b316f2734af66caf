//! Atomic commits of any size.
//!
//! A commit writes its rows under the next version, which readers ignore, and publishes them by updating the root. It
//! then deletes the superseded versions. These steps share one transaction if they fit. Every transaction is
//! conditional on the lock and the root.

use prost::Message as _;

use super::layout::Root;
use super::lock::LeaseLock;
use super::proto::{Compare, DeleteRange, Operation, Put, Txn};
use super::snapshot::Snapshot;
use crate::store::record::FORMAT;
use crate::store::{BackendError, StoreError};

/// etcd's defaults are 128 operations and 1.5 MiB.
const MAX_OPERATIONS: usize = 120;
const MAX_REQUEST_BYTES: usize = 1024 * 1024;

pub(super) struct Commit<'a> {
    lock: &'a LeaseLock,
    /// The root that [`Self::publish`] writes.
    pub root: Root,
    expected_root: Option<Vec<u8>>,
    pending: Vec<Operation>,
    pending_bytes: usize,
    pending_root: Option<Vec<u8>>,
}

impl<'a> Commit<'a> {
    pub fn after(snapshot: &Snapshot, lock: &'a LeaseLock) -> Self {
        Self {
            lock,
            root: Root {
                format: FORMAT,
                version: snapshot.root.version.saturating_add(1),
                writer: lock.lease,
                ..snapshot.root.clone()
            },
            expected_root: snapshot.stored_root.clone(),
            pending: Vec::new(),
            pending_bytes: 0,
            pending_root: None,
        }
    }

    /// Writes an empty root if there is none, so that an interrupted first commit does not look like a lost root.
    pub fn initialize(&mut self) -> Result<(), StoreError> {
        if self.expected_root.is_none() {
            self.put_root(&Root {
                format: FORMAT,
                ..Root::default()
            })?;
        }
        self.flush()
    }

    /// Stages a row. `None` deletes it.
    pub fn put(&mut self, name: &str, row: Option<&[u8]>) -> Result<(), StoreError> {
        let puts = self.lock.client.layout.puts(&self.root, name, row);
        puts.into_iter().try_for_each(|put| self.push(put.into()))
    }

    /// Makes the staged rows visible, and deletes `superseded`.
    pub fn publish(&mut self, superseded: Vec<DeleteRange>) -> Result<(), StoreError> {
        self.put_root(&self.root.clone())?;
        self.delete(superseded)
    }

    /// Deletes the ranges and sends all pending operations.
    pub fn delete(&mut self, ranges: Vec<DeleteRange>) -> Result<(), StoreError> {
        ranges
            .into_iter()
            .try_for_each(|range| self.push(range.into()))?;
        self.flush()
    }

    fn put_root(&mut self, root: &Root) -> Result<(), StoreError> {
        // Numbers and strings always serialize.
        let value = serde_json::to_vec(root).unwrap_or_default();
        self.push(
            Put {
                key: self.lock.client.layout.root(),
                value: value.clone(),
                lease: 0,
            }
            .into(),
        )?;
        self.pending_root = Some(value);
        Ok(())
    }

    fn push(&mut self, operation: Operation) -> Result<(), StoreError> {
        let bytes = operation.encoded_len();
        if self.pending.len() == MAX_OPERATIONS || self.pending_bytes + bytes > MAX_REQUEST_BYTES {
            self.flush()?;
        }
        self.pending_bytes += bytes;
        self.pending.push(operation);
        Ok(())
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let client = &self.lock.client;
        let root_is_unchanged = match &self.expected_root {
            Some(root) => Compare::has_value(client.layout.root(), root.clone()),
            None => Compare::is_absent(client.layout.root()),
        };
        self.pending_bytes = 0;
        let response = client.call(Txn {
            compare: vec![
                Compare::has_lease(client.layout.lock(), self.lock.lease),
                root_is_unchanged,
            ],
            success: std::mem::take(&mut self.pending),
        })?;
        let mut is_applied = response.succeeded;
        if let Some(root) = self.pending_root.take() {
            self.expected_root = Some(root);
            // A retry fails its comparison if the first attempt was applied and only the response was lost.
            is_applied = is_applied || Snapshot::take(client)?.stored_root == self.expected_root;
        }
        if is_applied {
            Ok(())
        } else {
            Err(BackendError::LockLost.at(&client.path))
        }
    }
}
