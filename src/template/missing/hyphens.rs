//! Names with a hyphen that a template writes after a dot: `secrets.api-token`, which the engine reads as a subtraction.

use std::ops::Range;

use minijinja::ErrorKind;

use super::watched::{Asked, Filled, Log, Stands};

/// Such a name.
pub(super) struct Hyphenated {
    /// What was asked, with all of the name for its key.
    pub asked: Asked,
    /// The bytes of the template that ask, of the name alone.
    pub at: Range<usize>,
    /// What has rendering go on.
    pub filled: Vec<Filled>,
}

/// The name with a hyphen that an error is about: the beginning of it was asked for in vain, and the rest stands right behind that. What is
/// told already is not looked for.
pub(super) fn hyphenated(
    error: &minijinja::Error,
    source: &str,
    log: &Log,
    is_told: impl Fn(&str) -> bool,
) -> Option<Hyphenated> {
    let is_such = matches!(
        error.kind(),
        ErrorKind::InvalidOperation | ErrorKind::UndefinedError
    );
    let line = line_of(source, error.line().filter(|_| is_such)?)?;
    let vain = log.vain();
    let found = vain.iter().filter(|asked| !asked.path.is_empty());
    let mut found = found.filter_map(|asked| {
        let mut all = written(source, &line, &asked.key);
        let at = all.find(|at| source.get(at.clone()).is_some_and(|name| !is_told(name)));
        Some((asked, at?))
    });
    let (asked, at) = found.next()?;
    let (name, behind) = (source.get(at.clone())?, source.get(at.end..)?);
    let rest = name.get(asked.key.len()..)?.split('-');
    let rest: Vec<&str> = rest.filter(|part| !part.is_empty()).collect();
    let (last, between) = rest.split_last()?;
    let last_stands = match behind.trim_start().starts_with(['.', '[']) {
        true => Stands::Numbers,
        false => Stands::Number,
    };
    let first = asked.clone().wherever(source).with(Stands::Number);
    let between = between.iter().map(|part| (part, Stands::Number));
    let rest = between.chain([(last, last_stands)]);
    let rest = rest.map(|(part, stands)| Filled::of_the_template(part).with(stands));
    let filled = std::iter::once(first).chain(rest).collect();
    let mut asked = asked.clone();
    asked.key = name.to_owned();
    Some(Hyphenated { asked, at, filled })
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
