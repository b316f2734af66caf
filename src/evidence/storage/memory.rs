//! In-memory storage with fault injection, for tests.

use std::collections::VecDeque;
use std::time::Duration;

use super::{PublishError, Snapshot, StatusStore, StorageError, Version};
use crate::evidence::Document;

/// A fault to inject into one `publish` call.
#[derive(Debug, Clone)]
pub enum Fault {
    /// The call succeeds.
    None,
    /// Another writer publishes this document first.
    Overtaken(Box<Document>),
    /// The call fails before writing.
    FailBefore,
    /// The call fails after writing.
    FailAfter,
    /// The call returns the previous state without writing.
    ShowsOld,
}

/// In-memory storage.
#[derive(Debug, Default)]
pub struct MemoryStatusStore {
    pub document: Option<Document>,
    /// Faults for the next `publish` calls. Later calls succeed.
    pub faults: VecDeque<Fault>,
    /// Whether reading fails.
    pub unreadable: bool,
    pub reads: u64,
    pub writes: u64,
}

impl MemoryStatusStore {
    fn stored(&self) -> Snapshot {
        let version = match self.document {
            None => Version::Absent,
            Some(_) => Version::At(self.writes.to_string().into()),
        };
        Snapshot {
            document: self.document.clone(),
            version,
        }
    }

    fn write(&mut self, document: &Document) {
        self.document = Some(document.clone());
        self.writes += 1;
    }
}

impl StatusStore for MemoryStatusStore {
    fn read(&mut self, _within: Duration) -> Result<Snapshot, StorageError> {
        self.reads += 1;
        if self.unreadable {
            return Err(StorageError::Simulated);
        }
        Ok(self.stored())
    }

    fn publish(
        &mut self,
        document: &Document,
        expected: &Version,
        _within: Duration,
    ) -> Result<Snapshot, PublishError> {
        let before = self.stored();
        match self.faults.pop_front().unwrap_or(Fault::None) {
            Fault::Overtaken(other) => self.write(&other),
            Fault::FailBefore => return Err(StorageError::Simulated.into()),
            Fault::FailAfter => {
                self.write(document);
                return Err(StorageError::Simulated.into());
            }
            Fault::ShowsOld => return Ok(before),
            Fault::None => {}
        }
        if self.stored().version != *expected {
            return Err(PublishError::Conflict);
        }
        self.write(document);
        Ok(self.stored())
    }
}
