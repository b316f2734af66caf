//! Formats names and arguments for messages.

use std::fmt::Display;

const MAX_LISTED: usize = 12;

/// Joins the items as `a, b, c`.
pub(crate) fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    items.join(", ")
}

/// Like [`list`], but ends a long list with "and N more".
pub(crate) fn short_list(items: impl IntoIterator<Item = impl Display>) -> String {
    let mut items = items.into_iter().fuse();
    let first = list(items.by_ref().take(MAX_LISTED));
    match items.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// Quotes an argument for a shell, if necessary.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_./,:=@%+".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    crate::types::shell::quote(word)
}

/// Whether `text` has only printable ASCII characters and tabs. Without an early exit, the loop is vectorised.
pub(crate) fn is_plain_ascii(text: &str) -> bool {
    let is_plain = |byte: u8| (byte.wrapping_sub(b' ') < 95) | (byte == b'\t');
    text.bytes().fold(true, |all, byte| all & is_plain(byte))
}
