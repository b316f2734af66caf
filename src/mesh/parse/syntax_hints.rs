//! Adds secret masking and a merge conflict hint to the TOML parser's errors.

use crate::mesh::diagnostics::DiagnosticKind;
use crate::mesh::diagnostics::span::{Problem, Span};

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
    Problem {
        kind: DiagnosticKind::Syntax,
        help: is_conflict.then(|| "unresolved merge conflict".to_owned()),
        // The user may have written a secret's value instead of its source.
        hidden: table.starts_with("secrets"),
        ..Problem::bare(span, format!("invalid TOML: {message}"))
    }
}
