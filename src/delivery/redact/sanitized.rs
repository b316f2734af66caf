//! The form in which lines and secrets are compared. Sanitizing twice changes nothing, so a match does not depend on
//! whether the line was sanitized before.

use std::ops::Range;

use zeroize::Zeroizing;

use crate::delivery::protocol::message::printable;
use crate::types::Secret;
use crate::types::text::is_plain_ascii;

pub(super) fn is_unprintable(c: char) -> bool {
    printable(c) == char::REPLACEMENT_CHARACTER
}

pub(super) fn secret(text: &str) -> Secret {
    // Preallocated, because reallocation would leave a copy in memory.
    let mut sanitized = String::with_capacity(text.len().saturating_mul(3));
    sanitized.extend(text.chars().map(printable));
    Secret::new(sanitized)
}

/// Runs `find` on the sanitized `line`, and converts its ranges, which must be in order, to those of `line`.
pub(super) fn search(
    line: &str,
    find: impl FnOnce(&str) -> Vec<Range<usize>>,
) -> Vec<Range<usize>> {
    if is_plain_ascii(line) {
        return match memchr::memchr(b'\t', line.as_bytes()) {
            Some(_) => find(&line.replace('\t', " ")),
            None => find(line),
        };
    }
    if line.chars().all(|c| printable(c) == c) {
        return find(line);
    }
    let sanitized = Zeroizing::new(line.chars().map(printable).collect::<String>());
    let (mut chars, mut in_line, mut in_sanitized) = (line.chars(), 0, 0);
    let mut convert = |offset: usize| {
        while in_sanitized < offset
            && let Some(c) = chars.next()
        {
            in_line += c.len_utf8();
            in_sanitized += printable(c).len_utf8();
        }
        in_line
    };
    let found = find(&sanitized).into_iter();
    found
        .map(|range| convert(range.start)..convert(range.end))
        .collect()
}
