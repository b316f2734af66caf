//! Writes an object of unknown size as a multipart upload, with a few parts in memory.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::Arc;

use bytes::Bytes;
use object_store::multipart::{MultipartStore as _, PartId};
use object_store::path::Path as Key;
use tokio::task::JoinHandle;

use super::bucket::{self, Bucket, MIN_BYTES_PER_SECOND, wait};
use super::error::Failure;

/// Some servers require all parts but the last to have one size.
const PART_BYTES: usize = 10 << 20;
/// S3's limit.
const MAX_PARTS: usize = 10_000;
const CONCURRENT_PARTS: usize = 3;
/// Includes the random key of an age stream, and so tells this upload from any other.
const FINGERPRINT_BYTES: usize = 1024;

/// The object appears with [`Self::finish`]. An upload that is dropped before is aborted.
pub(crate) struct Upload {
    target: Arc<Target>,
    pending: Vec<u8>,
    sending: VecDeque<JoinHandle<Result<PartId, Failure>>>,
    sent: Vec<PartId>,
    fingerprint: Vec<u8>,
    failure: Option<Failure>,
    is_finished: bool,
}

struct Target {
    bucket: Arc<Bucket>,
    key: Key,
    id: String,
}

impl Upload {
    pub(super) fn start(bucket: Arc<Bucket>, name: &str) -> Result<Self, Failure> {
        let key = bucket.key(name);
        Ok(Self {
            target: Arc::new(wait(Target::create(bucket, key))?),
            pending: Vec::new(),
            sending: VecDeque::new(),
            sent: Vec::new(),
            fingerprint: Vec::new(),
            failure: None,
            is_finished: false,
        })
    }

    /// The request that failed, which the producer of the bytes reports as its own failure.
    pub fn failure(&self) -> Option<io::Error> {
        self.failure.clone().map(io::Error::from)
    }

    pub fn finish(mut self) -> io::Result<()> {
        self.send_pending()?;
        self.wait_for_parts(0)?;
        let parts = std::mem::take(&mut self.sent);
        match wait(Arc::clone(&self.target).complete(parts)) {
            // A retry gets this answer if only the response to the first attempt was lost.
            Err(failure) if failure.code() == "NoSuchUpload" && self.is_stored()? => {}
            result => result?,
        }
        self.is_finished = true;
        Ok(())
    }

    /// An earlier object may have the same name and size.
    fn is_stored(&self) -> Result<bool, Failure> {
        let Target { bucket, key, .. } = &*self.target;
        let found = bucket.get_range(key.as_ref(), 0..self.fingerprint.len() as u64)?;
        Ok(found.is_some_and(|found| found.bytes == self.fingerprint))
    }

    fn send_pending(&mut self) -> Result<(), Failure> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        self.wait_for_parts(CONCURRENT_PARTS - 1)?;
        let index = self.sent.len() + self.sending.len();
        if index == MAX_PARTS {
            let limit = MAX_PARTS * (PART_BYTES >> 20) / 1024;
            return Err(Failure::Other(format!("the object exceeds {limit} GiB")));
        }
        let bytes = Bytes::from(std::mem::take(&mut self.pending));
        if index == 0 {
            self.fingerprint = bytes.iter().take(FINGERPRINT_BYTES).copied().collect();
        }
        let request = Arc::clone(&self.target).put_part(index, bytes);
        self.sending.push_back(bucket::runtime()?.spawn(request));
        Ok(())
    }

    fn wait_for_parts(&mut self, remaining: usize) -> Result<(), Failure> {
        while self.sending.len() > remaining
            && let Some(task) = self.sending.pop_front()
        {
            let stopped = |error: tokio::task::JoinError| Failure::Other(error.to_string());
            let part = wait(async move { task.await.map_err(stopped)? })?;
            self.sent.push(part);
        }
        Ok(())
    }
}

impl Write for Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.pending.len() == PART_BYTES {
            let sent = self.send_pending();
            sent.inspect_err(|failure| self.failure = Some(failure.clone()))?;
        }
        let room = PART_BYTES - self.pending.len();
        self.pending.reserve_exact(room);
        self.pending.write(bytes.get(..room).unwrap_or(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if !self.is_finished {
            self.sending.iter().for_each(JoinHandle::abort);
            // After a failure, only the bucket's lifecycle rule deletes the parts.
            let _ = wait(Arc::clone(&self.target).abort());
        }
    }
}

impl Target {
    async fn create(bucket: Arc<Bucket>, key: Key) -> Result<Self, Failure> {
        let request = || bucket.settings.store.create_multipart(&key);
        let id = bucket.send(0, request).await?;
        Ok(Self { bucket, key, id })
    }

    async fn put_part(self: Arc<Self>, index: usize, bytes: Bytes) -> Result<PartId, Failure> {
        let store = &self.bucket.settings.store;
        let request = || store.put_part(&self.key, &self.id, index, bytes.clone().into());
        // The parts share the link.
        let transfer_bytes = (bytes.len() * CONCURRENT_PARTS) as u64;
        self.bucket.send(transfer_bytes, request).await
    }

    async fn complete(self: Arc<Self>, parts: Vec<PartId>) -> Result<(), Failure> {
        let store = &self.bucket.settings.store;
        let request = || store.complete_multipart(&self.key, &self.id, parts.clone());
        // The server gets a second for each part.
        let transfer_bytes = parts.len() as u64 * MIN_BYTES_PER_SECOND;
        self.bucket.send(transfer_bytes, request).await.map(drop)
    }

    async fn abort(self: Arc<Self>) -> Result<(), Failure> {
        let store = &self.bucket.settings.store;
        let request = || store.abort_multipart(&self.key, &self.id);
        self.bucket.send(0, request).await
    }
}
