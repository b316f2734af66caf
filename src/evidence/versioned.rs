//! Size-limited JSON with a `format` field, which distinguishes a newer format from corruption.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::DocumentError;

/// Parser messages are truncated to this many characters.
const MAX_ERROR_CHARS: usize = 200;

/// Parses at most `max` bytes of JSON whose `format` is no greater than `newest`.
pub(super) fn from_json<T: DeserializeOwned>(
    json: &[u8],
    max: usize,
    newest: u64,
) -> Result<T, DocumentError> {
    #[derive(serde::Deserialize)]
    struct Head {
        format: u64,
    }
    if json.len() > max {
        return Err(DocumentError::TooLarge);
    }
    let head: Head = serde_json::from_slice(json).map_err(damaged)?;
    if head.format > newest {
        return Err(DocumentError::Newer {
            format: head.format,
        });
    }
    serde_json::from_slice(json).map_err(damaged)
}

/// Serializes `value` as pretty-printed JSON with a trailing newline.
pub(super) fn to_json<T: Serialize>(value: &T) -> Result<Vec<u8>, serde_json::Error> {
    let mut json = serde_json::to_vec_pretty(value)?;
    json.push(b'\n');
    Ok(json)
}

/// Truncates a parser error and replaces control characters, because the error quotes untrusted input.
#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
pub(super) fn damaged(error: serde_json::Error) -> DocumentError {
    let message = error.to_string();
    let clean = message.chars().take(MAX_ERROR_CHARS);
    let why = clean
        .map(|c| if c.is_control() { '\u{fffd}' } else { c })
        .collect();
    DocumentError::Damaged { why }
}
