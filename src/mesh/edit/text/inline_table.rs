//! Edits keys in inline tables, which may span several lines.

use std::ops::Range;

use super::lines;
use super::splice::Splice;

pub(super) struct InlineTable<'a> {
    /// The text of the whole file.
    pub text: &'a str,
    /// The range of the table, including its braces.
    pub span: Range<usize>,
    /// The sorted ranges of its `key = value` pairs. A dotted key's range starts at its last part.
    pub keys: Vec<Range<usize>>,
}

impl InlineTable<'_> {
    /// Removes keys and their commas. Comments are kept.
    pub fn without(&self, gone: &[Range<usize>]) -> Vec<Splice> {
        let mut pieces: Vec<Range<usize>> = Vec::new();
        let mut from = self.span.start.saturating_add(1);
        let mut comma_before = None;
        for key in &self.keys {
            let start = self.after_comments(from);
            let comma = self.comma(key.end);
            from = comma.as_ref().map_or(key.end, |comma| comma.end);
            if !gone.contains(key) {
                comma_before = comma;
                continue;
            }
            // Removing a last key that has no comma would leave the previous comma trailing.
            if comma.is_none() {
                pieces.extend(comma_before.take());
            }
            pieces.push(start..key.end);
            pieces.extend(comma);
        }
        pieces.sort_by_key(|piece| piece.start);
        let mut joined: Vec<Range<usize>> = Vec::new();
        for piece in pieces {
            match joined.last_mut() {
                Some(last) if self.is_blank(last.end..piece.start) => last.end = piece.end,
                _ => joined.push(piece),
            }
        }
        let tidy = |piece| Splice::without(self.with_spaces(piece));
        joined.into_iter().map(tidy).collect()
    }

    /// Appends a key, on its own line if the current last key is on its own line.
    pub fn with(&self, key: &str) -> Vec<Splice> {
        let Some(last) = self.keys.last() else {
            let at = self.span.start.saturating_add(1);
            let is_closed = self.rest(at).starts_with('}');
            let space = if is_closed { " " } else { "" };
            return vec![Splice::insert(at, format!(" {key}{space}"))];
        };
        let comma = self.comma(last.end);
        let end = comma.as_ref().map_or(last.end, |comma| comma.end);
        let line = lines::start(self.text, last.start);
        let before = self.keys.iter().rev().nth(1);
        let begins_line = line > self.span.start && before.is_none_or(|key| key.end <= line);
        let after = self.rest(end).split('\n').next().unwrap_or("");
        let ends_line = after.trim().is_empty() || after.trim_start().starts_with('#');
        if begins_line && ends_line {
            let indent = lines::indent(self.rest(line));
            let next = end.saturating_add(after.len());
            return match comma {
                Some(_) => vec![Splice::insert(next, format!("\n{indent}{key},"))],
                None => vec![
                    Splice::insert(end, ",".to_owned()),
                    Splice::insert(next, format!("\n{indent}{key}")),
                ],
            };
        }
        let new = match comma {
            Some(_) => format!(" {key},"),
            None => format!(", {key}"),
        };
        vec![Splice::insert(end, new)]
    }

    fn rest(&self, at: usize) -> &str {
        self.text.get(at..).unwrap_or("")
    }

    fn is_blank(&self, at: Range<usize>) -> bool {
        let between = self.text.get(at).unwrap_or("");
        between.trim().is_empty()
    }

    /// The next byte that is neither space nor comment.
    fn after_comments(&self, at: usize) -> usize {
        let mut rest = self.rest(at).trim_start();
        while rest.starts_with('#') {
            let end = rest.find('\n').unwrap_or(rest.len());
            rest = rest.get(end..).unwrap_or("").trim_start();
        }
        self.text.len().saturating_sub(rest.len())
    }

    fn comma(&self, end: usize) -> Option<Range<usize>> {
        let at = self.after_comments(end);
        let is_comma = self.rest(at).starts_with(',');
        is_comma.then(|| at..at.saturating_add(1))
    }

    /// Extends a range to its whole line if the rest is blank, or else over the spaces that would be left over.
    fn with_spaces(&self, piece: Range<usize>) -> Range<usize> {
        let line = lines::start(self.text, piece.start);
        let rest = self.rest(piece.end);
        let after = rest.split_inclusive('\n').next().unwrap_or("");
        if self.is_blank(line..piece.start) && after.trim().is_empty() {
            return line..piece.end.saturating_add(after.len());
        }
        let before = self.text.get(..piece.start).unwrap_or("");
        if !before.ends_with([' ', '\t', '{', '\n']) {
            return piece;
        }
        let spaces = lines::indent(after).len();
        let end = piece.end.saturating_add(spaces);
        let is_empty = before.trim_end().ends_with('{') && self.rest(end).starts_with('}');
        let start = if is_empty {
            before.trim_end().len()
        } else {
            piece.start
        };
        start..end
    }
}
