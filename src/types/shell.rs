//! Shell quoting.

/// Single-quotes `text` for a POSIX shell. The result is part of release digests.
pub(crate) fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}
