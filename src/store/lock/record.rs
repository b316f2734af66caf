//! The record of a lock that is held, for who ends the process without letting the lock go.

use std::fs::File;
use std::io;

use super::{Holder, MeshLock, read};

/// A handle for clearing this process's holder record when it exits without dropping the lock.
#[derive(Debug)]
pub struct LockRecord {
    file: File,
    holder: Holder,
}

impl LockRecord {
    /// Creates a handle for `lock`.
    ///
    /// # Errors
    /// Fails if the file descriptor cannot be duplicated.
    pub fn of(lock: &MeshLock) -> io::Result<Self> {
        Ok(Self {
            file: lock.lock.file.try_clone()?,
            holder: lock.holder.clone().cleaned(),
        })
    }

    /// Clears the record so that the exit is not reported as a crash. Does not release the lock, and leaves a later
    /// holder's record unchanged.
    pub fn clear(&mut self) {
        if read(&mut self.file).as_ref() == Some(&self.holder) {
            // A leftover record only causes a note about a crashed holder.
            let _ = self.file.set_len(0);
        }
    }
}
