//! The forms of a secret that templates, generated files and common clients produce.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use zeroize::Zeroizing;

use super::{MIN_PREFIX_LEN, Text, sanitized};
use crate::compose::environment;
use crate::template::engine::engine;
use crate::types::Secret;
use crate::types::sync::MutexExt as _;

/// One line for each escaping filter, without the quotes that the filter adds. A prefix forces a style of quotes.
const ESCAPING_FILTERS: &str = r#"{{ secret }}
{{ secret | urlencode }}
{{ secret | urlencode | replace('/', '%2F') }}
{{ secret | escape }}
{{ secret | regex_escape }}
{{ secret | regex_escape('posix_basic') }}
{{ (secret | tojson)[1:-1] }}
{{ (secret | to_json)[1:-1] }}
{{ (secret | to_json(ensure_ascii=false))[1:-1] }}
{{ ((' ' ~ secret) | to_yaml)[2:-2] }}
{{ ((' ' ~ secret) | quote)[2:-1] }}
{{ (secret | pprint)[1:-1] }}
{{ (('"' ~ secret) | pprint)[2:-1] }}"#;

/// The forms of each line of a secret. Rendering them is slow, and every send of a push has the declared secrets.
#[derive(Clone, Default)]
pub(crate) struct FormCache(Arc<Mutex<BTreeMap<Text, Vec<Secret>>>>);

impl FormCache {
    /// Every form of the `lines` of secrets that are not minted.
    pub(super) fn of_lines(&self, lines: &BTreeSet<Text>) -> Vec<Secret> {
        let mut engine = engine(|_| None);
        engine.set_fuel(None);
        let filters = engine.template_from_str(ESCAPING_FILTERS).ok();
        let (mut cache, mut forms) = (self.0.locked(), Vec::new());
        for line in lines {
            let known = cache.entry(line.clone()).or_insert_with(|| {
                let secret = line.0.expose();
                // A secret that is too large for the filters cannot have passed through them.
                let escaped = filters
                    .as_ref()
                    .and_then(|filters| filters.render(minijinja::context! { secret }).ok());
                all(secret, &Zeroizing::new(escaped.unwrap_or_default()))
            });
            forms.extend_from_slice(known);
        }
        forms
    }
}

pub(super) fn of_minted(secret: &str) -> Vec<Secret> {
    // Only `regex_escape` changes a character of this alphabet.
    all(secret, &Zeroizing::new(secret.replace('-', r"\-")))
}

/// Every form of `secret`, sanitized. `escaped` has a line for each filter.
fn all(secret: &str, escaped: &str) -> Vec<Secret> {
    let mut forms = Vec::<Secret>::new();
    for form in escaped.split('\n').chain([secret]) {
        let quoted = environment::escape(form);
        for form in [form, quoted.as_str()].map(sanitized::secret) {
            if !forms.contains(&form) {
                forms.push(form);
            }
        }
    }
    forms.extend(encoded(secret));
    forms
}

/// The base64 and hexadecimal forms that are too long to match by chance.
pub(super) fn encoded(secret: &str) -> impl Iterator<Item = Secret> {
    let mut forms: Vec<_> = in_base64(secret).collect();
    forms.dedup();
    forms.push(in_hexadecimal(secret));
    forms
        .into_iter()
        .filter(|form| form.expose().len() >= MIN_PREFIX_LEN)
}

/// The base64 forms of `secret` inside a longer text, such as an `Authorization: Basic` header: one for each alignment
/// and alphabet.
fn in_base64(secret: &str) -> impl Iterator<Item = Secret> {
    // The offset in a three-byte group, and the first character that depends only on the secret.
    let alignments = [(0, 0), (1, 2), (2, 3)].into_iter();
    alignments.flat_map(|(before, first)| {
        let mut bytes = Zeroizing::new(vec![0; before]);
        bytes.extend_from_slice(secret.as_bytes());
        let end = bytes.len().saturating_mul(8) / 6;
        [&STANDARD_NO_PAD, &URL_SAFE_NO_PAD].map(|alphabet| {
            let text = Zeroizing::new(alphabet.encode(&*bytes));
            Secret::new(text.get(first..end).unwrap_or_default().to_owned())
        })
    })
}

fn in_hexadecimal(secret: &str) -> Secret {
    // Preallocated, because reallocation would leave a copy in memory.
    let mut digits = String::with_capacity(secret.len().saturating_mul(2));
    for byte in secret.bytes() {
        for half in [byte >> 4, byte & 15] {
            digits.extend(char::from_digit(u32::from(half), 16));
        }
    }
    Secret::new(digits)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::delivery::Secrets;

    #[test]
    fn sends_that_share_a_cache_render_each_line_once() {
        let cache = FormCache::default();
        let redact = |secret: &str, line: &str| {
            let secrets = Secrets::new([Secret::new(secret.to_owned())]);
            secrets.with_cache(&cache).redact(line.to_owned())
        };
        assert_eq!(redact("one+two", "one%2Btwo"), "[redacted]");
        assert_eq!(redact("another", "one%2Btwo"), "one%2Btwo");
        // Only the cache has this form.
        let marker = Secret::new("cached".to_owned());
        cache.0.locked().get_mut("one+two").unwrap().push(marker);
        assert_eq!(
            redact("one+two", "one%2Btwo cached"),
            "[redacted] [redacted]"
        );
    }
}
