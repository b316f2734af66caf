//! Detects hyphenated names after a dot, such as `secrets.api-token`, which the engine parses as a subtraction.

use std::ops::Range;

use minijinja::ErrorKind;

use super::lookups::{FailedLookup, LookupLog};

/// The failed lookup whose key continues with a hyphen on the line of `error`, extended to the whole name, and its byte range.
pub(super) fn hyphenated(
    error: &minijinja::Error,
    source: &str,
    log: &LookupLog,
) -> Option<(FailedLookup, Range<usize>)> {
    if !matches!(
        error.kind(),
        ErrorKind::InvalidOperation | ErrorKind::UndefinedError
    ) {
        return None;
    }
    let line = line_of(source, error.line()?)?;
    log.failures()
        .iter()
        .filter(|lookup| !lookup.path.is_empty())
        .find_map(|lookup| {
            let at = occurrences(source, &line, &lookup.key).next()?;
            let key = source.get(at.clone())?.to_owned();
            Some((
                FailedLookup {
                    key,
                    ..lookup.clone()
                },
                at,
            ))
        })
}

/// The bytes of a line, which is counted from 1.
fn line_of(source: &str, line: usize) -> Option<Range<usize>> {
    let mut lines = source.split_inclusive('\n');
    let before = lines.by_ref().take(line.checked_sub(1)?);
    let start: usize = before.map(str::len).sum();
    let end = start.saturating_add(lines.next()?.len());
    Some(start..end)
}

/// The ranges in `line` of names that follow a dot and start with `key` and a hyphen.
fn occurrences<'a>(
    source: &'a str,
    line: &Range<usize>,
    key: &'a str,
) -> impl Iterator<Item = Range<usize>> + use<'a> {
    let (start, text) = (line.start, source.get(line.clone()).unwrap_or(""));
    let found = text.match_indices(key).filter(|_| !key.is_empty());
    found.filter_map(move |(at, _)| {
        let is_name_char = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
        let after = text.get(at.saturating_add(key.len())..)?;
        let end = after.find(|c| !is_name_char(c)).unwrap_or(after.len());
        let rest = after.get(..end)?.trim_end_matches('-'); // `-}}` ends a tag
        let is_hyphenated = text.get(..at)?.ends_with('.') && rest.starts_with('-');
        let start = start.saturating_add(at);
        let end = start.saturating_add(key.len()).saturating_add(rest.len());
        is_hyphenated.then_some(start..end)
    })
}
