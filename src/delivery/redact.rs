//! Redacts secrets from command output. Clients often print their connection URI on failure, and databases the
//! rejected statement.
//!
//! A secret is recognized as plain text, base64 or hexadecimal, and when it is truncated at the end of a line. Other
//! encodings, and encoded text that is wrapped across lines, are not recognized.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, OnceLock};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use zeroize::Zeroizing;

use crate::types::Secret;

const REDACTED: &str = "[redacted]";
/// Shorter secrets are not redacted, because they would match ordinary output.
const MIN_SECRET_LEN: usize = 4;
/// The shortest truncated secret that is recognized at the end of a line.
const MIN_PREFIX_LEN: usize = 8;
/// The length of a minted secret, which consists of `[A-Za-z0-9_-]`.
const MINTED_LEN: usize = 43;
/// The number of base64 characters that a minted secret determines at any alignment.
const MINTED_BASE64_LEN: usize = 56;
const MINTED_HEX_LEN: usize = 2 * MINTED_LEN;

/// The secrets to redact from a machine's output. Clones share the data.
#[derive(Clone, Default)]
pub struct Secrets {
    /// Minted secrets are many but have one length, so each window of a line is looked up.
    minted: Arc<BTreeSet<Text>>,
    /// Other secrets and their encodings are few, so each is searched for.
    others: Arc<BTreeSet<Text>>,
    /// Computed on first use, since most sends print nothing.
    encoded: Arc<OnceLock<Encoded>>,
}

/// The encodings of minted secrets.
struct Encoded {
    base64: BTreeSet<Text>,
    hexadecimal: BTreeSet<Text>,
}

impl Encoded {
    fn of(minted: &BTreeSet<Text>) -> Self {
        let all = || minted.iter().map(|text| text.0.expose());
        let seen = |secret: Secret| {
            let seen = secret.expose().get(..MINTED_BASE64_LEN).unwrap_or_default();
            Text(Secret::new(seen.to_owned()))
        };
        Self {
            base64: all().flat_map(in_base64).map(seen).collect(),
            hexadecimal: all().map(in_hexadecimal).map(Text).collect(),
        }
    }
}

/// A secret that can be a set key.
#[derive(Clone, PartialEq, Eq)]
struct Text(Secret);

impl std::borrow::Borrow<str> for Text {
    fn borrow(&self) -> &str {
        self.0.expose()
    }
}

impl PartialOrd for Text {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Text {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0.expose().cmp(other.0.expose())
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secrets([redacted])")
    }
}

impl Secrets {
    /// Indexes `secrets`. Each line of a multi-line secret is redacted separately.
    #[must_use]
    pub fn new(secrets: impl IntoIterator<Item = Secret>) -> Self {
        let (mut minted, mut others) = (BTreeSet::new(), BTreeSet::new());
        for secret in secrets {
            if is_as_minted(secret.expose()) {
                minted.insert(Text(secret));
                continue;
            }
            let lines = secret.expose().lines().map(str::trim);
            for line in lines.filter(|line| line.len() >= MIN_SECRET_LEN) {
                others.insert(Text(Secret::new(line.to_owned())));
                let encoded = in_base64(line).chain([in_hexadecimal(line)]);
                let usable = encoded.filter(|text| text.expose().len() >= MIN_PREFIX_LEN);
                others.extend(usable.map(Text));
            }
        }
        Self {
            minted: Arc::new(minted),
            others: Arc::new(others),
            encoded: Arc::default(),
        }
    }

    /// Replaces each secret in `line` with `[redacted]`.
    #[must_use]
    pub fn redact(&self, line: String) -> String {
        if self.minted.is_empty() && self.others.is_empty() {
            return line;
        }
        let mut line = line;
        // The longest first: one may be a part of another.
        let mut others: Vec<&str> = self.others.iter().map(|text| text.0.expose()).collect();
        others.sort_by_key(|text| std::cmp::Reverse(text.len()));
        for other in others {
            if line.contains(other) {
                line = line.replace(other, REDACTED);
            }
        }
        let encoded = self.encoded.get_or_init(|| Encoded::of(&self.minted));
        line = redact_windows(line, &self.minted, MINTED_LEN);
        line = redact_windows(line, &encoded.base64, MINTED_BASE64_LEN);
        line = redact_windows(line, &encoded.hexadecimal, MINTED_HEX_LEN);
        if let Some(cut) = self.truncated_secret(&line) {
            line.truncate(cut);
            line.push_str(REDACTED);
        }
        line
    }

    /// The offset and length of the secrets in `text` that are long enough to search for. At most 256.
    pub(crate) fn positions(&self, text: &[u8]) -> Vec<(usize, usize)> {
        let is_minted =
            |window| std::str::from_utf8(window).is_ok_and(|window| self.minted.contains(window));
        let minted = text
            .windows(MINTED_LEN)
            .enumerate()
            .filter(|(_, window)| is_minted(window));
        // An environment file or a string literal escapes these characters, and keeps the parts between them.
        let others = self.others.iter().flat_map(|other| {
            let whole = other.0.expose();
            let parts = whole.split(['"', '\'', '\\', '$', '`']);
            parts.filter(move |part| *part != whole).chain([whole])
        });
        let others =
            others.filter(|other| other.len() >= MIN_PREFIX_LEN && !other.starts_with("-----"));
        let others = others
            .filter_map(|other| Some((memchr::memmem::find(text, other.as_bytes())?, other.len())));
        minted
            .map(|(at, _)| (at, MINTED_LEN))
            .chain(others)
            .take(256)
            .collect()
    }

    /// The offset of a truncated secret at the end of `line`.
    fn truncated_secret(&self, line: &str) -> Option<usize> {
        let starts = |text: &str| {
            let begins = |set: &BTreeSet<Text>| {
                use std::ops::Bound::{Included, Unbounded};
                set.range::<str, _>((Included(text), Unbounded))
                    .next()
                    .is_some_and(|found| found.0.expose().starts_with(text))
            };
            begins(&self.minted) || begins(&self.others)
        };
        let longest = self
            .others
            .iter()
            .map(|text| text.0.expose().len())
            .max()
            .unwrap_or(0)
            .max(MINTED_LEN);
        let from = line.len().saturating_sub(longest);
        let to = line.len().checked_sub(MIN_PREFIX_LEN)?;
        (from..=to).find(|&at| line.get(at..).is_some_and(starts))
    }
}

/// Redacts every occurrence of `texts`, which are all `length` bytes long.
fn redact_windows(line: String, texts: &BTreeSet<Text>, length: usize) -> String {
    let (mut kept, mut copied, mut at) = (String::new(), 0, 0_usize);
    while let Some(end) = at.checked_add(length).filter(|end| *end <= line.len()) {
        let found = line
            .get(at..end)
            .is_some_and(|window| texts.contains(window));
        if found {
            kept.push_str(line.get(copied..at).unwrap_or_default());
            kept.push_str(REDACTED);
            (copied, at) = (end, end);
        } else {
            at = at.saturating_add(1);
        }
    }
    if copied == 0 {
        return line;
    }
    kept.push_str(line.get(copied..).unwrap_or_default());
    kept
}

fn is_letter(b: u8) -> bool {
    b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-')
}

fn is_as_minted(text: &str) -> bool {
    text.len() == MINTED_LEN && text.bytes().all(is_letter)
}

/// The base64 forms of `secret` inside a longer text, such as an `Authorization: Basic` header: one for each alignment.
fn in_base64(secret: &str) -> impl Iterator<Item = Secret> {
    // The offset in a three-byte group, and the first character that depends only on the secret.
    [(0, 0), (1, 2), (2, 3)].into_iter().map(|(before, first)| {
        let mut bytes = Zeroizing::new(vec![0; before]);
        bytes.extend_from_slice(secret.as_bytes());
        let end = bytes.len().saturating_mul(8) / 6;
        let text = Zeroizing::new(STANDARD_NO_PAD.encode(&*bytes));
        Secret::new(text.get(first..end).unwrap_or_default().to_owned())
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

    const MINTED_ONE: &str = "aB3_aB3-aB3_aB3-aB3_aB3-aB3_aB3-aB3_aB3-xyz";

    fn secrets() -> Secrets {
        let texts = [
            MINTED_ONE,
            "hunter2 and more",
            "hunter2",
            "key one\nkey two\n\n}",
            "abc",
        ];
        Secrets::new(texts.map(|text| Secret::new(text.to_owned())))
    }

    fn redacted(line: &str) -> String {
        secrets().redact(line.to_owned())
    }

    #[test]
    fn secrets_are_redacted_and_other_text_is_kept() {
        assert_eq!(
            redacted(&format!(
                "amqp://user:{MINTED_ONE}@ü/ {MINTED_ONE}x{MINTED_ONE}."
            )),
            "amqp://user:[redacted]@ü/ [redacted]x[redacted]."
        );
        assert_eq!(
            redacted("PASSWORD 'hunter2' hunter2 and more"),
            "PASSWORD '[redacted]' [redacted]"
        );
        assert_eq!(redacted("üü key two, key one"), "üü [redacted], [redacted]");
        // Too short to redact.
        assert_eq!(redacted("abc }"), "abc }");
        for plain in [
            "",
            "ü",
            "no secret here",
            &"ü".repeat(300),
            &"x".repeat(500),
        ] {
            assert_eq!(redacted(plain), plain);
            assert_eq!(Secrets::default().redact(plain.to_owned()), plain);
        }
    }

    /// `curl -v`, for example, prints a password in base64.
    #[test]
    fn base64_and_hex_secrets_are_redacted_at_any_offset() {
        use base64::{Engine as _, engine::general_purpose::STANDARD};
        for secret in [MINTED_ONE, "hunter2 and more"] {
            for around in ["", "u:", "us:", "usr:"] {
                let login = format!("{around}{secret}{around}");
                let shown = redacted(&format!("> Basic {}", STANDARD.encode(&login)));
                // Only the characters shared with adjacent bytes remain.
                let left: String = shown.replace("> Basic ", "").replace(REDACTED, "");
                let others = STANDARD.encode(around).trim_end_matches('=').len() * 2;
                assert!(shown.contains(REDACTED), "{shown}");
                assert!(left.len() <= others + 6, "{shown}");
            }
            let digits: String = secret.bytes().map(|byte| format!("{byte:02x}")).collect();
            assert_eq!(redacted(&format!("0x{digits}.")), "0x[redacted].");
        }
    }

    #[test]
    fn secret_truncated_at_end_of_line_is_redacted() {
        for length in MIN_PREFIX_LEN..MINTED_LEN {
            let cut = MINTED_ONE.get(..length).unwrap();
            assert_eq!(
                redacted(&format!("ü password {cut}")),
                "ü password [redacted]"
            );
        }
        assert_eq!(redacted("it is hunter2 and"), "it is [redacted] and");
        assert_eq!(redacted("it is hunter"), "it is hunter");
    }

    #[test]
    fn debug_output_has_no_secrets() {
        assert_eq!(format!("{:?}", secrets()), "Secrets([redacted])");
    }
}
