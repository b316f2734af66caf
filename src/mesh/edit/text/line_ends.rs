//! Preserves byte order marks and CRLF line endings. `toml_edit` writes neither.

/// Splits the text into its byte order mark, which may be empty, and the rest.
pub(super) fn split_mark(text: &str) -> (&str, &str) {
    let end = text
        .strip_prefix('\u{feff}')
        .map_or(0, |rest| text.len().saturating_sub(rest.len()));
    text.split_at_checked(end).unwrap_or(("", text))
}

/// Converts `new` to CRLF if every line ending in `old` is CRLF.
pub(super) fn kept(old: &str, new: String) -> String {
    let lines = old.matches('\n').count();
    if lines == 0 || lines != old.matches("\r\n").count() {
        return new;
    }
    new.replace("\r\n", "\n").replace('\n', "\r\n")
}
