//! Redacts secrets from command output. Clients often print their connection URI on failure, and databases the
//! rejected statement.
//!
//! A secret is recognized in each of its [`forms`], and when one of them is truncated at the end of a line.

mod forms;
mod index;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, OnceLock};

pub(crate) use self::forms::FormCache;
use self::index::Index;
use crate::types::Secret;

const REDACTED: &str = "[redacted]";
/// Shorter secrets are not redacted, because they would match ordinary output.
const MIN_SECRET_LEN: usize = 4;
/// The shortest truncated secret that is recognized at the end of a line.
const MIN_PREFIX_LEN: usize = 8;
/// The length of a minted secret, which consists of `[A-Za-z0-9_-]`.
const MINTED_LEN: usize = 43;

/// The secrets to redact from a machine's output. Clones share the data.
#[derive(Clone, Default)]
pub struct Secrets {
    /// Minted secrets are many, but have one length and one alphabet.
    minted: Arc<BTreeSet<Text>>,
    /// The lines of the other secrets.
    others: Arc<BTreeSet<Text>>,
    /// Computed on first use, since most sends print nothing.
    index: Arc<OnceLock<Index>>,
    cache: FormCache,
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
            let lines = lines.filter(|line| line.len() >= MIN_SECRET_LEN);
            others.extend(lines.map(|line| Text(Secret::new(line.to_owned()))));
        }
        Self {
            minted: Arc::new(minted),
            others: Arc::new(others),
            index: Arc::default(),
            cache: FormCache::default(),
        }
    }

    pub(crate) fn with_cache(mut self, cache: &FormCache) -> Self {
        self.cache = cache.clone();
        self
    }

    /// Replaces each secret in `line` with `[redacted]`.
    #[must_use]
    pub fn redact(&self, line: String) -> String {
        if self.minted.is_empty() && self.others.is_empty() {
            return line;
        }
        let index = self.index.get_or_init(|| {
            let mut texts = self.cache.of_lines(&self.others);
            for secret in self.minted.iter() {
                texts.extend(forms::of_minted(secret.0.expose()));
            }
            Index::new(texts)
        });
        let found = index.find(line.as_bytes());
        if found.is_empty() {
            return line;
        }
        let (mut kept, mut copied) = (String::new(), 0);
        for range in found {
            kept.extend([line.get(copied..range.start).unwrap_or_default(), REDACTED]);
            copied = range.end;
        }
        kept + line.get(copied..).unwrap_or_default()
    }

    /// The offset and length of the secrets in `text` that are long enough to search for. At most 256.
    pub(crate) fn positions(&self, text: &[u8]) -> Vec<(usize, usize)> {
        let is_minted =
            |window| std::str::from_utf8(window).is_ok_and(|window| self.minted.contains(window));
        let minted = text
            .windows(MINTED_LEN)
            .enumerate()
            .filter(|(_, window)| is_minted(window));
        let others = self.others.iter().map(|other| &other.0);
        let others = Vec::from_iter(
            others.flat_map(|other| forms::encoded(other.expose()).chain([other.clone()])),
        );
        // An environment file or a string literal escapes these characters, and keeps the parts between them.
        let others = others.iter().flat_map(|other| {
            let whole = other.expose();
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
}

fn is_letter(b: u8) -> bool {
    b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-')
}

fn is_as_minted(text: &str) -> bool {
    text.len() == MINTED_LEN && text.bytes().all(is_letter)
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
