//! Names with a hyphen that a template writes after a dot: `secrets.api-token`, which the engine reads as a subtraction.

use std::ops::Range;

use minijinja::ErrorKind;

use super::watched::{Asked, Log};

/// The failed lookup whose key continues with a hyphen on the line of `error`, extended to the whole name, and its byte range.
pub(super) fn hyphenated(
    error: &minijinja::Error,
    source: &str,
    log: &Log,
) -> Option<(Asked, Range<usize>)> {
    if !matches!(
        error.kind(),
        ErrorKind::InvalidOperation | ErrorKind::UndefinedError
    ) {
        return None;
    }
    let line = line_of(source, error.line()?)?;
    log.vain()
        .iter()
        .filter(|lookup| !lookup.path.is_empty())
        .find_map(|lookup| {
            let at = written(source, &line, &lookup.key).next()?;
            let key = source.get(at.clone())?.to_owned();
            Some((
                Asked {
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

/// Where in a line names with a hyphen stand behind a dot, of which `key` is all before a hyphen.
fn written<'a>(
    source: &'a str,
    line: &Range<usize>,
    key: &'a str,
) -> impl Iterator<Item = Range<usize>> + use<'a> {
    let (start, text) = (line.start, source.get(line.clone()).unwrap_or(""));
    let found = text.match_indices(key).filter(|_| !key.is_empty());
    found.filter_map(move |(at, _)| {
        let is_inside = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
        let behind = text.get(at.saturating_add(key.len())..)?;
        let end = behind.find(|c| !is_inside(c)).unwrap_or(behind.len());
        let rest = behind.get(..end)?.trim_end_matches('-'); // `-}}` ends a tag
        let is_such = text.get(..at)?.ends_with('.') && rest.starts_with('-');
        let start = start.saturating_add(at);
        let end = start.saturating_add(key.len()).saturating_add(rest.len());
        is_such.then_some(start..end)
    })
}
