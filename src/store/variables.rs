//! Parses the environment variables that configure shared stores.

use std::ops::RangeInclusive;

/// Parses `text`, the value of the variable `name`, as a number of seconds with an optional `s`.
pub(super) fn seconds(name: &str, text: &str, range: RangeInclusive<u32>) -> Result<u32, String> {
    let (text, min, max) = (text.trim(), range.start(), range.end());
    let value = text.strip_suffix('s').unwrap_or(text).parse().ok();
    let value = value.filter(|value| range.contains(value));
    value.ok_or_else(|| format!("${name} must be a number of seconds from {min} to {max}"))
}

/// The value of a variable in this process's environment.
pub(super) fn lookup(name: &str) -> Option<String> {
    Some(std::env::var_os(name)?.to_string_lossy().into_owned())
}
