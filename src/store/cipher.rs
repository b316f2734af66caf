//! Envelope encryption: a data key encrypts the records, and age encrypts the data key for each recipient.
//!
//! An encrypted row is a version byte, a random 24-byte nonce and the XChaCha20-Poly1305 ciphertext. The row name is
//! the associated data, so rows cannot be swapped.
//!
//! An attacker with the files sees row names, sizes and update frequency, and the times and recipients in `meta`. With
//! write access, the attacker can restore an older version of a row, which the fence detects, but cannot forge one.

use chacha20poly1305::aead::{Aead as _, KeyInit as _, Payload};
use chacha20poly1305::{XChaCha20Poly1305, XNonce};
use zeroize::Zeroizing;

use super::{Identity, IdentityError, StoreError};
use crate::mesh::Recipient;
use crate::types::RandomSource;
use crate::types::crypto::AgeRecipient;

const VERSION: u8 = 1;
const NONCE_BYTES: usize = 24;
const KEY_BYTES: usize = 32;

/// The row was modified, or was encrypted with another name or key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DecryptError;

/// The symmetric key that encrypts all records.
pub(super) struct DataKey {
    key: Zeroizing<[u8; KEY_BYTES]>,
    cipher: XChaCha20Poly1305,
}

impl std::fmt::Debug for DataKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Sealer([redacted])")
    }
}

impl DataKey {
    fn new(key: Zeroizing<[u8; KEY_BYTES]>) -> Self {
        let cipher = XChaCha20Poly1305::new((&*key).into());
        Self { key, cipher }
    }

    pub fn generate(random: &mut dyn RandomSource) -> Self {
        let mut key = Zeroizing::new([0; KEY_BYTES]);
        random.fill(key.as_mut());
        Self::new(key)
    }

    /// Encrypts a record, binding it to `name`.
    pub fn encrypt(&self, name: &str, plain: &[u8], random: &mut dyn RandomSource) -> Vec<u8> {
        let mut nonce = [0; NONCE_BYTES];
        random.fill(&mut nonce);
        let payload = Payload {
            msg: plain,
            aad: name.as_bytes(),
        };
        // Only fails from 256 GiB. The resulting row would fail to decrypt, so the error is still detected.
        let ciphertext = self
            .cipher
            .encrypt(&XNonce::from(nonce), payload)
            .unwrap_or_default();
        let mut row = Vec::with_capacity(1 + NONCE_BYTES + ciphertext.len());
        row.push(VERSION);
        row.extend_from_slice(&nonce);
        row.extend_from_slice(&ciphertext);
        row
    }

    pub fn decrypt(&self, name: &str, row: &[u8]) -> Result<Zeroizing<Vec<u8>>, DecryptError> {
        let (version, row) = row.split_first().ok_or(DecryptError)?;
        let (nonce, ciphertext) = row.split_first_chunk::<NONCE_BYTES>().ok_or(DecryptError)?;
        if *version != VERSION {
            return Err(DecryptError);
        }
        let payload = Payload {
            msg: ciphertext,
            aad: name.as_bytes(),
        };
        let plain = self.cipher.decrypt(&XNonce::from(*nonce), payload);
        plain.map(Zeroizing::new).map_err(|_| DecryptError)
    }

    /// Encrypts the data key for `recipients` with age.
    pub fn wrap(&self, recipients: &[Recipient]) -> Result<Vec<u8>, StoreError> {
        let keys: Vec<AgeRecipient> = recipients
            .iter()
            .map(|recipient| {
                let key = recipient.key.trim().parse();
                key.map_err(|_| StoreError::Recipient {
                    name: recipient.name.clone(),
                })
            })
            .collect::<Result<_, _>>()?;
        let failed = |why: String| StoreError::Wrap { why };
        let to = keys.iter().map(|key| key as &dyn age::Recipient);
        let encryptor = age::Encryptor::with_recipients(to).map_err(|e| failed(e.to_string()))?;
        let mut wrapped = Vec::new();
        let write = |wrapped: &mut Vec<u8>| -> std::io::Result<()> {
            let mut writer = encryptor.wrap_output(wrapped)?;
            std::io::Write::write_all(&mut writer, self.key.as_ref())?;
            writer.finish().map(drop)
        };
        write(&mut wrapped).map_err(|e| failed(e.to_string()))?;
        Ok(wrapped)
    }

    /// Decrypts a wrapped data key. Also returns the public key that matched.
    pub fn unwrap(wrapped: &[u8], identity: &Identity) -> Result<(Self, String), IdentityError> {
        let (plain, opened_by) = identity.decrypt(wrapped, 64)?;
        let key = plain
            .as_slice()
            .try_into()
            .map_err(|_| IdentityError::NotAnAgeFile {
                why: "invalid data key length".to_owned(),
            })?;
        Ok((Self::new(Zeroizing::new(key)), opened_by))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::SystemRandom;

    #[test]
    fn record_decrypts_only_with_its_name_and_key() {
        let (ours, theirs) = (
            DataKey::generate(&mut SystemRandom),
            DataKey::generate(&mut SystemRandom),
        );
        let row = ours.encrypt("machine/atlas", b"hunter2", &mut SystemRandom);
        assert_eq!(
            ours.decrypt("machine/atlas", &row).unwrap().as_slice(),
            b"hunter2"
        );
        assert_eq!(ours.decrypt("machine/borealis", &row), Err(DecryptError));
        assert_eq!(theirs.decrypt("machine/atlas", &row), Err(DecryptError));
        for at in 0..row.len() {
            let mut flipped = row.clone();
            flipped[at] ^= 1;
            assert_eq!(
                ours.decrypt("machine/atlas", &flipped),
                Err(DecryptError),
                "byte {at}"
            );
            assert_eq!(
                ours.decrypt("machine/atlas", &row[..at]),
                Err(DecryptError),
                "cut at {at}"
            );
        }
    }

    #[test]
    fn data_key_unwraps_only_for_recipients() {
        let (maria, otto, eve) = (
            Identity::generate(),
            Identity::generate(),
            Identity::generate(),
        );
        let recipient = |name: &str, key: String| Recipient {
            name: name.to_owned(),
            key,
        };
        let data_key = DataKey::generate(&mut SystemRandom);
        let wrapped = data_key
            .wrap(&[
                recipient("maria", maria.public()),
                recipient("otto", otto.public()),
            ])
            .unwrap();
        for who in [&maria, &otto] {
            let (unwrapped, opened_by) = DataKey::unwrap(&wrapped, who).unwrap();
            assert_eq!(unwrapped.key, data_key.key);
            assert_eq!(opened_by, who.public());
        }
        assert!(matches!(
            DataKey::unwrap(&wrapped, &eve),
            Err(IdentityError::NotForUs { .. })
        ));
        let invalid = data_key.wrap(&[recipient("eve", "age1nonsense".to_owned())]);
        insta::assert_snapshot!(invalid.unwrap_err(), @"the key of recipient eve is not an age public key (age1…)");
    }
}
