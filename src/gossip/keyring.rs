//! Encrypts datagrams.
//!
//! A datagram is `GRSW`, the version byte 1, a random 16-byte salt, and the AES-256-GCM ciphertext with its tag. Each
//! datagram has its own key, derived from the salt with HKDF-SHA256: a large mesh would reach the limit of 2^32 random
//! nonces for a single key within days.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Prk};
use zeroize::Zeroizing;

use super::message::DropReason;
use crate::types::{Secret, SwimKey};

/// Maximum size of a datagram. It fits the minimum MTU of IPv6, so tunnels need not fragment it.
pub const MAX_DATAGRAM_BYTES: usize = 1200;

const MAGIC: &[u8] = b"GRSW\x01";
const SALT_BYTES: usize = 16;
const TAG_BYTES: usize = 16;
/// Bounds the work that a forged datagram causes.
const MAX_PREVIOUS_KEYS: usize = 6;

/// A key of the wrong length.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid SWIM key: expected 32 bytes, found {0}")]
pub struct KeyError(usize);

/// The key that a site sends with, and the keys that it also accepts during a rotation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keyring {
    pub(crate) current: SwimKey,
    pub(crate) next: Option<SwimKey>,
    pub(crate) previous: Vec<SwimKey>,
}

impl Keyring {
    /// Builds a keyring from raw keys. `next` may be empty, and `previous` is a concatenation of up to six keys.
    pub fn from_entries(key: &[u8], next: &[u8], previous: &[u8]) -> Result<Self, KeyError> {
        let parse = |bytes: &[u8]| SwimKey::from_bytes(bytes).ok_or(KeyError(bytes.len()));
        if previous.len() > MAX_PREVIOUS_KEYS * SwimKey::BYTES {
            return Err(KeyError(previous.len()));
        }
        Ok(Self {
            current: parse(key)?,
            next: (!next.is_empty()).then(|| parse(next)).transpose()?,
            previous: previous
                .chunks(SwimKey::BYTES)
                .map(parse)
                .collect::<Result<_, _>>()?,
        })
    }

    /// The arguments of [`Self::from_entries`] in base64, or `None` where they are empty.
    pub(crate) fn entries(&self) -> [Option<Secret>; 3] {
        let entries = [
            std::slice::from_ref(&self.current),
            self.next.as_slice(),
            &self.previous,
        ];
        entries.map(|keys| {
            let keys: Vec<&[u8]> = keys.iter().map(SwimKey::expose).collect();
            let bytes = Zeroizing::new(keys.concat());
            (!bytes.is_empty()).then(|| Secret::new(STANDARD.encode(&*bytes)))
        })
    }

    /// Encrypts a message with the current key. `salt` must be random. Returns `None` if the message is too large.
    pub fn seal(&self, mut message: Vec<u8>, salt: [u8; SALT_BYTES]) -> Option<Vec<u8>> {
        let (key, nonce) = derive(&self.current, &salt)?;
        key.seal_in_place_append_tag(nonce, Aad::empty(), &mut message)
            .ok()?;
        let datagram = [MAGIC, &salt, &message].concat();
        (datagram.len() <= MAX_DATAGRAM_BYTES).then_some(datagram)
    }

    /// Decrypts a datagram with any of the keys.
    pub fn open(&self, datagram: &[u8]) -> Result<Vec<u8>, DropReason> {
        if datagram.len() > MAX_DATAGRAM_BYTES {
            return Err(DropReason::TooLarge);
        }
        if datagram.len() < MAGIC.len() + SALT_BYTES + TAG_BYTES {
            return Err(DropReason::Truncated);
        }
        let (salt, ciphertext) = datagram
            .strip_prefix(MAGIC)
            .and_then(|rest| rest.split_at_checked(SALT_BYTES))
            .ok_or(DropReason::Protocol)?;
        let mut keys = std::iter::once(&self.current)
            .chain(&self.next)
            .chain(&self.previous);
        keys.find_map(|key| {
            let (key, nonce) = derive(key, salt)?;
            let mut message = ciphertext.to_vec();
            let length = key
                .open_in_place(nonce, Aad::empty(), &mut message)
                .ok()?
                .len();
            message.truncate(length);
            Some(message)
        })
        .ok_or(DropReason::Authentication)
    }
}

/// The key of one datagram. It is used once, so the nonce can be constant.
fn derive(key: &SwimKey, salt: &[u8]) -> Option<(LessSafeKey, Nonce)> {
    let (key, info) = (Prk::new_less_safe(HKDF_SHA256, key.expose()), [MAGIC, salt]);
    let derived = key.expand(&info, &AES_256_GCM).ok()?;
    Some((
        LessSafeKey::new(derived.into()),
        Nonce::assume_unique_for_key([0; NONCE_LEN]),
    ))
}
