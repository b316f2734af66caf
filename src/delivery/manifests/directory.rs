//! The output directory of the `manifests` courier: locking, state and crash-safe file replacement.
//!
//! `.grid.json` records the fence token, file hashes and recent senders. A send has three phases:
//!
//! 1. New files are staged as `.NAME.next` and synced. A failure removes them and changes nothing else.
//! 2. The send is recorded as pending. This is the commit point.
//! 3. Staged files are renamed into place, obsolete files are removed, and the record is updated.
//!
//! After a crash, the next writer completes phase 3, or abandons the send if a staged file has been deleted. A reader
//! without the lock may see a mix of old and new files during phase 3.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::thread;
use std::time::{Duration, Instant};

use camino::{Utf8Path, Utf8PathBuf};
use serde::{Deserialize, Serialize};

use crate::delivery::protocol::message::sanitize;
use crate::delivery::receipt::{Failure, Outcome, StepKind, failure};
use crate::state::manifest::{FileEntry, Manifest};
use crate::types::file::read_up_to;
use crate::types::{Digest, Token, atomic_file};

const RECORD: &str = ".grid.json";
const FORMAT: u32 = 1;
const MAX_RECORD_BYTES: usize = 1024 * 1024;
/// The number of bytes of a file that are hashed at most.
const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;
const MAX_LOG_LINES: usize = 20;
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// The contents of `.grid.json`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Record {
    format: u32,
    /// The token of the last completed send.
    token: Option<Token>,
    manifest: Option<Manifest>,
    /// A send that is committed but not completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    begun: Option<PendingSend>,
    /// The files that grid manages.
    files: BTreeMap<String, Digest>,
    /// Recent senders, oldest first.
    log: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct PendingSend {
    token: Token,
    manifest: Manifest,
}

impl Record {
    const fn none() -> Self {
        Self {
            format: FORMAT,
            token: None,
            manifest: None,
            begun: None,
            files: BTreeMap::new(),
            log: Vec::new(),
        }
    }
}

/// A locked output directory.
pub(super) struct OutputDirectory {
    path: Utf8PathBuf,
    _lock: File,
    record: Record,
}

pub(super) fn failed(step: StepKind, path: &Utf8Path, error: &io::Error) -> Failure {
    failure(step, format!("{path}: {error}"))
}

impl OutputDirectory {
    /// Like [`Self::open`], but creates a missing directory.
    pub fn open_or_create(path: &Utf8Path) -> Result<Self, Failure> {
        let made = fs::DirBuilder::new()
            .recursive(true)
            .mode(0o755)
            .create(path);
        made.map_err(|e| failed(StepKind::Start, path, &e))?;
        Self::open(path)?.ok_or_else(|| failure(StepKind::Start, format!("{path} was deleted")))
    }

    /// Locks the directory and completes a pending send; `None` if the directory is missing.
    pub fn open(path: &Utf8Path) -> Result<Option<Self>, Failure> {
        let Some(mut directory) = Self::lock(path)? else {
            return Ok(None);
        };
        if directory.can_finish()? {
            directory.finish()?;
        } else if directory.record.begun.take().is_some() {
            directory.write_record()?;
        }
        directory.remove_staged(&[]);
        Ok(Some(directory))
    }

    /// Locks the directory without changing it; `None` if it is missing.
    pub fn lock(path: &Utf8Path) -> Result<Option<Self>, Failure> {
        let lock = match File::open(path) {
            Ok(directory) => directory,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(failed(StepKind::Start, path, &error)),
        };
        let until = Instant::now() + LOCK_TIMEOUT;
        loop {
            match lock.try_lock() {
                Ok(()) => break,
                Err(fs::TryLockError::WouldBlock) if Instant::now() < until => {
                    thread::sleep(Duration::from_millis(50));
                }
                Err(fs::TryLockError::WouldBlock) => {
                    let cause = format!("{path}: locked by another send");
                    return Err(failure(StepKind::Lock, cause));
                }
                Err(fs::TryLockError::Error(error)) => {
                    return Err(failed(StepKind::Lock, path, &error));
                }
            }
        }
        let record = read_record(&path.join(RECORD))?;
        Ok(Some(Self {
            path: path.to_owned(),
            _lock: lock,
            record,
        }))
    }

    pub fn path(&self) -> &Utf8Path {
        &self.path
    }

    /// The fence token.
    pub fn held(&self) -> Option<Token> {
        self.record.token
    }

    /// Whether a send is pending.
    pub fn is_pending(&self) -> bool {
        self.record.begun.is_some()
    }

    /// Whether the file has the expected content and mode.
    pub fn has(&self, name: &str, file: &FileEntry) -> bool {
        let path = self.path.join(name);
        let found = file_digest(&path).unwrap_or(None);
        found == Some(file.sha256) && mode_of(&path) == Some(mode(file))
    }

    /// The recorded hash of `name`; `None` if grid does not manage it.
    pub fn wrote(&self, name: &str) -> Option<&Digest> {
        self.record.files.get(name)
    }

    pub fn log(&self) -> Vec<String> {
        self.record.log.iter().map(|line| sanitize(line)).collect()
    }

    /// The current token and manifest. A pending send counts if it can be completed.
    pub fn holds(self) -> Result<(Option<Token>, Option<Manifest>), Failure> {
        let can_finish = self.can_finish()?;
        Ok(match self.record.begun {
            Some(begun) if can_finish => (Some(begun.token), Some(begun.manifest)),
            _ => (self.record.token, self.record.manifest),
        })
    }

    /// Stages all files or none. The map holds the content and mode for each name.
    pub fn stage(&mut self, changed: &BTreeMap<&str, (&[u8], u32)>) -> Result<(), Failure> {
        let names: Vec<&str> = changed.keys().copied().collect();
        self.remove_staged(&names);
        for (name, (bytes, mode)) in changed {
            let path = self.path.join(name);
            if let Err(error) = stage(&path, bytes, *mode) {
                self.remove_staged(&names);
                return Err(failed(StepKind::Install, &path, &error));
            }
        }
        Ok(())
    }

    /// Commits the send. An error is uncertain if the send was committed nevertheless.
    pub fn begin(
        &mut self,
        token: Token,
        manifest: &Manifest,
        line: String,
    ) -> Result<(), Box<Outcome>> {
        for (name, file) in named(manifest) {
            self.record.files.insert(name.to_owned(), file.sha256);
        }
        self.record.begun = Some(PendingSend {
            token,
            manifest: manifest.clone(),
        });
        self.record.log.push(line);
        let surplus = self.record.log.len().saturating_sub(MAX_LOG_LINES);
        self.record.log.drain(..surplus);
        self.write_record().map_err(|failure| {
            // The rename may have succeeded before the sync failed.
            let is_pending = read_record(&self.path.join(RECORD))
                .is_ok_and(|record| record.begun.is_some_and(|begun| begun.token == token));
            if is_pending {
                return Box::new(Outcome::Uncertain(failure));
            }
            let names: Vec<&str> = named(manifest).map(|(name, _)| name).collect();
            self.remove_staged(&names);
            Box::new(Outcome::Refused(failure))
        })
    }

    /// Whether a send is pending and all of its files are staged or in place.
    fn can_finish(&self) -> Result<bool, Failure> {
        let Some(begun) = &self.record.begun else {
            return Ok(false);
        };
        for (name, file) in named(&begun.manifest) {
            let path = self.path.join(name);
            if !has_content(&staged_path(&path), file)? && !has_content(&path, file)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Completes the pending send.
    pub fn finish(&mut self) -> Result<(), Failure> {
        let Some(begun) = self.record.begun.clone() else {
            return Ok(());
        };
        for (name, file) in named(&begun.manifest) {
            let path = self.path.join(name);
            let staged_path = staged_path(&path);
            if has_content(&staged_path, file)? {
                fs::rename(&staged_path, &path)
                    .map_err(|e| failed(StepKind::Install, &path, &e))?;
            } else if !has_content(&path, file)? {
                let cause =
                    format!("{path} has unexpected content, and its staged copy is missing");
                return Err(failure(StepKind::Verify, cause));
            }
        }
        let wanted: Vec<&str> = named(&begun.manifest).map(|(name, _)| name).collect();
        let managed: Vec<String> = self.record.files.keys().cloned().collect();
        for name in managed
            .iter()
            .filter(|name| !wanted.contains(&name.as_str()))
        {
            let path = self.path.join(name);
            match fs::remove_file(&path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    return Err(failed(StepKind::Remove, &path, &error));
                }
                _ => self.record.files.remove(name),
            };
        }
        sync(&self.path).map_err(|e| failed(StepKind::Install, &self.path, &e))?;
        self.record.token = Some(begun.token);
        self.record.manifest = Some(begun.manifest);
        self.record.begun = None;
        self.write_record()
    }

    /// Removes the staged copies of `names` and of all managed files. The next send retries any that remain.
    fn remove_staged(&self, names: &[&str]) {
        let known = self.record.files.keys().map(String::as_str);
        for name in known.chain(names.iter().copied()).chain([RECORD]) {
            let _ = fs::remove_file(staged_path(&self.path.join(name)));
        }
    }

    fn write_record(&self) -> Result<(), Failure> {
        let path = self.path.join(RECORD);
        let text = serde_json::to_vec_pretty(&self.record)
            .map_err(|e| failure(StepKind::Install, format!("{path}: {e}")))?;
        atomic_file::replace(path.as_ref(), staged_path(&path).as_ref(), &text, 0o600)
            .map_err(|e| failed(StepKind::Install, &path, &e))
    }
}

fn read_record(path: &Utf8Path) -> Result<Record, Failure> {
    let invalid = |why: String| {
        let mut failure = failure(StepKind::Start, format!("{path}: {why}"));
        failure.hint = Some(
            "this file lists the files that grid manages; without it, grid overwrites nothing in the directory".to_owned(),
        );
        failure
    };
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Record::none()),
        Err(error) => return Err(failed(StepKind::Start, path, &error)),
    };
    let bytes =
        read_up_to(file, MAX_RECORD_BYTES + 1).map_err(|e| failed(StepKind::Start, path, &e))?;
    if bytes.len() > MAX_RECORD_BYTES {
        return Err(invalid(format!(
            "file is larger than {MAX_RECORD_BYTES} bytes"
        )));
    }
    let record: Record =
        serde_json::from_slice(&bytes).map_err(|e| invalid(format!("invalid state file: {e}")))?;
    if record.format != FORMAT {
        return Err(invalid(format!(
            "unsupported format {} (expected {FORMAT})",
            record.format
        )));
    }
    Ok(record)
}

/// The files of a release with their names in the output directory.
pub(super) fn named(manifest: &Manifest) -> impl Iterator<Item = (&str, &FileEntry)> {
    manifest.files().filter_map(|file| {
        let name = Utf8Path::new(file.path.as_str()).file_name()?;
        (name != RECORD).then_some((name, file))
    })
}

/// The digest of a file; `None` if it is missing.
pub(super) fn file_digest(path: &Utf8Path) -> io::Result<Option<Digest>> {
    let found = match fs::symlink_metadata(path) {
        Ok(found) => found,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    if !found.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let mut bytes = zeroize::Zeroizing::new(Vec::new());
    File::open(path)?
        .take(MAX_FILE_BYTES)
        .read_to_end(&mut bytes)?;
    Ok(Some(Digest::of(&bytes)))
}

fn has_content(path: &Utf8Path, wanted: &FileEntry) -> Result<bool, Failure> {
    let found = file_digest(path).map_err(|e| failed(StepKind::Verify, path, &e))?;
    Ok(found == Some(wanted.sha256))
}

fn staged_path(path: &Utf8Path) -> Utf8PathBuf {
    let name = path.file_name().unwrap_or_default();
    path.with_file_name(format!(".{name}.next"))
}

/// Writes and syncs the staged copy of `path`, and removes it on failure.
fn stage(path: &Utf8Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    let staged_path = staged_path(path);
    let file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(mode)
        .open(&staged_path)?;
    atomic_file::write_synced(&file, bytes, mode).inspect_err(|_| {
        let _ = fs::remove_file(&staged_path);
    })
}

/// Makes the renames in a directory durable.
fn sync(directory: &Utf8Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}

pub(super) fn mode(file: &FileEntry) -> u32 {
    u32::from(file.mode) & 0o777
}

fn mode_of(path: &Utf8Path) -> Option<u32> {
    let found = fs::symlink_metadata(path).ok()?;
    Some(found.permissions().mode() & 0o777)
}
