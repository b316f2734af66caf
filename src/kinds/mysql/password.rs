//! The stored password formats of MariaDB and MySQL.

use ring::digest::{Context, Digest, SHA1_FOR_LEGACY_USE_ONLY, SHA256, digest};

use crate::types::Salt;

/// MySQL's default and minimum.
const ROUNDS: usize = 5000;

/// The hash for `mysql_native_password`, MariaDB's default plugin.
pub(super) fn native(password: &[u8]) -> String {
    let sha1 = |bytes: &[u8]| digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes);
    format!("*{}", hex::encode_upper(sha1(sha1(password).as_ref())))
}

/// The hash for `caching_sha2_password`, MySQL's default plugin.
pub(super) fn caching_sha2(password: &[u8], salt: Salt) -> String {
    let salt = format!("{:.20}", hex::encode(salt.0));
    let hash = encode(sha256_crypt(password, salt.as_bytes()).as_ref());
    format!("$A${:03X}${salt}{hash}", ROUNDS / 1000)
}

fn sha256<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Digest {
    let mut context = Context::new(&SHA256);
    parts.into_iter().for_each(|part| context.update(part));
    context.finish()
}

fn repeat_to(length: usize, hash: Digest) -> Vec<u8> {
    hash.as_ref().iter().copied().cycle().take(length).collect()
}

/// SHA-crypt. MySQL uses 20 bytes of salt, and the `sha-crypt` crate truncates the salt to the standard 16.
fn sha256_crypt(password: &[u8], salt: &[u8]) -> Digest {
    let length = password.len();
    let alternate = sha256([password, salt, password]);
    let padding = repeat_to(length, alternate);
    let length_bits =
        (0..usize::BITS - length.leading_zeros()).map(|bit| match (length >> bit) & 1 {
            0 => password,
            _ => alternate.as_ref(),
        });
    let mut hash = sha256([password, salt, &padding].into_iter().chain(length_bits));

    let salt_count = 16 + hash.as_ref().first().copied().map_or(0, usize::from);
    let salt = repeat_to(salt.len(), sha256(std::iter::repeat_n(salt, salt_count)));
    let password = repeat_to(length, sha256(std::iter::repeat_n(password, length)));
    let mut input = Vec::new();
    for round in 0..ROUNDS {
        let (first, last) = match round % 2 {
            0 => (hash.as_ref(), password.as_slice()),
            _ => (password.as_slice(), hash.as_ref()),
        };
        input.clear();
        input.extend_from_slice(first);
        if round % 3 != 0 {
            input.extend_from_slice(&salt);
        }
        if round % 7 != 0 {
            input.extend_from_slice(&password);
        }
        input.extend_from_slice(last);
        hash = digest(&SHA256, &input);
    }
    hash
}

/// SHA-crypt's base64, which permutes the bytes and writes the low bits of each group first.
fn encode(hash: &[u8]) -> String {
    const ALPHABET: &[u8] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    const ORDER: [usize; 32] = [
        0, 10, 20, 21, 1, 11, 12, 22, 2, 3, 13, 23, 24, 4, 14, 15, 25, 5, 6, 16, 26, 27, 7, 17, 18,
        28, 8, 9, 19, 29, 31, 30,
    ];
    let characters = ORDER.chunks(3).flat_map(|group| {
        let bytes = group.iter().filter_map(|&index| hash.get(index));
        let bits = bytes.fold(0, |bits, &byte| (bits << 8) | usize::from(byte));
        (0..=group.len()).filter_map(move |digit| ALPHABET.get((bits >> (6 * digit)) & 63))
    });
    characters.copied().map(char::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standard_salt_gives_the_hash_of_openssl_passwd() {
        let hash = sha256_crypt(&[b'p'; 43], b"0123456789abcdef");
        assert_eq!(
            encode(hash.as_ref()),
            "GZJvs/aCjPEJBemDVPx.OBlA7X4DXBgD5BRoy7MPr07"
        );
    }
}
