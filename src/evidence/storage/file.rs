//! Stores the status document in one JSON file outside the releases.
//!
//! Publishing is a compare-and-swap under the file's lock. The file keeps its owner, so running `grid evidence clear`
//! as root does not lock out an unprivileged daemon.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::atomic_file::{AtomicFile, Lock, io_error};
use super::{PublishError, Snapshot, StatusStore, StorageError, Version};
use crate::evidence::Document;
use crate::evidence::document::{DocumentError, MAX_DOCUMENT_BYTES};
use crate::types::Digest;

const MODE: u32 = 0o640;

/// A status document in a file.
#[derive(Debug, Clone)]
pub struct FileStatusStore(AtomicFile);

impl FileStatusStore {
    /// Uses the file at `path`. The parent directory must exist; the file need not.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(AtomicFile::new(path, MODE, MAX_DOCUMENT_BYTES))
    }

    /// The path of the file.
    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// The unparsed content, or `None` if the file does not exist.
    pub(crate) fn bytes(&self) -> Result<Option<Vec<u8>>, StorageError> {
        self.0.bytes()
    }

    fn stored(&self) -> Result<Snapshot, StorageError> {
        let bytes = self.0.bytes()?;
        let version = version(bytes.as_deref());
        let document = bytes.map(|bytes| Document::from_json(&bytes)).transpose();
        let document = document.map_err(|source| self.unreadable(source))?;
        Ok(Snapshot { document, version })
    }

    fn unreadable(&self, source: DocumentError) -> StorageError {
        StorageError::Document {
            place: self.path().display().to_string(),
            source,
        }
    }
}

impl StatusStore for FileStatusStore {
    fn read(&mut self, _within: Duration) -> Result<Snapshot, StorageError> {
        self.stored()
    }

    fn publish(
        &mut self,
        document: &Document,
        expected: &Version,
        timeout: Duration,
    ) -> Result<Snapshot, PublishError> {
        let _locked = Lock::take(&self.0, timeout)?;
        if version(self.0.bytes()?.as_deref()) != *expected {
            return Err(PublishError::Conflict);
        }
        let json = document.to_json().map_err(io::Error::from);
        let json = json.map_err(io_error("failed to write", self.path()))?;
        self.0.replace(&json)?;
        Ok(self.stored()?)
    }
}

fn version(bytes: Option<&[u8]>) -> Version {
    bytes.map_or(Version::Absent, |bytes| {
        Version::At(Digest::of(bytes).to_string().into())
    })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use jiff::Timestamp;

    use super::*;
    use crate::evidence::{Epoch, Ledger, Report};
    use crate::types::Replica;

    const NONE: Duration = Duration::ZERO;

    fn document(sequence: u64) -> Document {
        let now = Timestamp::from_second(1_800_000_000).unwrap();
        let replica = Replica::new("gw-0").unwrap();
        let epoch = Epoch::from_bytes([1; 16]);
        let report = Report::new(epoch, sequence, 0, true, replica).unwrap();
        let mut ledger = Ledger::new();
        ledger.report(&report, now);
        Document::new(ledger, None, now)
    }

    fn store() -> (tempfile::TempDir, FileStatusStore) {
        let dir = tempfile::tempdir().unwrap();
        let store = FileStatusStore::new(dir.path().join("status.json"));
        (dir, store)
    }

    fn names(dir: &tempfile::TempDir) -> Vec<String> {
        let mut names: Vec<String> = fs::read_dir(dir.path())
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn published_document_round_trips_and_read_creates_no_files() {
        let (dir, mut store) = store();
        let empty = store.read(NONE).unwrap();
        assert_eq!((empty.document, &empty.version), (None, &Version::Absent));
        assert!(names(&dir).is_empty());
        let shown = store.publish(&document(1), &Version::Absent, NONE).unwrap();
        assert_eq!(shown.document, Some(document(1)));
        assert_eq!(store.read(NONE).unwrap(), shown);
        let again = store.publish(&document(2), &shown.version, NONE).unwrap();
        assert_ne!(again.version, shown.version);
        assert_eq!(names(&dir), ["status.json", "status.json.lock"]);
        let mode = fs::metadata(store.path()).unwrap().permissions().mode();
        assert_eq!(mode & 0o7777, 0o640);
    }

    #[test]
    fn publish_with_stale_version_conflicts() {
        let (_dir, mut store) = store();
        let first = store.publish(&document(1), &Version::Absent, NONE).unwrap();
        let second = store.publish(&document(2), &first.version, NONE).unwrap();
        for expected in [Version::Absent, first.version] {
            let refused = store.publish(&document(3), &expected, NONE);
            assert!(matches!(refused, Err(PublishError::Conflict)));
        }
        assert_eq!(store.read(NONE).unwrap(), second);
        // Deleting the file also changes the version.
        fs::remove_file(store.path()).unwrap();
        let refused = store.publish(&document(3), &second.version, NONE);
        assert!(matches!(refused, Err(PublishError::Conflict)));
    }

    #[test]
    fn publish_waits_for_lock_until_timeout() {
        let (_dir, mut store) = store();
        let lock = Lock::take(&store.0, NONE).unwrap();
        let refused = store.publish(&document(1), &Version::Absent, Duration::from_millis(20));
        let Err(PublishError::Home(locked @ StorageError::Locked { .. })) = refused else {
            panic!("{refused:?}");
        };
        assert!(
            locked.to_string().ends_with("status.json.lock for 20 ms"),
            "{locked}"
        );
        assert_eq!(store.read(NONE).unwrap().version, Version::Absent);
        let waits = std::thread::spawn({
            let mut store = store.clone();
            move || store.publish(&document(1), &Version::Absent, Duration::from_secs(60))
        });
        drop(lock);
        assert!(waits.join().unwrap().is_ok());
    }

    #[test]
    fn leftover_temporary_file_is_replaced_without_following_symlink() {
        let (dir, mut store) = store();
        fs::write(store.0.with_suffix(".next"), b"{ \"format\": 1, \"con").unwrap();
        let first = store.publish(&document(1), &Version::Absent, NONE).unwrap();
        let victim = dir.path().join("victim");
        fs::write(&victim, b"whole").unwrap();
        std::os::unix::fs::symlink(&victim, store.0.with_suffix(".next")).unwrap();
        store.publish(&document(2), &first.version, NONE).unwrap();
        assert_eq!(fs::read(&victim).unwrap(), b"whole");
        assert!(!fs::symlink_metadata(store.path()).unwrap().is_symlink());
    }

    #[test]
    fn corrupt_or_newer_file_is_rejected_and_not_overwritten() {
        let (_dir, mut store) = store();
        let large = vec![b' '; MAX_DOCUMENT_BYTES + 1];
        let newer = br#"{ "format": 2 }"#;
        for bytes in [b"".as_slice(), b"{}", b"\x00\xff", newer, &large] {
            fs::write(store.path(), bytes).unwrap();
            let Err(StorageError::Document { .. }) = store.read(NONE) else {
                panic!("{:?}", bytes.get(..20));
            };
            let refused = store.publish(&document(1), &Version::Absent, NONE);
            assert!(matches!(refused, Err(PublishError::Conflict)));
            assert_eq!(fs::read(store.path()).unwrap(), bytes);
        }
    }

    #[test]
    fn directory_path_and_missing_parent_are_errors() {
        let dir = tempfile::tempdir().unwrap();
        let mut store = FileStatusStore::new(dir.path());
        assert!(matches!(
            store.read(NONE),
            Err(StorageError::NotAFile { .. })
        ));
        let mut store = FileStatusStore::new(dir.path().join("none/status.json"));
        assert_eq!(store.read(NONE).unwrap().version, Version::Absent);
        let refused = store.publish(&document(1), &Version::Absent, NONE);
        assert!(matches!(
            refused,
            Err(PublishError::Home(StorageError::Io { .. }))
        ));
    }

    #[test]
    fn read_error_names_path_cause_and_remedy() {
        let store = FileStatusStore::new("/var/lib/grid/prod/status.json");
        let damaged = DocumentError::Damaged {
            why: "EOF while parsing a value at line 1 column 0".to_owned(),
        };
        let said = [damaged, DocumentError::Newer { format: 2 }]
            .map(|source| store.unreadable(source).to_string())
            .join("\n");
        insta::assert_snapshot!(said, @"
        failed to read status document /var/lib/grid/prod/status.json: corrupt data: EOF while parsing a value at line 1 column 0; inspect the file, then move it away to start over (earlier reports will be lost)
        failed to read status document /var/lib/grid/prod/status.json: unsupported format 2 (expected 1); upgrade grid to read it
        ");
    }
}
