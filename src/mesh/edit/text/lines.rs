//! Edits keys that are on their own lines.

use std::ops::Range;

use super::splice::Splice;

/// The start of the line that contains byte `at`.
pub(super) fn start(text: &str, at: usize) -> usize {
    let before = text.get(..at).unwrap_or("");
    before.rfind('\n').map_or(0, |at| at.saturating_add(1))
}

/// The leading whitespace of a line.
pub(super) fn indent(line: &str) -> &str {
    let end = line.find(|c| !" \t".contains(c)).unwrap_or(line.len());
    line.get(..end).unwrap_or("")
}

/// Removes a key's line, keeping any trailing comment.
pub(super) fn without(text: &str, key: Range<usize>) -> Splice {
    let line = start(text, key.start);
    let rest = text.get(key.end..).unwrap_or("");
    let rest = rest.split_inclusive('\n').next().unwrap_or("");
    let comment = rest.trim_start().len();
    let end = key.end.saturating_add(rest.len()).saturating_sub(comment);
    let indent = indent(text.get(line..key.start).unwrap_or("")).len();
    let kept = if comment == 0 { 0 } else { indent };
    Splice::without(line.saturating_add(kept)..end)
}

/// Inserts a line after the one that contains byte `at`.
pub(super) fn after(text: &str, at: usize, line: &str) -> Splice {
    match text.get(at..).and_then(|rest| rest.find('\n')) {
        Some(end) => {
            let next = at.saturating_add(end).saturating_add(1);
            Splice::insert(next, format!("{line}\n"))
        }
        None => Splice::insert(text.len(), format!("\n{line}\n")),
    }
}

/// Adds a line below a header, indented like its neighbour.
pub(super) fn below(text: &str, header: Range<usize>, line: &str) -> Splice {
    let mut lines = text.get(header.end..).unwrap_or("").lines();
    let next = lines.nth(1).unwrap_or("");
    let is_key = !next.trim().is_empty() && !next.trim_start().starts_with(['[', '#']);
    let neighbour = if is_key {
        next
    } else {
        text.get(start(text, header.start)..).unwrap_or("")
    };
    after(text, header.end, &format!("{}{line}", indent(neighbour)))
}
