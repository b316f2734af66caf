//! The export file: a header line, then an age stream for the store's recipients.
//!
//! The stream holds each row's name and stored bytes, both preceded by a 32-bit length, and ends with an empty name.
//! age authenticates the stream and detects truncation.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, BufWriter, Read, Write};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use super::age_header::{AgeInput, check_recipient_count};
use super::backend::{RowVisitor, Rows};
use super::files::FILE_MODE;
use super::vault::Vault;
use super::{BackendError, Identity, Objects, StoreError};
use crate::types::atomic_file::{self, StagedFile};
use crate::types::crypto::AgeRecipient;

const MAGIC: &str = "grid-store-export ";
const VERSION: &str = "1\n";
const MAX_HEADER_BYTES: u64 = 64;
const MAX_NAME_BYTES: u32 = 4096;

/// Writes all rows to `path` atomically. Replaces only an earlier export or an empty file.
pub(super) fn write(vault: &Vault<'_>, path: &Path) -> Result<(), StoreError> {
    let failed = |error| StoreError::io("failed to write", path)(error);
    let target = replaceable(path).map_err(failed)?;
    let temporary = target.with_file_name(format!(".grid-export-{:016x}", rand::random::<u64>()));
    let (staged, file) = StagedFile::create(&temporary, FILE_MODE).map_err(failed)?;
    write_to(vault, path, BufWriter::new(&file))?;
    let finish = || {
        file.sync_all()?;
        staged.rename(&target)?;
        atomic_file::sync_parent(&target)
    };
    finish().map_err(failed)
}

/// Writes all rows to `output`, which `path` names.
pub(super) fn write_to(
    vault: &Vault<'_>,
    path: &Path,
    output: impl Write,
) -> Result<(), StoreError> {
    let failed = |error| StoreError::io("failed to write", path)(error);
    let mut stream = encrypt(vault, output).map_err(failed)?;
    vault.rows.scan("", &mut |name, row| {
        write_field(&mut stream, name.as_bytes())
            .and_then(|()| write_field(&mut stream, row))
            .map_err(failed)
    })?;
    write_field(&mut stream, &[]).map_err(failed)?;
    let mut output = stream.finish().map_err(failed)?;
    output.flush().map_err(failed)
}

pub(super) fn exists(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.len() > 0) && replaceable(path).is_ok()
}

/// The file to replace, with links resolved.
fn replaceable(path: &Path) -> io::Result<PathBuf> {
    let metadata = match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(path.to_owned()),
        other => other?,
    };
    if metadata.is_file()
        && (metadata.len() == 0
            || header(&mut BufReader::new(File::open(path)?))?.starts_with(MAGIC))
    {
        return fs::canonicalize(path);
    }
    Err(io::Error::other("the path exists and is not an export"))
}

fn header(file: &mut BufReader<impl Read>) -> io::Result<String> {
    let mut line = Vec::new();
    file.take(MAX_HEADER_BYTES).read_until(b'\n', &mut line)?;
    Ok(String::from_utf8_lossy(&line).into_owned())
}

fn encrypt<W: Write>(vault: &Vault<'_>, mut output: W) -> io::Result<age::stream::StreamWriter<W>> {
    let keys = vault
        .meta
        .recipients
        .iter()
        .map(|recipient| recipient.key.parse::<AgeRecipient>());
    let keys = keys
        .collect::<Result<Vec<_>, _>>()
        .map_err(io::Error::other)?;
    check_recipient_count(keys.len())?;
    write!(output, "{MAGIC}{VERSION}")?;
    age::Encryptor::with_recipients(keys.iter().map(|key| key as &dyn age::Recipient))
        .map_err(io::Error::other)?
        .wrap_output(output)
}

fn write_field(output: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    output.write_all(&length.to_be_bytes())?;
    output.write_all(bytes)
}

/// Memory grows with the bytes that arrive, not with the claimed length.
fn read_field(input: &mut impl Read, max: u32) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    input.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length);
    let mut bytes = Vec::new();
    input.take(length.min(max).into()).read_to_end(&mut bytes)?;
    if u32::try_from(bytes.len()) == Ok(length) {
        Ok(bytes)
    } else {
        Err(io::ErrorKind::InvalidData.into())
    }
}

/// The rows of an export, still encrypted, in an unlinked temporary file.
#[derive(Debug)]
pub(crate) struct Export {
    pub(super) path: PathBuf,
    spool: File,
    spool_bytes: u64,
    /// The offset and length of each row.
    index: BTreeMap<String, (u64, usize)>,
}

impl Export {
    /// Reads and authenticates the whole file.
    pub(super) fn read(path: &Path, identity: &Identity) -> Result<Self, StoreError> {
        let file = File::open(path).map_err(StoreError::io("failed to read", path))?;
        Self::read_from(path, file, identity)
    }

    pub(super) fn read_object(
        objects: &Objects,
        path: &Path,
        identity: &Identity,
    ) -> Result<Self, StoreError> {
        let unreadable = |error: io::Error| StoreError::io("failed to read", path)(error);
        let object = objects.open(path).map_err(unreadable)?;
        let mut reader = object.reader();
        let export = Self::read_from(path, &mut reader, identity);
        export.map_err(|error| reader.failure().map_or(error, unreadable))
    }

    fn read_from(path: &Path, input: impl Read, identity: &Identity) -> Result<Self, StoreError> {
        let unreadable = |error| StoreError::io("failed to read", path)(error);
        let corrupt = |cause: &dyn std::fmt::Display| {
            invalid(path, format!("the file is truncated or corrupt ({cause})"))
        };
        let mut file = BufReader::new(input);
        match header(&mut file).map_err(unreadable)?.strip_prefix(MAGIC) {
            Some(VERSION) => {}
            Some("1\r\n") => return Err(corrupt(&"its line endings were converted")),
            Some(version) if version.ends_with('\n') => {
                return Err(invalid(
                    path,
                    "the export has an unsupported format: upgrade grid to read it",
                ));
            }
            _ => return Err(invalid(path, "the file is truncated or is not an export")),
        }
        let file = AgeInput::new(file);
        let stream =
            age::Decryptor::new_buffered(file).and_then(|file| file.decrypt(identity.keys()));
        let mut stream = stream.map_err(|error| match error {
            age::DecryptError::NoMatchingKeys => invalid(
                path,
                format!(
                    "the export is encrypted for other recipients; your identity is {}",
                    identity.public()
                ),
            ),
            other => corrupt(&other),
        })?;
        let mut export = Self {
            path: path.to_owned(),
            spool: tempfile::tempfile().map_err(spool_error)?,
            spool_bytes: 0,
            index: BTreeMap::new(),
        };
        loop {
            let name = read_field(&mut stream, MAX_NAME_BYTES).map_err(|error| corrupt(&error))?;
            if name.is_empty() {
                return match stream.read(&mut [0]).map_err(|error| corrupt(&error))? {
                    0 => Ok(export),
                    _ => Err(corrupt(&"data follows the last record")),
                };
            }
            let row = read_field(&mut stream, u32::MAX).map_err(|error| corrupt(&error))?;
            export.insert(&String::from_utf8_lossy(&name), &row)?;
        }
    }

    pub(super) fn insert(&mut self, name: &str, row: &[u8]) -> Result<(), StoreError> {
        self.spool.write_all(row).map_err(spool_error)?;
        self.index
            .insert(name.to_owned(), (self.spool_bytes, row.len()));
        self.spool_bytes += row.len() as u64;
        Ok(())
    }

    fn row(&self, (offset, length): (u64, usize)) -> Result<Vec<u8>, StoreError> {
        let mut row = vec![0; length];
        self.spool
            .read_exact_at(&mut row, offset)
            .map_err(spool_error)?;
        Ok(row)
    }
}

pub(super) fn invalid(path: &Path, why: impl Into<String>) -> StoreError {
    StoreError::io("failed to import", path)(io::Error::other(BackendError::InvalidExport(
        why.into(),
    )))
}

fn spool_error(error: io::Error) -> StoreError {
    StoreError::io("failed to use a temporary file in", std::env::temp_dir())(error)
}

impl Rows for Export {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        self.index
            .get(name)
            .map(|extent| self.row(*extent))
            .transpose()
    }

    fn scan(&self, prefix: &str, visit: RowVisitor<'_>) -> Result<(), StoreError> {
        self.index
            .range(prefix.to_owned()..)
            .take_while(|(name, _)| name.starts_with(prefix))
            .try_for_each(|(name, extent)| visit(name, &self.row(*extent)?))
    }
}
