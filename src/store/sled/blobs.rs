//! Syncs sled's blob files, which hold the pages that are too large for its log.
//!
//! sled's flush does not sync blobs. A power failure soon after a commit could leave the log pointing at an empty file,
//! which loses the whole store. Blobs are therefore synced before the log marks a commit as complete.

use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::thread;

/// Concurrent syncs share disk flushes.
const MAX_THREADS: usize = 16;
/// The fewest blobs that are worth a thread.
const MIN_SHARE: usize = 4;

pub(super) struct Blobs {
    directory: PathBuf,
    /// The highest blob number synced so far. Numbers only increase.
    newest: Cell<u64>,
}

impl Blobs {
    /// Starts tracking a newly opened database.
    pub fn new(database: &Path) -> io::Result<Self> {
        let blobs = Self {
            directory: database.join("blobs"),
            newest: Cell::new(0),
        };
        let newest = blobs.numbers()?.into_iter().max();
        blobs.newest.set(newest.unwrap_or(0));
        Ok(blobs)
    }

    /// Syncs the blobs written since the last call.
    pub fn sync(&self) -> io::Result<()> {
        let mut new = self.numbers()?;
        new.retain(|number| *number > self.newest.get());
        let Some(newest) = new.iter().copied().max() else {
            return Ok(());
        };
        let directory = self.directory.as_path();
        let mut shares = new.chunks(new.len().div_ceil(MAX_THREADS).max(MIN_SHARE));
        let own = shares.next().unwrap_or_default();
        thread::scope(|scope| {
            let spawn = |share| {
                thread::Builder::new().spawn_scoped(scope, move || sync_each(directory, share))
            };
            let threads = shares.map(spawn).collect::<io::Result<Vec<_>>>()?;
            sync_each(directory, own)?;
            threads.into_iter().try_for_each(|thread| {
                thread
                    .join()
                    .map_err(|_| io::Error::other("a sync thread panicked"))?
            })
        })?;
        File::open(&self.directory)?.sync_all()?;
        self.newest.set(newest);
        Ok(())
    }

    fn numbers(&self) -> io::Result<Vec<u64>> {
        let mut numbers = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let name = entry?.file_name();
            numbers.extend(name.to_str().and_then(|name| name.parse::<u64>().ok()));
        }
        Ok(numbers)
    }
}

fn sync_each(directory: &Path, numbers: &[u64]) -> io::Result<()> {
    for number in numbers {
        match File::open(directory.join(number.to_string())) {
            Ok(file) => file.sync_all()?,
            // The blob has already been replaced.
            Err(e) if e.kind() == io::ErrorKind::NotFound => {}
            Err(e) => return Err(e),
        }
    }
    Ok(())
}
