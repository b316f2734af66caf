//! Reads an object of any size by ranges.

use std::io::{self, Read, Seek, SeekFrom};
use std::sync::{Arc, Mutex};

use bytes::Bytes;

use super::bucket::Bucket;
use super::error::Failure;
use crate::types::sync::MutexExt as _;

/// Enough for a usual index, and for the header of an age stream.
const FIRST_RANGE_BYTES: u64 = 64 << 10;
const RANGE_BYTES: u64 = 8 << 20;

/// One version of an object. A read fails once the object was replaced.
pub(crate) struct StoredObject {
    bucket: Arc<Bucket>,
    key: String,
    size: u64,
    etag: Option<String>,
    first_range: Bytes,
    /// The range that any reader has fetched last, with its offset. The next entry of an archive often starts in it.
    last_range: Mutex<(u64, Bytes)>,
}

pub(crate) struct ObjectReader<'a> {
    object: &'a StoredObject,
    position: u64,
    /// The range that was read last, and its offset.
    range: Bytes,
    range_start: u64,
    failure: Option<Failure>,
}

impl StoredObject {
    pub(super) fn open(bucket: Arc<Bucket>, key: String) -> io::Result<Self> {
        let found = match bucket.get_range(&key, 0..FIRST_RANGE_BYTES) {
            // The bucket works, but a lifecycle rule has archived this object.
            Err(failure) if failure.code() == "InvalidObjectState" => {
                return Err(io::Error::other(failure.to_string()));
            }
            found => found?,
        };
        let missing = || io::Error::new(io::ErrorKind::NotFound, "the object is missing or empty");
        let found = found.ok_or_else(missing)?;
        Ok(Self {
            bucket,
            key,
            size: found.size,
            etag: found.etag,
            first_range: found.bytes,
            last_range: Mutex::default(),
        })
    }

    pub fn reader(&self) -> ObjectReader<'_> {
        ObjectReader {
            object: self,
            position: 0,
            range: self.first_range.clone(),
            range_start: 0,
            failure: None,
        }
    }

    /// A range that has the byte at `position`, and its offset.
    fn range_with(&self, position: u64) -> Result<(u64, Bytes), Failure> {
        let mut last = self.last_range.locked();
        if !(last.0..last.0 + last.1.len() as u64).contains(&position) {
            *last = (position, self.range_at(position)?);
        }
        Ok(last.clone())
    }

    fn range_at(&self, start: u64) -> Result<Bytes, Failure> {
        let end = self.size.min(start.saturating_add(RANGE_BYTES));
        match self.bucket.get_range(&self.key, start..end)? {
            Some(found) if found.etag == self.etag && found.bytes.len() as u64 == end - start => {
                Ok(found.bytes)
            }
            _ => Err(Failure::Other(
                "the object was replaced or deleted during the read".to_owned(),
            )),
        }
    }
}

impl ObjectReader<'_> {
    /// The request that failed, which a decoder above this reader reports as corrupt data.
    pub fn failure(&self) -> Option<io::Error> {
        self.failure.clone().map(io::Error::from)
    }

    fn buffered(&self) -> &[u8] {
        let offset = self.position.checked_sub(self.range_start);
        let offset = offset.and_then(|offset| usize::try_from(offset).ok());
        let rest = offset.and_then(|offset| self.range.get(offset..));
        rest.unwrap_or_default()
    }
}

impl Read for ObjectReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.buffered().is_empty() && self.position < self.object.size {
            let range = self.object.range_with(self.position);
            (self.range_start, self.range) =
                range.inspect_err(|failure| self.failure = Some(failure.clone()))?;
        }
        let count = self.buffered().read(buffer)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl Seek for ObjectReader<'_> {
    fn seek(&mut self, target: SeekFrom) -> io::Result<u64> {
        let position = match target {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
            SeekFrom::End(offset) => self.object.size.checked_add_signed(offset),
        };
        self.position = position.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}
