//! Checks a secret file's age header, which needs no key.

use std::io::{BufRead as _, BufReader, Read as _};

use age::armor::ArmoredReader;
use camino::{Utf8Path, Utf8PathBuf};

use super::FsSources;
use crate::mesh::SecretSource;
use crate::types::SecretName;

/// Enough for several hundred recipients.
const MAX_HEADER_BYTES: u64 = 64 * 1024;

/// A problem with a secret file's encryption.
#[derive(Debug)]
pub(crate) enum EncryptionProblem {
    /// The file is not encrypted with age.
    Missing { why: String, remedy: String },
    /// The file has fewer recipients than the mesh has operators.
    TooFewRecipients {
        path: Utf8PathBuf,
        readers: usize,
        operators: usize,
        remedy: String,
    },
}

impl FsSources {
    /// Checks the header of a secret's file. Returns `None` if it is fine or cannot be read.
    pub(crate) fn check_encryption(&self, name: &SecretName) -> Option<EncryptionProblem> {
        let Some(SecretSource::AgeFile(path)) = self.secrets.get(name) else {
            return None;
        };
        let bytes = self.header(path)?;
        let own = (self.identity)().ok().map(|identity| identity.public());
        let own = own.as_deref();
        if let Some((why, remedy)) = self.not_encrypted(path, &bytes, own) {
            return Some(EncryptionProblem::Missing { why, remedy });
        }
        let (readers, operators) = (readers(&bytes)?, self.keys(own).len());
        (readers < operators).then(|| EncryptionProblem::TooFewRecipients {
            path: path.clone(),
            readers,
            operators,
            remedy: self.reencrypt_hint(path, own),
        })
    }

    fn header(&self, path: &Utf8Path) -> Option<zeroize::Zeroizing<Vec<u8>>> {
        let (file, _) = self.open(path).ok()?;
        let max = usize::try_from(MAX_HEADER_BYTES).unwrap_or(0);
        let mut bytes = zeroize::Zeroizing::new(Vec::with_capacity(max));
        file.take(MAX_HEADER_BYTES).read_to_end(&mut bytes).ok()?;
        Some(bytes)
    }
}

/// Counts the `-> X25519` stanzas in an age header (<https://age-encryption.org/v1>), ignoring `-grease` padding.
/// Returns `None` if there are other stanzas, since their number of readers is unknown.
fn readers(bytes: &[u8]) -> Option<usize> {
    let mut readers = 0_usize;
    for line in BufReader::new(ArmoredReader::new(bytes)).split(b'\n') {
        let line = line.ok()?;
        if line.starts_with(b"---") {
            return Some(readers);
        }
        let Some(stanza) = line.strip_prefix(b"-> ") else {
            continue;
        };
        let kind = stanza.split(|byte| *byte == b' ').next()?;
        if kind == b"X25519" {
            readers = readers.saturating_add(1);
        } else if !kind.ends_with(b"-grease") {
            return None;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::readers;
    use crate::store::Identity;
    use crate::types::crypto::AgeRecipient;

    #[test]
    fn recipients_are_counted_from_age_header() {
        let keys: Vec<AgeRecipient> = (0..3)
            .map(|_| Identity::generate().public().parse().unwrap())
            .collect();
        for count in 1..=3 {
            let seal = |out: Box<dyn std::io::Write + '_>| {
                let to = keys.iter().take(count).map(|key| key as _);
                let sealing = age::Encryptor::with_recipients(to).unwrap();
                let mut writer = sealing.wrap_output(out).unwrap();
                std::io::Write::write_all(&mut writer, b"\n-> X25519 a\n---\n").unwrap();
                writer.finish().unwrap();
            };
            let mut binary = Vec::new();
            seal(Box::new(&mut binary));
            assert_eq!(readers(&binary), Some(count));
            assert_eq!(readers(&binary[..100]), None);
        }
        let armored = age::encrypt_and_armor(&keys[0], b"x").unwrap();
        assert_eq!(readers(armored.as_bytes()), Some(1));
        let mut phrase = age::scrypt::Recipient::new("hunter2".to_owned().into());
        phrase.set_work_factor(2);
        assert_eq!(readers(&age::encrypt(&phrase, b"x").unwrap()), None);
        assert_eq!(readers(b"age-encryption.org/v1\n"), None);
        assert_eq!(readers(b"a"), None);
    }
}
