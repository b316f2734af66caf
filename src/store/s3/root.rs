//! The root object: a line of JSON, the newest layer, and the SHA-256 of both.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use serde::{Deserialize, Serialize};

use super::layer::{self, Layer, PackId};
use crate::store::error::damaged;
use crate::store::{Holder, StoreError};
use crate::types::{Digest, FormatHeader};

pub(super) const ROOT: &str = "@root";
const FORMAT: u32 = 1;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Root {
    /// Raised by every write, because equal bodies have equal ETags.
    pub counter: u64,
    pub lock: Option<LockRecord>,
    /// Changes whenever all rows are replaced. `None` until the store is created.
    pub epoch: Option<u64>,
    pub moved_to: Option<String>,
    /// Oldest first.
    pub layers: Vec<LayerPack>,
    /// The size of each pack of rows.
    pub packs: BTreeMap<PackId, u64>,
    /// The server's time at which each pack became unreferenced, in Unix seconds.
    pub retired: BTreeMap<PackId, i64>,
    /// The changes since the newest layer. Keeping them here makes a small commit one request.
    #[serde(skip)]
    pub tail: Arc<Layer>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct LockRecord {
    /// Distinguishes acquisitions.
    pub id: u64,
    pub holder: Holder,
    /// The lock expires when the root is older than this.
    pub lease_seconds: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LayerPack {
    pub id: PackId,
    pub bytes: u64,
    pub sha256: Digest,
}

#[derive(Serialize)]
struct Header<'a> {
    format: u32,
    #[serde(flatten)]
    root: &'a Root,
}

impl Root {
    pub fn referenced(&self) -> BTreeSet<PackId> {
        let layers = self.layers.iter().map(|layer| layer.id);
        layers.chain(self.packs.keys().copied()).collect()
    }

    pub fn is_locked_by(&self, id: u64) -> bool {
        self.lock.as_ref().is_some_and(|lock| lock.id == id)
    }

    pub fn encode(&self) -> Bytes {
        let header = Header {
            format: FORMAT,
            root: self,
        };
        // Numbers and strings always serialize.
        let mut bytes = serde_json::to_vec(&header).unwrap_or_default();
        bytes.push(b'\n');
        layer::encode(&self.tail, &mut bytes);
        let checksum = digest(&SHA256, &bytes);
        bytes.extend_from_slice(checksum.as_ref());
        bytes.into()
    }

    /// `None` if the object is damaged. Another format is an error, so that nothing overwrites it.
    pub fn decode(bytes: &Bytes) -> Result<Option<Self>, StoreError> {
        let line = bytes
            .split(|byte| *byte == b'\n')
            .next()
            .unwrap_or_default();
        if let Ok(FormatHeader { format }) = serde_json::from_slice(line)
            && format != FORMAT
        {
            return Err(StoreError::Format {
                record: ROOT.to_owned(),
                why: format!("format {format}, expected {FORMAT}"),
            });
        }
        let decode = || {
            let (body, checksum) = bytes.split_last_chunk::<SHA256_OUTPUT_LEN>()?;
            if digest(&SHA256, body).as_ref() != checksum.as_slice() {
                return None;
            }
            let mut root: Self = serde_json::from_slice(line).ok()?;
            root.tail = Arc::new(layer::decode(bytes.slice_ref(body.get(line.len() + 1..)?))?);
            if let Some(lock) = &mut root.lock {
                lock.holder = lock.holder.clone().cleaned();
            }
            Some(root)
        };
        Ok(decode())
    }
}

/// The root object as it was read or written.
#[derive(Debug, Clone, Default)]
pub(super) struct RootVersion {
    /// Empty if the object is absent or damaged.
    pub root: Root,
    /// `None` if the object is absent.
    pub etag: Option<String>,
    pub damage: Option<&'static str>,
    /// The time since the last write, by the server's clock.
    pub age_seconds: i64,
}

impl RootVersion {
    pub fn has_store(&self, path: &Path) -> Result<bool, StoreError> {
        match self.damage {
            Some(why) => Err(damaged(path, why)),
            None => Ok(self.root.epoch.is_some()),
        }
    }

    /// The holder of an unexpired lock. The server's times are whole seconds, so an age equal to the lease proves nothing.
    pub fn holder(&self) -> Option<&Holder> {
        let lock = self.root.lock.as_ref()?;
        (self.age_seconds <= i64::from(lock.lease_seconds)).then_some(&lock.holder)
    }
}
