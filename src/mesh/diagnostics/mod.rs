//! Declaration errors as shown to users: location, source excerpt, message and hint.

pub(super) mod span;

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

use serde::Serialize;

/// Maximum characters in an excerpt, so that one long line does not fill the terminal.
const MAX_EXCERPT_CHARS: usize = 120;
/// Characters kept before the caret when a line is truncated.
const BEFORE_CARET: usize = 40;
/// An upper bound on the length of an age secret key.
const MAX_SECRET_CHARS: usize = 128;

/// The category of an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DiagnosticKind {
    /// The directory contains no declaration.
    Missing,
    /// A file cannot be read, or is too large.
    Unreadable,
    /// A file is not valid TOML.
    Syntax,
    /// The TOML is not a valid declaration.
    Declaration,
    /// The declaration requires a different version of grid.
    Version,
    /// A template is unreadable or invalid.
    Template,
}

/// The position of an error in a file, with a source excerpt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct Position {
    /// The line, counted from 1.
    pub line: usize,
    /// The column, counted from 1, in characters.
    pub column: usize,
    /// The source line with control characters replaced. Long lines are truncated with `…`.
    pub excerpt: String,
    /// The offset of the error in the excerpt, in characters.
    pub caret: usize,
    /// The length of the error in the excerpt, in characters; at least 1.
    pub width: usize,
}

impl Position {
    /// The position of bytes `start..end` of a line. A line can be very long and have many errors, so only the column
    /// count scans beyond the excerpt.
    pub(super) fn new(line: usize, text: &str, start: usize, end: usize) -> Self {
        let start = text.floor_char_boundary(start);
        let end = text.floor_char_boundary(end).max(start);
        let (before, after) = text.split_at_checked(start).unwrap_or((text, ""));
        let column = before.chars().count().saturating_add(1);

        // `lead` is the number of characters shown before the caret.
        let short = text.chars().nth(MAX_EXCERPT_CHARS).is_none();
        let lead = if short {
            column.saturating_sub(1)
        } else {
            column.saturating_sub(1).min(BEFORE_CARET)
        };
        let back = |count: usize| {
            let mut chars = before.char_indices().rev();
            match count.checked_sub(1) {
                None => before.len(),
                Some(last) => chars.nth(last).map_or(0, |(at, _)| at),
            }
        };
        let (from, far) = (back(lead), back(lead.saturating_add(MAX_SECRET_CHARS)));
        let room = MAX_EXCERPT_CHARS.saturating_sub(lead);
        let to = after
            .char_indices()
            .nth(room)
            .map_or(text.len(), |(at, _)| start.saturating_add(at));

        // A secret key may start before the excerpt.
        let shown = without_secret_keys(text.get(far..to).unwrap_or(""));
        let shown = shown.get(from.saturating_sub(far)..).unwrap_or("");
        let mut excerpt = String::new();
        if from > 0 {
            excerpt.push('…');
        }
        excerpt.extend(shown.chars().map(|c| match c {
            '\t' => ' ', // Keeps the caret aligned.
            c if c.is_control() => '\u{fffd}',
            c => c,
        }));
        if to < text.len() {
            excerpt.push('…');
        }
        let marked = text.get(start..end.min(to)).unwrap_or("");
        Self {
            line,
            column,
            excerpt,
            caret: lead.saturating_add(usize::from(from > 0)),
            width: marked.chars().count().max(1),
        }
    }

    /// Masks the values in the excerpt, leaving only the key or table header.
    pub(super) fn without_values(mut self) -> Self {
        if self.excerpt.trim_start().starts_with('[') {
            return self;
        }
        let keys = self.excerpt.find('=').unwrap_or(0);
        self.excerpt.truncate(keys);
        let shown = self.excerpt.chars().count();
        self.excerpt.push_str(if keys > 0 { "= …" } else { "…" });
        if self.caret >= shown {
            self.caret = shown.saturating_add(if keys > 0 { 2 } else { 0 });
            self.width = 1;
        }
        self
    }
}

/// Masks age secret keys, preserving their length. A user may have pasted one instead of a public key.
pub(super) fn without_secret_keys(text: &str) -> Cow<'_, str> {
    const MARK: &str = "AGE-SECRET-KEY-";
    let Some((before, after)) = text.split_once(MARK) else {
        return Cow::Borrowed(text);
    };
    let digits = |c: char| c.is_ascii_alphanumeric();
    let rest = after.trim_start_matches(digits);
    let masked = after.len().saturating_sub(rest.len());
    let rest = without_secret_keys(rest);
    Cow::Owned(format!("{before}{MARK}{}{rest}", "*".repeat(masked)))
}

/// One error in a declaration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct Diagnostic {
    /// The category of the error.
    pub kind: DiagnosticKind,
    /// The path of the file, relative to the working directory unless absolute.
    pub file: String,
    /// The position in the file. Omitted if the error concerns the whole file.
    #[serde(flatten)]
    pub at: Option<Position>,
    /// The error message.
    pub message: String,
    /// A suggested fix.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
}

impl Diagnostic {
    /// An error in a template. `range` is its byte range in `text`; without one, the whole line is marked.
    pub fn in_template(
        file: String,
        text: &str,
        line: usize,
        range: Option<Range<usize>>,
        message: String,
    ) -> Self {
        let number = line.max(1);
        let start = text
            .split_inclusive('\n')
            .take(number.saturating_sub(1))
            .map(str::len)
            .sum();
        let shown = text.get(start..).and_then(|rest| rest.lines().next());
        let shown = shown.unwrap_or("");
        let end = usize::saturating_add(start, shown.len());
        let in_line = range.filter(|range| range.start >= start && range.start <= end);
        let at = match in_line {
            Some(range) => Position::new(
                number,
                shown,
                range.start.saturating_sub(start),
                range.end.min(end).saturating_sub(start),
            ),
            None => {
                let indent = shown.len().saturating_sub(shown.trim_start().len());
                Position::new(number, shown, indent, shown.len())
            }
        };
        Self {
            at: Some(at),
            ..Self::of_template(file, message)
        }
    }

    /// An error for an unreadable template.
    pub fn of_template(file: String, message: String) -> Self {
        Self {
            kind: DiagnosticKind::Template,
            file,
            at: None,
            message,
            help: None,
        }
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(at) = &self.at else {
            write!(f, "{}: {}", self.file, self.message)?;
            return match &self.help {
                Some(help) => write!(f, "\n  = {help}"),
                None => Ok(()),
            };
        };
        let number = at.line.to_string();
        let margin = number.len();
        writeln!(f, "{}:{number}:{}: {}", self.file, at.column, self.message)?;
        writeln!(f, "  {number} | {}", at.excerpt)?;
        write!(
            f,
            "  {:margin$} | {:caret$}{}",
            "",
            "",
            "^".repeat(at.width),
            caret = at.caret
        )?;
        match &self.help {
            Some(help) => write!(f, "\n  {:margin$} = {help}", ""),
            None => Ok(()),
        }
    }
}

/// All errors in a declaration, sorted by file and line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct Diagnostics {
    /// The errors; never empty.
    pub errors: Vec<Diagnostic>,
    /// The number of further errors that are not listed.
    #[serde(skip_serializing_if = "is_zero")]
    pub omitted: usize,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_zero(number: &usize) -> bool {
    *number == 0
}

impl Diagnostics {
    pub(super) fn one(diagnostic: Diagnostic) -> Self {
        Self {
            errors: vec![diagnostic],
            omitted: 0,
        }
    }
}

impl fmt::Display for Diagnostics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, diagnostic) in self.errors.iter().enumerate() {
            if index > 0 {
                f.write_str("\n\n")?;
            }
            write!(f, "{diagnostic}")?;
        }
        if self.omitted > 0 {
            write!(f, "\n\nand {} more", self.omitted)?;
        }
        Ok(())
    }
}

impl std::error::Error for Diagnostics {}

#[cfg(test)]
mod tests {
    use super::Position;

    #[test]
    fn columns_are_counted_in_characters() {
        let text = "größe = \"ü\" # x";
        let at = Position::new(3, text, text.find('"').unwrap(), text.find(" #").unwrap());
        assert_eq!((at.line, at.column, at.caret, at.width), (3, 9, 8, 3));
    }

    #[test]
    fn long_line_is_cropped_around_error() {
        let text = format!("{}WRONG{}", "a".repeat(1000), "b".repeat(1000));
        let at = Position::new(1, &text, 1000, 1005);
        assert_eq!(at.column, 1001);
        let marked: String = at.excerpt.chars().skip(at.caret).take(at.width).collect();
        assert_eq!(marked, "WRONG");
        assert_eq!(at.excerpt.chars().count(), 122);
    }

    #[test]
    fn position_past_end_of_line_has_width_one() {
        let at = Position::new(1, "a = ", 4, 9);
        assert_eq!((at.column, at.width), (5, 1));
        let at = Position::new(1, "", 0, 0);
        assert_eq!((at.column, at.width), (1, 1));
    }

    #[test]
    fn excerpt_masks_pasted_secrets() {
        let text = "key = \"AGE-SECRET-KEY-1XYZ9\", \"AGE-SECRET-KEY-1A\"";
        let at = Position::new(1, text, 6, 10);
        assert_eq!(
            at.excerpt,
            "key = \"AGE-SECRET-KEY-*****\", \"AGE-SECRET-KEY-**\""
        );
        let long = format!("{}AGE-SECRET-KEY-1{}x", " ".repeat(500), "Z".repeat(60));
        let at = Position::new(1, &long, 570, 571);
        assert!(!at.excerpt.contains('Z'), "{}", at.excerpt);
        let hidden = |text: &str, start, end| {
            let at = Position::new(1, text, start, end).without_values();
            (at.excerpt, at.caret, at.width)
        };
        let value = "pass = \"hunter2\"";
        assert_eq!(hidden(value, 0, 4), ("pass = …".into(), 0, 4));
        assert_eq!(hidden(value, 7, 16), ("pass = …".into(), 7, 1));
        assert_eq!(hidden("  hunter2", 2, 9), ("…".into(), 0, 1));
        assert_eq!(hidden("[secrets.x]", 9, 10), ("[secrets.x]".into(), 9, 1));
    }

    #[test]
    fn excerpt_replaces_control_characters() {
        let at = Position::new(1, "\u{1b}[2J\tx", 0, 1);
        assert_eq!(at.excerpt, "\u{fffd}[2J x");
    }
}
