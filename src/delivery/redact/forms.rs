//! The forms of a secret that templates, generated files and common clients produce.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use zeroize::Zeroizing;

use super::MIN_PREFIX_LEN;
use crate::compose::environment;
use crate::template::engine::engine;
use crate::types::Secret;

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

/// Every form of the `minted` secrets, and of the `lines` of the others.
pub(super) fn all<'a>(
    minted: impl Iterator<Item = &'a str>,
    lines: impl Iterator<Item = &'a str>,
) -> Vec<Secret> {
    let mut forms = Vec::new();
    let mut add = |secret: &str, escaped: &str| {
        let start = forms.len();
        for form in escaped.split('\n').chain([secret]) {
            let quoted = environment::escape(form);
            // The output of a push has a space for each tab.
            let shown = [form, quoted.as_str()].map(|it| Zeroizing::new(it.replace('\t', " ")));
            for form in [form, quoted.as_str()]
                .into_iter()
                .chain(shown.iter().map(|it| it.as_str()))
            {
                let mut known = forms.iter().skip(start).map(Secret::expose);
                if !known.any(|known| known == form) {
                    forms.push(Secret::new(form.to_owned()));
                }
            }
        }
        forms.extend(encoded(secret));
    };
    for secret in minted {
        // Only `regex_escape` changes a character of this alphabet.
        add(secret, &Zeroizing::new(secret.replace('-', r"\-")));
    }
    let mut engine = engine(|_| None);
    engine.set_fuel(None);
    let filters = engine.template_from_str(ESCAPING_FILTERS).ok();
    for secret in lines {
        // A secret that is too large for the filters cannot have passed through them.
        let escaped = filters
            .as_ref()
            .and_then(|filters| filters.render(minijinja::context! { secret }).ok());
        add(secret, &Zeroizing::new(escaped.unwrap_or_default()));
    }
    forms
}

/// The base64 and hexadecimal forms that are too long to match by chance.
pub(super) fn encoded(secret: &str) -> impl Iterator<Item = Secret> {
    let mut forms = Vec::from_iter(in_base64(secret));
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
