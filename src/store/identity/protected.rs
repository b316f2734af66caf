//! Identities that are encrypted with a passphrase, as `age-keygen | age -p` writes them.

use std::io::{self, Read as _};
use std::path::Path;

use zeroize::Zeroizing;

use crate::types::Secret;

/// The largest accepted scrypt work factor, which needs 1 GiB of memory. `age -p` uses 18.
const MAX_WORK_FACTOR: u8 = 20;

/// Supplies the passphrase of the named identity for an attempt, counted from 1. `None` gives up.
pub(crate) type PassphraseSource<'a> = &'a dyn Fn(&Path, u32) -> io::Result<Option<Secret>>;

/// The age file in `bytes`, binary or armored, if they are one.
pub(super) fn encrypted(bytes: &[u8]) -> Option<&[u8]> {
    let trimmed = bytes.trim_ascii();
    if trimmed.starts_with(b"-----BEGIN AGE ENCRYPTED FILE") {
        return Some(trimmed);
    }
    bytes.starts_with(b"age-encryption.org/").then_some(bytes)
}

pub(super) fn decrypt(
    bytes: &[u8],
    name: &Path,
    passphrases: PassphraseSource<'_>,
) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut failure = "no passphrase was given";
    for attempt in 1..=3 {
        let decryptor = age::Decryptor::new_buffered(age::armor::ArmoredReader::new(bytes))
            .map_err(io::Error::other)?;
        if !decryptor.is_scrypt() {
            return Err(io::Error::other(
                "the file is encrypted to a key, not with a passphrase",
            ));
        }
        let Some(passphrase) = passphrases(name, attempt)? else {
            break;
        };
        let mut key = age::scrypt::Identity::new(passphrase.expose().into());
        key.set_max_work_factor(MAX_WORK_FACTOR);
        match decryptor.decrypt(std::iter::once(&key as &dyn age::Identity)) {
            Ok(mut reader) => {
                let mut plain = Zeroizing::new(Vec::with_capacity(bytes.len()));
                reader.read_to_end(&mut plain).map_err(io::Error::other)?;
                return Ok(plain);
            }
            Err(age::DecryptError::DecryptionFailed) => failure = "incorrect passphrase",
            Err(error) => return Err(io::Error::other(error)),
        }
    }
    Err(io::Error::other(failure))
}
