//! Redacts secrets from command output. Clients often print their connection URI on failure, and databases the
//! rejected statement.
//!
//! A secret is recognized in each of its [`forms`], whether or not grid has changed the output before:
//!
//! | Change | Recognition |
//! |---|---|
//! | Unprintable characters are replaced | Lines and secrets are compared in their [`sanitized`] forms |
//! | A NUL or carriage return is replaced or deleted, or the text before it is dropped | The parts of a secret between unprintable characters are secrets too |
//! | The end of a line is cut, perhaps within a character | The start of a secret is redacted at the end of a line |
//! | The start of a stream is cut | [`Secrets::redact_cut_start`] |
//! | Lines are omitted | Each line of a secret is a secret, except the `BEGIN` and `END` lines of PEM |
//!
//! Lines are joined and wrapped only after their redaction.

mod forms;
mod index;
mod sanitized;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, OnceLock};

pub(crate) use self::forms::FormCache;
use self::index::Index;
use crate::types::{Secret, ServiceName};

const REDACTED: &str = "[redacted]";
/// Shorter secrets are not redacted, because they would match ordinary output.
const MIN_SECRET_LEN: usize = 4;
/// The shortest truncated secret that is recognized at the end of a line.
const MIN_PREFIX_LEN: usize = 8;
/// A line of this size may have been cut by grid, so any start of a secret is recognized at its end. The lowest limit
/// is 500 bytes, including a prefix.
pub(super) const CUT_LINE_BYTES: usize = 400;
/// A stream of this size may have lost its start.
const CUT_STREAM_BYTES: usize = super::link::MAX_STDERR_BYTES;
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
    /// The services whose previous release may hold a value that the controller no longer knows.
    unknown: BTreeSet<ServiceName>,
    /// The services that have a secret whose value the controller does not have.
    unreadable: BTreeSet<ServiceName>,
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
    pub fn new(secrets: impl IntoIterator<Item = Secret>) -> Self {
        let (mut minted, mut others) = (BTreeSet::new(), BTreeSet::new());
        for secret in secrets {
            if is_as_minted(secret.expose()) {
                minted.insert(Text(secret));
                continue;
            }
            let parts = secret.expose().split(sanitized::is_unprintable);
            let lines = secret.expose().lines().chain(parts).map(str::trim);
            let lines = lines.filter(|line| line.len() >= MIN_SECRET_LEN && !is_pem_boundary(line));
            others.extend(lines.map(|line| Text(Secret::new(line.to_owned()))));
        }
        Self {
            minted: Arc::new(minted),
            others: Arc::new(others),
            index: Arc::default(),
            cache: FormCache::default(),
            unknown: BTreeSet::new(),
            unreadable: BTreeSet::new(),
        }
    }

    pub(crate) fn with_cache(mut self, cache: &FormCache) -> Self {
        self.cache = cache.clone();
        self
    }

    pub(crate) fn with_unknown(mut self, services: BTreeSet<ServiceName>) -> Self {
        self.unknown = services;
        self
    }

    pub(crate) fn with_unreadable(mut self, services: BTreeSet<ServiceName>) -> Self {
        self.unreadable = services;
        self
    }

    pub(crate) fn has_unreadable(&self, service: &ServiceName) -> bool {
        self.unreadable.contains(service)
    }

    /// A clone that shares no index, and so frees its own when it is dropped.
    pub(super) fn with_own_index(&self) -> Self {
        Self {
            index: Arc::default(),
            ..self.clone()
        }
    }

    /// Whether the previous release of `service` may hold a secret that cannot be redacted.
    pub(crate) fn has_unknown(&self, service: &ServiceName) -> bool {
        self.unknown.contains(service)
    }

    /// `None` without secrets.
    fn index(&self) -> Option<&Index> {
        let build = || {
            let mut texts = self.cache.of_lines(&self.others);
            for secret in self.minted.iter() {
                texts.extend(forms::of_minted(secret.0.expose()));
            }
            Index::new(texts)
        };
        (!self.minted.is_empty() || !self.others.is_empty()).then(|| self.index.get_or_init(build))
    }

    /// Replaces each secret in `line` with `[redacted]`.
    pub fn redact(&self, line: String) -> String {
        self.redact_after(0, line)
    }

    /// Like [`Self::redact`], for the rest of a line whose first `dropped` bytes are not shown.
    #[doc(hidden)]
    pub fn redact_after(&self, dropped: usize, line: String) -> String {
        self.redacted(dropped, &line).unwrap_or(line)
    }

    /// Like [`Self::redact_after`], but `None` if `line` has no secret.
    pub(crate) fn redacted(&self, dropped: usize, line: &str) -> Option<String> {
        let index = self.index()?;
        let min_prefix = match dropped.saturating_add(line.len()) {
            CUT_LINE_BYTES.. => MIN_SECRET_LEN,
            _ => MIN_PREFIX_LEN,
        };
        let found = sanitized::search(line, |text| index.find(text, min_prefix));
        if found.is_empty() {
            return None;
        }
        let (mut kept, mut copied) = (String::new(), 0);
        for range in found {
            kept.extend([line.get(copied..range.start).unwrap_or_default(), REDACTED]);
            copied = range.end;
        }
        Some(kept + line.get(copied..).unwrap_or_default())
    }

    /// Redacts the end of a secret at the start of `stream`, of which only the last bytes were kept. Its lines still
    /// need [`Self::redact`].
    pub(crate) fn redact_cut_start<'a>(&self, stream: &'a str) -> Cow<'a, str> {
        let index = (stream.len() >= CUT_STREAM_BYTES).then(|| self.index());
        let line = stream.lines().next().unwrap_or_default();
        let found = sanitized::search(line, |text| {
            index
                .flatten()
                .and_then(|index| index.find_end(text))
                .into_iter()
                .collect::<Vec<_>>()
        });
        match found.first().and_then(|range| stream.get(range.end..)) {
            Some(rest) => [REDACTED, rest].concat().into(),
            None => stream.into(),
        }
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
        let others: Vec<_> = others
            .flat_map(|other| forms::encoded(other.expose()).chain([other.clone()]))
            .collect();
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

/// A line such as `-----BEGIN CERTIFICATE-----`, which every file of its type has.
fn is_pem_boundary(line: &str) -> bool {
    let inside = line
        .strip_prefix("----")
        .and_then(|rest| rest.strip_suffix("----"));
    let words = inside.and_then(|inside| inside.trim_matches(['-', ' ']).split_once(' '));
    let is_of_label = |b: u8| b.is_ascii_uppercase() || b.is_ascii_digit() || b == b' ';
    matches!(words, Some(("BEGIN" | "END", label)) if label.bytes().all(is_of_label))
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
        assert_eq!(redacted("it is hunter2 and"), "it is [redacted]");
        assert_eq!(redacted("it is hunter"), "it is hunter");
    }

    #[test]
    fn secret_at_the_cut_start_of_a_stream_is_redacted() {
        let secrets = Secrets::new([Secret::new("größer\u{200e}als\tzwölf".to_owned())]);
        let rest = format!(" is wrong\n{}", "x".repeat(CUT_STREAM_BYTES));
        let secret = "größer\u{200e}als\tzwölf".as_bytes();
        for cut in 0..=secret.len() - MIN_SECRET_LEN {
            let stream = String::from_utf8_lossy(&secret[cut..]).into_owned() + &rest;
            assert_eq!(
                secrets.redact_cut_start(&stream),
                format!("[redacted]{rest}")
            );
        }
        assert_eq!(secrets.redact_cut_start("zwölf is short"), "zwölf is short");
    }

    #[test]
    fn debug_output_has_no_secrets() {
        assert_eq!(format!("{:?}", secrets()), "Secrets([redacted])");
    }
}
