//! Replaces a file by writing a temporary file and renaming it, so that readers never see partial content.

use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// A temporary file, deleted on drop unless it was renamed.
pub(crate) struct StagedFile {
    path: PathBuf,
    renamed: bool,
}

impl StagedFile {
    /// Creates the file, replacing any leftover of an interrupted write. The umask applies to `mode`.
    pub(crate) fn create(path: &Path, mode: u32) -> io::Result<(Self, File)> {
        match fs::remove_file(path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        // `create_new` never follows a symlink planted at this path.
        let mut options = File::options();
        let file = options.write(true).create_new(true).mode(mode).open(path)?;
        let (path, renamed) = (path.to_owned(), false);
        Ok((Self { path, renamed }, file))
    }

    pub(crate) fn rename(mut self, target: &Path) -> io::Result<()> {
        fs::rename(&self.path, target)?;
        self.renamed = true;
        Ok(())
    }
}

impl Drop for StagedFile {
    fn drop(&mut self) {
        if !self.renamed {
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Sets the exact mode, writes `bytes` and syncs. Change the owner first, because chown can clear mode bits.
pub(crate) fn write_synced(mut file: &File, bytes: &[u8], mode: u32) -> io::Result<()> {
    file.set_permissions(Permissions::from_mode(mode))?;
    file.write_all(bytes)?;
    file.sync_all()
}

/// Durably replaces `target` by way of `temporary`.
pub(crate) fn replace(target: &Path, temporary: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    let (staged, file) = StagedFile::create(temporary, mode)?;
    write_synced(&file, bytes, mode)?;
    staged.rename(target)?;
    sync_parent(target)
}

/// Makes the creation or renaming of `path` durable.
pub(crate) fn sync_parent(path: &Path) -> io::Result<()> {
    File::open(path.with_file_name("."))?.sync_all()
}
