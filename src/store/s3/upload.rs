//! Writes an object of unknown size as a multipart upload, with a few parts in memory.
//!
//! A full queue slows the writer down instead of blocking it, because a dump that stands still loses its connections.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use bytes::Bytes;
use object_store::PutPayload;
use object_store::multipart::{MultipartStore as _, PartId};
use object_store::path::Path as Key;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

use super::bucket::{self, Bucket, MIN_BYTES_PER_SECOND, wait};
use super::error::Failure;

/// Some servers require all parts but the last to have one size.
const PART_BYTES: usize = 10 << 20;
/// S3's limit.
const MAX_PARTS: usize = 10_000;
const CONCURRENT_PARTS: usize = 3;
/// At the slowest supported rate, the queue fills no sooner than the concurrent parts are sent.
const MAX_QUEUED_PARTS: usize = 2 * CONCURRENT_PARTS;
/// The unit in which writes are slowed down, and in which the progress of a part shows.
const STEP_BYTES: usize = 32 << 10;
/// Two minutes, with the default timeout.
const TIMEOUTS_PER_STALL: u32 = 6;
/// AWS documents that a completion can take several minutes.
const COMPLETION_TIMEOUT: Duration = Duration::from_mins(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Includes the random key of an age stream, and so tells this upload from any other.
const FINGERPRINT_BYTES: usize = 1024;

/// The conditions that end an upload before its requests time out.
#[derive(Clone, Copy)]
pub(crate) struct Patience<'a> {
    pub is_interrupted: &'a dyn Fn() -> bool,
    /// Whether a service is stopped during the writes, so that they must fail if the bucket stalls.
    pub is_urgent: bool,
}

type PartResult = (usize, Result<PartId, Failure>);

/// The object appears with [`Self::finish`]. An upload that is dropped before is aborted.
pub(crate) struct Upload<'a> {
    target: Arc<Target>,
    patience: Patience<'a>,
    pending: Vec<u8>,
    next_part: usize,
    queued: BTreeMap<usize, JoinHandle<()>>,
    results: (mpsc::Sender<PartResult>, mpsc::Receiver<PartResult>),
    sent: BTreeMap<usize, PartId>,
    /// The time of the last progress, and the bytes that were sent by then.
    progress: (Instant, u64),
    fingerprint: Vec<u8>,
    failure: Option<Failure>,
    is_finished: bool,
}

struct Target {
    bucket: Arc<Bucket>,
    key: Key,
    id: String,
    slots: Semaphore,
}

impl<'a> Upload<'a> {
    pub(super) fn start(
        bucket: Arc<Bucket>,
        name: &str,
        patience: Patience<'a>,
    ) -> Result<Self, Failure> {
        let key = bucket.key(name);
        Ok(Self::new(wait(Target::create(bucket, key))?, patience))
    }

    fn new(target: Target, patience: Patience<'a>) -> Self {
        Self {
            target: Arc::new(target),
            patience,
            pending: Vec::new(),
            next_part: 0,
            queued: BTreeMap::new(),
            results: mpsc::channel(),
            sent: BTreeMap::new(),
            progress: (Instant::now(), 0),
            fingerprint: Vec::new(),
            failure: None,
            is_finished: false,
        }
    }

    /// The request that failed, which the producer of the bytes reports as its own failure.
    pub fn failure(&self) -> Option<io::Error> {
        self.failure.clone().map(io::Error::from)
    }

    pub fn finish(mut self) -> io::Result<()> {
        self.patience.is_urgent = false;
        self.send_pending()?;
        self.wait_for_parts(0)?;
        match self.complete()? {
            // A retry gets this answer if only the response to the first attempt was lost.
            Err(failure) if failure.code() == "NoSuchUpload" && self.is_stored()? => {}
            result => result?,
        }
        self.is_finished = true;
        Ok(())
    }

    /// The outer error is an interruption.
    fn complete(&mut self) -> io::Result<Result<(), Failure>> {
        let parts = std::mem::take(&mut self.sent).into_values().collect();
        let request = Arc::clone(&self.target).complete(parts);
        let (sender, receiver) = mpsc::channel();
        let task = bucket::runtime()?.spawn(async move { drop(sender.send(request.await)) });
        loop {
            match receiver.recv_timeout(POLL_INTERVAL) {
                Err(mpsc::RecvTimeoutError::Timeout) => {
                    self.check_interruption().inspect_err(|_| task.abort())?
                }
                result => return result.map_err(io::Error::other),
            }
        }
    }

    /// An earlier object may have the same name and size.
    fn is_stored(&self) -> Result<bool, Failure> {
        let Target { bucket, key, .. } = &*self.target;
        let found = bucket.get_range(key.as_ref(), 0..self.fingerprint.len() as u64)?;
        Ok(found.is_some_and(|found| found.bytes == self.fingerprint))
    }

    fn send_pending(&mut self) -> io::Result<()> {
        self.wait_for_parts(MAX_QUEUED_PARTS - 1)?;
        let index = self.next_part;
        // The bucket still takes other objects, so this is none of its failures.
        if index == MAX_PARTS {
            let limit = MAX_PARTS * (PART_BYTES >> 20) / 1024;
            let cause = format!("an archive in a bucket can have at most {limit} GiB");
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, cause));
        }
        let bytes = Bytes::from(std::mem::take(&mut self.pending));
        if index == 0 {
            self.fingerprint = bytes.iter().take(FINGERPRINT_BYTES).copied().collect();
        }
        if self.queued.is_empty() {
            self.progress.0 = Instant::now();
        }
        let (target, results) = (Arc::clone(&self.target), self.results.0.clone());
        let request =
            async move { drop(results.send((index, target.put_part(index, bytes).await))) };
        self.queued.insert(index, bucket::runtime()?.spawn(request));
        self.next_part += 1;
        Ok(())
    }

    fn wait_for_parts(&mut self, remaining: usize) -> io::Result<()> {
        self.collect_part(Duration::ZERO)?;
        while self.queued.len() > remaining {
            self.collect_part(POLL_INTERVAL)?;
            self.check_interruption()?;
        }
        Ok(())
    }

    /// Waits at most `limit` for a part to end.
    fn collect_part(&mut self, limit: Duration) -> Result<(), Failure> {
        if let Ok((index, result)) = self.results.1.recv_timeout(limit) {
            self.queued.remove(&index);
            self.progress.0 = Instant::now();
            match result {
                Ok(part) => _ = self.sent.insert(index, part),
                Err(failure) => _ = self.failure.get_or_insert(failure),
            }
        }
        if self.failure.is_none() {
            self.failure = self.detect_stall();
        }
        self.failure.clone().map_or(Ok(()), Err)
    }

    fn detect_stall(&mut self) -> Option<Failure> {
        let settings = &self.target.bucket.settings;
        let sent_bytes = settings.transport.sent_bytes();
        if sent_bytes != self.progress.1 {
            self.progress = (Instant::now(), sent_bytes);
        }
        let limit = settings.timeout * TIMEOUTS_PER_STALL;
        let is_stalled = !self.queued.is_empty() && self.progress.0.elapsed() > limit;
        (is_stalled && self.patience.is_urgent)
            .then(|| Failure::Network(format!("no progress for {} s", limit.as_secs())))
    }

    fn check_interruption(&self) -> io::Result<()> {
        if (self.patience.is_interrupted)() {
            Err(io::Error::other("interrupted"))
        } else {
            Ok(())
        }
    }
}

impl Write for Upload<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.pending.len() == PART_BYTES {
            self.send_pending()?;
        }
        let room = PART_BYTES - self.pending.len();
        let mut count = room.min(bytes.len());
        let mut delay = Duration::ZERO;
        if self.queued.len() > CONCURRENT_PARTS {
            self.check_interruption()?;
            count = count.min(STEP_BYTES);
            delay = Duration::from_micros(count as u64 * 1_000_000 / MIN_BYTES_PER_SECOND);
        }
        self.collect_part(delay)?;
        self.pending.reserve_exact(room);
        self.pending.write(bytes.get(..count).unwrap_or(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Upload<'_> {
    fn drop(&mut self) {
        if !self.is_finished {
            self.queued.values().for_each(JoinHandle::abort);
            // After a failure, only the bucket's lifecycle rule deletes the parts.
            let _ = wait(Arc::clone(&self.target).abort());
        }
    }
}

impl Target {
    fn new(bucket: Arc<Bucket>, key: Key, id: String) -> Self {
        Self {
            bucket,
            key,
            id,
            slots: Semaphore::new(CONCURRENT_PARTS),
        }
    }

    async fn create(bucket: Arc<Bucket>, key: Key) -> Result<Self, Failure> {
        let request = || bucket.settings.store.create_multipart(&key);
        let id = bucket.send(0, request).await?;
        Ok(Self::new(bucket, key, id))
    }

    async fn put_part(&self, index: usize, bytes: Bytes) -> Result<PartId, Failure> {
        let _slot = self.slots.acquire().await;
        let store = &self.bucket.settings.store;
        let steps = bytes.chunks(STEP_BYTES).map(|step| bytes.slice_ref(step));
        let payload: PutPayload = steps.collect();
        let request = || store.put_part(&self.key, &self.id, index, payload.clone());
        // The parts share the link.
        let transfer_bytes = (bytes.len() * CONCURRENT_PARTS) as u64;
        self.bucket.send(transfer_bytes, request).await
    }

    async fn complete(self: Arc<Self>, parts: Vec<PartId>) -> Result<(), Failure> {
        let settings = &self.bucket.settings;
        let store = &settings.store;
        let request = || store.complete_multipart(&self.key, &self.id, parts.clone());
        // The server gets a second for each part.
        let limit = settings.timeout + Duration::from_secs(parts.len() as u64);
        let limit = limit.max(COMPLETION_TIMEOUT);
        self.bucket.send_slow(limit, request).await.map(drop)
    }

    async fn abort(self: Arc<Self>) -> Result<(), Failure> {
        let store = &self.bucket.settings.store;
        let request = || store.abort_multipart(&self.key, &self.id);
        self.bucket.send(0, request).await
    }
}

#[cfg(test)]
mod tests {
    use super::super::settings::Settings;
    use super::*;
    use crate::store::BackendError;

    #[test]
    fn an_oversized_object_is_no_failure_of_the_bucket() {
        let variables = |name: &str| match name {
            "AWS_ACCESS_KEY_ID" | "AWS_SECRET_ACCESS_KEY" => Some("key".to_owned()),
            _ => None,
        };
        let settings = Settings::read("b", &variables).unwrap();
        let bucket = Bucket::new("s3://b".into(), String::new(), settings);
        let patience = Patience {
            is_interrupted: &|| false,
            is_urgent: false,
        };
        let mut upload = Upload::new(Target::new(bucket, "a".into(), String::new()), patience);
        // No request is sent, not even an abort.
        (upload.next_part, upload.is_finished) = (MAX_PARTS, true);
        let error = upload.write_all(&vec![0; PART_BYTES + 1]).unwrap_err();
        assert!(error.to_string().contains("at most 97 GiB"), "{error}");
        assert!(BackendError::of(&error).is_none() && upload.failure().is_none());
    }
}
