//! Reads SSH configuration and key files, for both SSH couriers.

use std::io::Read as _;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

pub(super) const MAX_FILE_BYTES: u64 = 4 * 1024 * 1024;

/// Reads a whole file. An oversized file is an error, because truncating it could drop a restriction.
pub(super) fn read_limited(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let limit = MAX_FILE_BYTES.saturating_add(1);
    std::fs::File::open(path)?
        .take(limit)
        .read_to_end(&mut bytes)?;
    if u64::try_from(bytes.len()).is_ok_and(|found| found <= MAX_FILE_BYTES) {
        return Ok(bytes);
    }
    Err(std::io::Error::new(
        std::io::ErrorKind::FileTooLarge,
        format!("file is larger than {MAX_FILE_BYTES} bytes"),
    ))
}

/// Whether a private key file is encrypted.
pub(super) fn has_passphrase(file: &Path) -> bool {
    inspect_key(file) == KeyFile::Encrypted
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum KeyFile {
    Absent,
    None,
    Encrypted,
    Unreadable(String),
}

pub(super) fn inspect_key(path: &Path) -> KeyFile {
    match read_limited(path) {
        Ok(text) if is_encrypted(&String::from_utf8_lossy(&text)) => KeyFile::Encrypted,
        Ok(_) => KeyFile::None,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => KeyFile::Absent,
        Err(error) => KeyFile::Unreadable(error.to_string()),
    }
}

/// Whether a PEM private key is encrypted. Older formats have a header; OpenSSH's names a cipher after the magic bytes.
fn is_encrypted(text: &str) -> bool {
    text.contains("ENCRYPTED")
        || openssh_body(text).is_some_and(|body| !body.starts_with(b"\0\0\0\x04none"))
}

/// The public key in a private key of OpenSSH's format, which leaves it unencrypted.
pub(super) fn embedded_public_key(text: &str) -> Option<Vec<u8>> {
    fn field(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
        let (length, rest) = bytes.split_first_chunk()?;
        rest.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)
    }
    let body = openssh_body(text)?;
    // The cipher, the KDF and its options, then the number of keys.
    let rest = (0..3).try_fold(body.as_slice(), |rest, _| Some(field(rest)?.1))?;
    Some(field(rest.get(4..)?)?.0.to_vec())
}

/// The decoded content of an OpenSSH private key, after its magic bytes.
fn openssh_body(text: &str) -> Option<Vec<u8>> {
    let body: String = text
        .lines()
        .skip_while(|line| !line.starts_with("-----BEGIN OPENSSH"))
        .skip(1)
        .take_while(|line| !line.starts_with('-'))
        .collect();
    let bytes = STANDARD.decode(body).ok()?;
    Some(bytes.strip_prefix(b"openssh-key-v1\0")?.to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encrypted_private_key_is_detected() {
        let openssh = |cipher: &[u8]| {
            let length = u8::try_from(cipher.len()).unwrap();
            let bytes = [b"openssh-key-v1\0\0\0\0".as_slice(), &[length], cipher].concat();
            format!(
                "-----BEGIN OPENSSH PRIVATE KEY-----\n{}\n-----END OPENSSH PRIVATE KEY-----\n",
                STANDARD.encode(bytes)
            )
        };
        assert!(!is_encrypted(&openssh(b"none")));
        assert!(is_encrypted(&openssh(b"aes256-ctr")));
        assert!(is_encrypted("-----BEGIN ENCRYPTED PRIVATE KEY-----\n"));
        assert!(is_encrypted("Proc-Type: 4,ENCRYPTED\n"));
        assert!(!is_encrypted("-----BEGIN PRIVATE KEY-----\nMC4C\n"));
    }
}
