//! Masks a file that was edited on a machine.
//!
//! Unchanged lines come from the masked copy of the sent file. Added lines have no such copy, so each is cut at the
//! first place that may be secret.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;
use similar::{DiffOp, DiffTag, TextDiff};

use super::DIFF_TIMEOUT;
use crate::delivery::Secrets;

const HIDDEN: &str = "[hidden]";
/// Shorter parts of a secret would match ordinary text.
const MIN_SECRET_PART: usize = 4;
/// The same for a private file, most of whose values are not secret.
const MIN_PRIVATE_VALUE: usize = 8;

/// Credentials that grid never knew or no longer knows. The group that matches starts the value.
static CREDENTIAL_PATTERNS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let patterns = [
        r#"(?i)(?:passw(?:or)?d|passphrase|requirepass|secret|token|credential|authorization|api.?key)[\w.-]*[\s"'=:>(]+(\S.*)"#,
        r#"(?i)(?:key|pass|pwd?|auth|salt)["']?\s*[=:]\s*(\S.*)"#,
        r"://[^\s/:@]*:(\S+@)",
        r"([\w+-]{32,})",
    ];
    let compiled = patterns.into_iter().map(Regex::new);
    compiled.filter_map(Result::ok).collect()
});

pub(super) struct EditMasker<'a> {
    /// `None` if a declared secret cannot be read, so that any line may contain it.
    known: Option<&'a Secrets>,
    /// Secret text in the sent release, which the declaration may no longer have.
    sent_values: BTreeSet<String>,
}

impl<'a> EditMasker<'a> {
    pub fn new(known: Option<&'a Secrets>) -> Self {
        Self {
            known,
            sent_values: BTreeSet::new(),
        }
    }

    /// Remembers the text by which a sent file differs from its masked copy.
    pub fn add_template(&mut self, sent: &str, masked: &str) {
        let public: BTreeSet<&str> = words(masked).collect();
        for line in align(sent, masked).iter().filter(|line| line.has_secret()) {
            let after = line.sent.chars().rev().zip(line.masked.chars().rev());
            let after: usize = after
                .map_while(|(a, b)| (a == b).then(|| a.len_utf8()))
                .sum();
            let middle = line.sent.get(line.prefix().len()..line.sent.len() - after);
            let parts = words(line.sent).filter(|word| !public.contains(word));
            let parts = parts.chain(middle.map(str::trim));
            let parts = parts.filter(|part| part.len() >= MIN_SECRET_PART);
            self.sent_values.extend(parts.map(str::to_owned));
        }
    }

    /// Remembers the values in a sent file that has no masked copy.
    pub fn add_private(&mut self, sent: &str) {
        for line in sent.lines() {
            let value = line.split_once(['=', ':']).map(|(_, value)| value);
            let values = value.into_iter().chain([line]);
            let values = values.map(|value| value.trim().trim_matches(['"', '\'', ',', ';']));
            let values = values.filter(|value| value.len() >= MIN_PRIVATE_VALUE);
            self.sent_values.extend(values.map(str::to_owned));
        }
    }

    /// The displayable form of `edited`. `masked` is that of `sent`.
    pub fn mask(&self, sent: &str, masked: &str, edited: &str) -> String {
        let old = align(sent, masked);
        let new = lines(edited);
        let changes = compare(&lines(sent), &new);
        let parts = |change: &DiffOp| {
            let old = old.get(change.old_range()).unwrap_or_default();
            (old, new.get(change.new_range()).unwrap_or_default())
        };
        let edits = changes.iter().filter(|one| one.tag() != DiffTag::Equal);
        let added: Vec<&str> = edits
            .clone()
            .flat_map(|one| parts(one).1)
            .copied()
            .collect();
        // Without a successor of the same name, a secret's replacement could be in any added line.
        let is_secret_lost = edits.flat_map(|one| parts(one).0).any(|line| {
            let has_successor = |name: &str| added.iter().any(|line| line.starts_with(name));
            line.has_secret() && !line.name().is_some_and(has_successor)
        });
        let names: BTreeSet<&str> = old.iter().filter_map(AlignedLine::name).collect();
        let values = self.sent_values.iter().map(String::as_str);
        let values = values.filter(|value| edited.contains(value) && !masked.contains(value));
        let values: Vec<&str> = values.collect();
        let public: BTreeSet<&str> = masked.lines().collect();

        let mut text = String::new();
        for change in &changes {
            let (old, new) = parts(change);
            if change.tag() == DiffTag::Equal {
                text.extend(old.iter().map(|line| line.masked.as_str()));
                continue;
            }
            let is_unsafe =
                is_secret_lost || self.known.is_none() || old.iter().any(AlignedLine::has_secret);
            for line in new {
                let body = line.trim_end_matches(['\r', '\n']);
                let named = names.iter().filter(|name| body.starts_with(**name));
                let found = values.iter().filter_map(|value| body.find(value));
                let found = found.chain(self.known_secret(body));
                let cut = named
                    .map(|name| name.len())
                    .chain(found.map(|at| value_start(body, at)))
                    .chain(likely_credentials(body))
                    .chain(is_unsafe.then(|| public_name_length(body, masked)))
                    .min()
                    .filter(|_| !body.trim().is_empty() && !public.contains(body));
                match cut {
                    None => text.push_str(line),
                    Some(cut) => {
                        let (start, end) = (line.get(..cut), line.get(body.len()..));
                        text.extend(start.into_iter().chain([HIDDEN]).chain(end));
                    }
                }
            }
        }
        text
    }

    /// The offset of the first secret that the controller knows.
    fn known_secret(&self, line: &str) -> Option<usize> {
        let redacted = self.known?.redact(line.to_owned());
        (redacted != line).then(|| common_prefix(line, &redacted).len())
    }
}

/// A line of a sent file, and the text to show for it.
struct AlignedLine<'a> {
    sent: &'a str,
    masked: String,
}

impl AlignedLine<'_> {
    fn has_secret(&self) -> bool {
        self.sent != self.masked
    }

    fn prefix(&self) -> &str {
        common_prefix(self.sent, &self.masked)
    }

    /// The text before the line's secret, such as `password = `, if it has a word.
    fn name(&self) -> Option<&str> {
        let prefix = self.has_secret().then(|| self.prefix());
        prefix.filter(|prefix| prefix.contains(char::is_alphanumeric))
    }
}

/// Pairs each line of `sent` with its part of `masked`. A secret of several lines has its placeholder in the first.
fn align<'a>(sent: &'a str, masked: &str) -> Vec<AlignedLine<'a>> {
    let (sent, masked) = (lines(sent), lines(masked));
    let mut aligned: Vec<AlignedLine<'_>> = Vec::new();
    let mut pending = String::new();
    for change in compare(&sent, &masked) {
        let old = sent.get(change.old_range()).unwrap_or_default();
        let mut new = masked.get(change.new_range()).unwrap_or_default().iter();
        for sent in old {
            pending.extend(new.next().copied());
            let masked = std::mem::take(&mut pending);
            aligned.push(AlignedLine { sent, masked });
        }
        match aligned.last_mut() {
            Some(last) => last.masked.extend(new.copied()),
            None => pending.extend(new.copied()),
        }
    }
    aligned
}

fn lines(text: &str) -> Vec<&str> {
    text.split_inclusive('\n').collect()
}

fn compare(old: &[&str], new: &[&str]) -> Vec<DiffOp> {
    let diff = TextDiff::configure()
        .timeout(DIFF_TIMEOUT)
        .diff_slices(old, new);
    diff.ops().to_vec()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || "\"'`=:@/,;&?<>()[]{}".contains(c))
}

fn common_prefix<'a>(text: &'a str, other: &str) -> &'a str {
    let pairs = text.chars().zip(other.chars());
    let length: usize = pairs
        .map_while(|(a, b)| (a == b).then(|| a.len_utf8()))
        .sum();
    text.get(..length).unwrap_or_default()
}

/// The start of the value around offset `at`, whose first characters may be secret too.
fn value_start(line: &str, at: usize) -> usize {
    let before = line.get(..at).unwrap_or_default();
    before.rfind([' ', '\t', '=']).map_or(0, |at| at + 1)
}

fn likely_credentials(line: &str) -> impl Iterator<Item = usize> {
    let is_switch = |value: &str| {
        let value = value.trim_end_matches([';', ',', ' ']).to_ascii_lowercase();
        ["yes", "no", "on", "off", "true", "false"].contains(&value.as_str())
    };
    let values = CREDENTIAL_PATTERNS.iter();
    let values = values.filter_map(move |pattern| pattern.captures(line)?.get(1));
    values
        .filter(move |value| !is_switch(value.as_str()))
        .map(|value| value.start())
}

/// The length of the line's first word with its separator, if a line of `masked` starts alike. Otherwise 0.
fn public_name_length(line: &str, masked: &str) -> usize {
    let is_separator = |c: char| " \t=:".contains(c);
    let value = line.trim_start().trim_start_matches(|c| !is_separator(c));
    let name = line.strip_suffix(value.trim_start_matches(is_separator));
    let name = name.filter(|name| masked.lines().any(|line| line.starts_with(name)));
    name.map_or(0, str::len)
}
