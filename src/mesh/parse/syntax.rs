//! Parses the declaration's files as TOML, reporting duplicate keys and the first syntax error of each file.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::headers;
use super::source::{Source, Sources};
use super::syntax_hints::syntax_problem;
use crate::mesh::diagnostics::DiagnosticKind;
use crate::mesh::diagnostics::span::{Problem, Span};

/// Maximum number of duplicates per file whose first declaration is looked up. Each lookup scans the file.
const MAX_LOOKUPS: usize = 50;

/// The parsed files.
pub(crate) struct Parsed<'a> {
    /// One for each file, as far as it could be parsed.
    pub tables: Vec<Spanned<DeTable<'a>>>,
    /// Whether all files parsed completely. Duplicate keys do not make a file incomplete.
    pub complete: bool,
}

/// Parses all files, adding errors to `problems`.
pub(crate) fn parse<'a>(sources: &'a Sources, problems: &mut Vec<Problem>) -> Parsed<'a> {
    let mut complete = true;
    let mut tables = Vec::with_capacity(sources.files.len());
    for (file, source) in sources.files.iter().enumerate() {
        if let Some(at) = source.not_utf8 {
            complete = false;
            problems.push(
                Problem::new(
                    Span::new(file, at..at),
                    "invalid UTF-8",
                    "save the file as UTF-8",
                )
                .with_kind(DiagnosticKind::Syntax),
            );
            tables.push(Spanned::new(0..0, DeTable::new()));
            continue;
        }
        let (mut table, mut errors) = DeTable::parse_recoverable(&source.text);
        if !errors.is_empty() {
            remove_placeholders(table.get_mut());
        }
        // The parser reports errors in strings and numbers last.
        errors.sort_by_key(|error| error.span().map_or(usize::MAX, |span| span.start));
        let mut lookups = 0_usize;
        let mut repeated: Option<DuplicateTable> = None;
        for error in errors {
            let end = source.text.len();
            let span = Span::new(file, error.span().unwrap_or(end..end));
            if error.message() != "duplicate key" {
                complete = false;
                let line = line_around(&source.text, span.start);
                let text = source.text.get(..line.end).unwrap_or("");
                problems.push(syntax_problem(text, span, error.message()));
                // Later errors are often consequences of this one.
                break;
            }
            // Report a duplicate table once, not again for each of its keys.
            if repeated
                .as_mut()
                .is_some_and(|table| table.has(&source.text, span.start))
            {
                continue;
            }
            repeated = DuplicateTable::at(&source.text, span.start);
            lookups = lookups.saturating_add(1);
            let first = (lookups <= MAX_LOOKUPS)
                .then(|| first_span(source, span.start..span.end))
                .flatten();
            let first = first.map(|span| Span::new(file, span));
            let header = source.text.get(line_around(&source.text, span.start));
            problems.push(
                header
                    .and_then(|header| headers::array_header_problem(header, span))
                    .unwrap_or_else(|| duplicate(sources, &source.text, span, first)),
            );
        }
        tables.push(table);
    }
    if sources.has_environment {
        super::environment::overlay(&mut tables, problems);
    }
    Parsed { tables, complete }
}

/// Removes the placeholder values that the parser inserts during recovery, so that they cause no type errors.
fn remove_placeholders(table: &mut DeTable<'_>) {
    let mut placeholders = Vec::new();
    for (key, value) in table.iter_mut() {
        let is_written = !value.span().is_empty();
        match value.get_mut() {
            DeValue::Table(below) => remove_placeholders(below),
            DeValue::Array(items) => {
                for item in items.iter_mut() {
                    if let DeValue::Table(below) = item.get_mut() {
                        remove_placeholders(below);
                    }
                }
            }
            _ if is_written => {}
            _ => placeholders.push(key.get_ref().to_string()),
        }
    }
    for key in placeholders {
        table.remove(key.as_str());
    }
}

/// A table whose header appears a second time in a file.
struct DuplicateTable {
    path: Vec<String>,
    /// The offset up to which the text has been scanned.
    until: usize,
}

impl DuplicateTable {
    /// `None` unless byte `at` is on a header line.
    fn at(text: &str, at: usize) -> Option<Self> {
        let line = line_around(text, at);
        let header = text.get(line.clone()).filter(|line| is_header(line))?;
        Some(Self {
            path: parts(header)?,
            until: line.end,
        })
    }

    /// Whether byte `at` is in this table or a subtable. Call with increasing offsets: each header is scanned once.
    fn has(&mut self, text: &str, at: usize) -> bool {
        let end = line_around(text, at).end;
        let between = text.get(self.until..end).unwrap_or("");
        self.until = self.until.max(end);
        let is_below =
            |path: Vec<String>| path.len() > self.path.len() && path.starts_with(&self.path);
        header_lines(between).all(|(_, header)| parts(header).is_some_and(is_below))
    }
}

fn is_header(line: &str) -> bool {
    line.trim_start().starts_with('[')
}

/// The names in a header.
fn parts(header: &str) -> Option<Vec<String>> {
    let path = path_of(header)?;
    Some(path.into_iter().map(|(name, _)| name).collect())
}

/// The problem for a duplicate name.
pub(crate) fn duplicate(
    sources: &Sources,
    text: &str,
    second: Span,
    first: Option<Span>,
) -> Problem {
    let name = text.get(second.start..second.end).unwrap_or("key").trim();
    let message = format!("{name} is declared twice");
    match first {
        Some(first) => Problem::new(
            second,
            message,
            format!("also declared at {}", sources.reference(first)),
        ),
        None => Problem::new(second, message, "remove one of the declarations"),
    }
}

/// The line that contains byte `at`, without its newline.
fn line_around(text: &str, at: usize) -> Range<usize> {
    let at = at.min(text.len());
    let (before, after) = match (text.get(..at), text.get(at..)) {
        (Some(before), Some(after)) => (before, after),
        _ => (text, ""),
    };
    let start = before
        .rfind('\n')
        .map_or(0, |newline| newline.saturating_add(1));
    let end = after
        .find('\n')
        .map_or(text.len(), |newline| at.saturating_add(newline));
    start..end
}

/// Finds the first declaration in the same file of the name at `second`, which the parser does not report.
fn first_span(source: &Source, second: Range<usize>) -> Option<Range<usize>> {
    let text = source.text.as_str();
    let line = line_around(text, second.start);
    let line_text = text.get(line.clone())?;
    let before = text.get(..line.start)?;
    if is_header(line_text) {
        let path = parts(line_text)?;
        return first_header(before, &path).or_else(|| {
            // A key of the parent table, like `provides = { … }` before `[services.broker.provides]`.
            let (_, above) = path.split_last()?;
            let start = first_header(before, above)?.start;
            key_in(before, line_around(before, start).start, &path)
        });
    }
    let (start, mut path) = match header_lines(before).last() {
        Some((start, header)) => (start, parts(header)?),
        None => (0, Vec::new()),
    };
    for (name, span) in path_of(line_text)? {
        path.push(name);
        if span.start.saturating_add(line.start) == second.start {
            return key_in(before, start, &path).or_else(|| first_header(before, &path));
        }
    }
    None
}

/// Finds the first header with this path.
fn first_header(text: &str, path: &[String]) -> Option<Range<usize>> {
    header_lines(text).find_map(|(at, header)| {
        let found = path_of(header)?;
        let is_same = found.iter().map(|(name, _)| name).eq(path);
        let (_, span) = found.last().filter(|_| is_same)?;
        Some(at.saturating_add(span.start)..at.saturating_add(span.end))
    })
}

/// Finds a key in the section that begins at `start`, which is a header or the start of the file.
fn key_in(text: &str, start: usize, path: &[String]) -> Option<Range<usize>> {
    let text = text.get(start..)?;
    let next = header_lines(text).map(|(at, _)| at).find(|at| *at > 0);
    let (table, _) = DeTable::parse_recoverable(text.get(..next.unwrap_or(text.len()))?);
    let mut table = table.into_inner();
    let (key, above) = path.split_last()?;
    for name in above {
        table = match table.remove(name.as_str())?.into_inner() {
            DeValue::Table(table) => table,
            DeValue::Array(items) => match items.last()?.get_ref() {
                DeValue::Table(table) => table.clone(),
                _ => return None,
            },
            _ => return None,
        };
    }
    let span = table.remove_entry(key.as_str())?.0.span();
    Some(start.saturating_add(span.start)..start.saturating_add(span.end))
}

/// The lines that look like headers, with their offsets. A line in a multi-line string can match too, which at worst
/// gives a missing or incorrect "also declared at" hint.
fn header_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut at = 0_usize;
    text.split_inclusive('\n').filter_map(move |line| {
        let start = at;
        at = at.saturating_add(line.len());
        is_header(line).then_some((start, line))
    })
}

/// The parts of the dotted path in a header or `key = value` line, each with its range.
fn path_of(line: &str) -> Option<Vec<(String, Range<usize>)>> {
    let (table, _) = DeTable::parse_recoverable(line);
    let mut path = Vec::new();
    let header = is_header(line);
    descend(table.get_ref(), header, &mut path);
    (!path.is_empty()).then_some(path)
}

fn descend(table: &DeTable<'_>, header: bool, path: &mut Vec<(String, Range<usize>)>) {
    let Some((key, value)) = table.iter().next() else {
        return;
    };
    let key: &Spanned<DeString<'_>> = key;
    path.push((key.get_ref().to_string(), key.span()));
    match value.get_ref() {
        DeValue::Table(below) if header || below.len() == 1 => descend(below, header, path),
        DeValue::Array(items) if header => {
            if let Some(DeValue::Table(below)) = items.first().map(Spanned::get_ref) {
                descend(below, header, path);
            }
        }
        _ => {}
    }
}
