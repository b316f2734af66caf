//! Adds secret masking and hints on merge conflicts and pasted characters to the TOML parser's errors.

use crate::mesh::diagnostics::DiagnosticKind;
use crate::mesh::diagnostics::span::{Problem, Span};
use crate::types::lookalike;

const CONFLICT_MARKERS: [&str; 4] = ["<<<<<<<", "|||||||", "=======", ">>>>>>>"];

/// The problem for a parser error. `text` is the file up to the end of the invalid line.
pub(crate) fn syntax_problem(text: &str, span: Span, message: &str) -> Problem {
    let lines = || text.rsplit('\n').map(str::trim_start);
    let line = lines().next().unwrap_or("");
    let is_conflict = CONFLICT_MARKERS
        .iter()
        .any(|marker| line.starts_with(marker));
    let header = lines().find(|line| line.starts_with('[')).unwrap_or("");
    let table = header.trim_start_matches(|c: char| c == '[' || c.is_whitespace());
    let (span, message) = match pasted_character(text, span) {
        Some((span, cause)) if !is_conflict => (span, cause),
        _ => (span, message.to_owned()),
    };
    Problem {
        kind: DiagnosticKind::Syntax,
        help: is_conflict.then(|| "unresolved merge conflict".to_owned()),
        // The user may have written a secret's value instead of its source.
        hidden: table.starts_with("secrets"),
        ..Problem::bare(span, format!("invalid TOML: {message}"))
    }
}

/// The first lookalike character on the last line of `text` that stands where TOML expects its own syntax: outside strings
/// and comments, or in place of a closing quote.
fn pasted_character(text: &str, error: Span) -> Option<(Span, String)> {
    let start = text.rfind('\n').map_or(0, |newline| newline + 1);
    let (mut quote, mut is_escaped) = (None, false);
    let mut found = None;
    for (at, c) in text.get(start..)?.char_indices() {
        let is_byte_order_mark = start + at == 0 && c == '\u{feff}';
        let cause = lookalike::describe(c).filter(|_| !is_byte_order_mark);
        let here = cause.map(|cause| {
            (
                Span::new(error.file, start + at..start + at + c.len_utf8()),
                cause,
            )
        });
        match (quote, c) {
            (None, '#') => break,
            (None, '"' | '\'') => quote = Some(c),
            (None, _) if here.is_some() => return here,
            (Some(open), _) if c == open && !is_escaped => (quote, found) = (None, None),
            (Some(_), _) if lookalike::is_quote(c) => found = here,
            _ => {}
        }
        is_escaped = quote == Some('"') && c == '\\' && !is_escaped;
    }
    found
}
