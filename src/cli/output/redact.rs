//! Masks private keys in messages: a key given in place of a path or name would be quoted by the resulting error.

use std::borrow::Cow;
use std::ops::Range;

use serde_json::Value;

const AGE_MARKER: &str = "SECRET-KEY-";
const PEM_MARKER: &str = "PRIVATE KEY-----";
/// A shorter word after a marker is prose about keys, not a key.
const MIN_KEY_LENGTH: usize = 16;

fn is_base64(c: char) -> bool {
    c.is_ascii_alphanumeric() || "+/=".contains(c)
}

/// Rules out [`keys`] for many lines at once.
pub(crate) fn may_have_key(text: &str) -> bool {
    memchr::memmem::find(text.to_ascii_uppercase().as_bytes(), b"KEY-").is_some()
}

/// Replaces each character of an age or PEM private key with `*`, so that columns stay aligned.
pub(crate) fn keys(text: &str) -> Cow<'_, str> {
    let upper = text.to_ascii_uppercase();
    let mut masked = Cow::Borrowed(text);
    for range in age_keys(&upper).chain(pem_bodies(&upper)) {
        let key = text.get(range.clone()).unwrap_or_default();
        if key
            .split(|c| !is_base64(c))
            .any(|word| word.len() >= MIN_KEY_LENGTH)
        {
            masked
                .to_mut()
                .replace_range(range, &key.replace(is_base64, "*"));
        }
    }
    masked
}

/// Masks the keys in every string of a JSON value.
pub(crate) fn keys_in_json(value: &mut Value) {
    match value {
        Value::String(text) => *text = keys(text).into_owned(),
        Value::Array(items) => items.iter_mut().for_each(keys_in_json),
        Value::Object(fields) => fields.values_mut().for_each(keys_in_json),
        _ => {}
    }
}

fn age_keys(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices(AGE_MARKER).filter_map(|(at, marker)| {
        let start = at + marker.len();
        // The separator `1` identifies a key whose first characters were lost in a paste.
        if !text.get(..at)?.ends_with("AGE-") && !text.get(start..)?.starts_with('1') {
            return None;
        }
        let key = text
            .get(start..)?
            .bytes()
            .take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'-');
        Some(start..start + key.count())
    })
}

fn pem_bodies(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices(PEM_MARKER).filter_map(|(at, marker)| {
        let label = text.get(..at)?.rsplit('-').next()?;
        let start = at + marker.len();
        // A truncated key has no END line, and ends with its quotation.
        let body = text
            .get(start..)?
            .split("-----")
            .next()?
            .split(['"', '\'', '`', '…'])
            .next()?;
        (!label.starts_with("END")).then_some(start..start + body.len())
    })
}

#[cfg(test)]
mod tests {
    use super::keys;

    #[test]
    fn keys_are_masked_and_the_surrounding_text_is_kept() {
        for template in [
            "größe AGE-SECRET-KEY-%, age-secret-key-%: not found",
            "-----BEGIN EC PRIVATE KEY-----\n%\n%\n-----END EC PRIVATE KEY-----: /srv/mesh/machines/atlas",
            "\"-----BEGIN PRIVATE KEY----- %…\" is not a name",
            "a line AGE-SECRET-KEY-1… or -----BEGIN PRIVATE KEY----- is expected",
        ] {
            let filled = |with: &str| template.replace('%', &with.repeat(20));
            assert_eq!(keys(&filled("Q")), filled("*"));
        }
    }
}
