//! Styled output lines, tables and word wrapping.
//!
//! Text from machines, files and the environment could contain terminal escape sequences, so everything added to a
//! [`Line`] passes through [`clean`].

use std::borrow::Cow;
use std::fmt::Display;

use anstyle::{AnsiColor, Style};

use super::advice::MeshOptions;
use super::redact;
use crate::types::{Finding, Severity};

/// Lines never wrap at fewer columns than this.
const MIN_WIDTH: usize = 20;
/// Indentation of continuation lines that have no column to align with.
const INDENT: usize = 4;
/// Minimum space between columns.
const GAP: usize = 2;
/// Prevents a line break; printed as an ordinary space.
const NO_BREAK_SPACE: char = '\u{a0}';

/// The style of a span of text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextStyle {
    /// Unstyled.
    Plain,
    /// Bold, for names and headings.
    Strong,
    /// Green, for success.
    Good,
    /// Yellow, for waits, holds and warnings.
    Warn,
    /// Red, for failures.
    Bad,
    /// Dimmed, for secondary details.
    Faint,
}

impl TextStyle {
    pub(super) const fn style(self) -> Style {
        match self {
            Self::Plain => Style::new(),
            Self::Strong => Style::new().bold(),
            Self::Good => AnsiColor::Green.on_default(),
            Self::Warn => AnsiColor::Yellow.on_default(),
            Self::Bad => AnsiColor::Red.on_default().bold(),
            Self::Faint => Style::new().dimmed(),
        }
    }
}

/// Makes text safe to print by replacing control characters and bidirectional marks with U+FFFD.
pub fn clean(text: &str) -> String {
    text.chars()
        .map(|c| match c {
            '\u{200e}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                '\u{fffd}'
            }
            c if c.is_control() => '\u{fffd}',
            c => c,
        })
        .collect()
}

/// One line of output.
#[derive(Debug, Clone, Default)]
pub struct Line {
    spans: Vec<(TextStyle, String)>,
    /// Start offset of each column, in characters.
    columns: Vec<usize>,
    verbatim: bool,
}

impl Line {
    /// An empty line.
    pub fn new() -> Self {
        Self::default()
    }

    /// A plain line.
    pub fn of(text: impl Display) -> Self {
        Self::new().plain(text)
    }

    /// A line prefixed with `note:`.
    pub fn note(text: impl Display) -> Self {
        Self::new().look(TextStyle::Warn, "note: ").plain(text)
    }

    pub(crate) fn finding(finding: &Finding) -> Self {
        match finding.severity {
            Severity::Note => Self::note(finding),
            Severity::Fault => Self::new().look(TextStyle::Bad, "error: ").plain(finding),
            _ => Self::new().look(TextStyle::Warn, format!("warning: {finding}")),
        }
    }

    /// Appends styled text.
    pub fn look(mut self, look: TextStyle, text: impl Display) -> Self {
        self.spans
            .push((look, clean(&redact::keys(&text.to_string()))));
        self
    }

    /// Appends unstyled text.
    pub fn plain(self, text: impl Display) -> Self {
        self.look(TextStyle::Plain, text)
    }

    /// Appends styled text padded to `width` characters, and starts a new column.
    pub fn column(self, look: TextStyle, text: impl Display, width: usize) -> Self {
        let text = text.to_string();
        let rest = width.saturating_sub(text.chars().count());
        let mut line = self.look(look, text).plain(" ".repeat(rest));
        let length = line.spans.iter().map(|(_, span)| span.chars().count());
        line.columns.push(length.sum());
        line
    }

    /// Disables wrapping.
    pub fn verbatim(mut self) -> Self {
        self.verbatim = true;
        self
    }

    /// The line with `options` in its suggested commands. Verbatim lines quote files, so they stay unchanged.
    pub(super) fn with_options(&self, options: &MeshOptions) -> Cow<'_, Self> {
        let mut line = Cow::Borrowed(self);
        if !self.verbatim && self.spans.iter().any(|(_, text)| options.apply_to(text)) {
            for (_, text) in &mut line.to_mut().spans {
                *text = clean(&options.add_to(text));
            }
        }
        line
    }

    /// Renders the line with ANSI styles and a newline, without trailing spaces. Given a `width`, wraps between words
    /// and aligns continuation lines with the last column that leaves enough room.
    pub(crate) fn styled(&self, width: Option<usize>) -> String {
        let mut all: Vec<(TextStyle, char)> = self
            .spans
            .iter()
            .flat_map(|(look, span)| span.chars().map(move |c| (*look, c)))
            .collect();
        trim_end(&mut all);
        let mut text = String::new();
        match width.map(|width| width.max(MIN_WIDTH)) {
            Some(width) if !self.verbatim && all.len() > width => {
                for line in self.wrap(all, width) {
                    paint(&line, &mut text);
                    text.push('\n');
                }
            }
            _ => {
                paint(&all, &mut text);
                text.push('\n');
            }
        }
        text
    }

    fn wrap(&self, mut all: Vec<(TextStyle, char)>, width: usize) -> Vec<Vec<(TextStyle, char)>> {
        let margin = all.iter().take_while(|(_, c)| *c == ' ').count();
        let mut columns = self.columns.clone();
        columns.push(margin);
        let hang = columns
            .iter()
            .copied()
            .filter(|column| *column > 0 && *column <= width.saturating_mul(2) / 5)
            .max()
            .unwrap_or(INDENT);
        // Shrink only the padding before the last column, so that earlier columns stay aligned across lines.
        let last = columns.iter().copied().max().unwrap_or(0).min(all.len());
        if last > hang {
            let before = all.get(..last).unwrap_or_default();
            let spaces = before.iter().rev().take_while(|(_, c)| *c == ' ').count();
            let surplus = spaces.saturating_sub(GAP);
            all.drain(last.saturating_sub(surplus)..last);
            for column in columns.iter_mut().filter(|column| **column >= last) {
                *column = column.saturating_sub(surplus);
            }
        }
        protect_commands(&mut all, width.saturating_sub(hang));
        let mut lines = Vec::new();
        let mut rest = all;
        let mut indent = 0;
        // Number of characters already emitted.
        let mut emitted: usize = 0;
        loop {
            let room = width.saturating_sub(indent);
            let at = if rest.len() <= room {
                rest.len()
            } else {
                let later = columns.iter().filter(|column| **column > hang);
                break_at(
                    &rest,
                    room,
                    later.map(|column| column.saturating_sub(emitted)),
                )
            };
            let mut remainder = rest.split_off(at.min(rest.len()));
            let spaces = remainder.iter().take_while(|(_, c)| *c == ' ').count();
            remainder.drain(..spaces);
            emitted = emitted.saturating_add(at).saturating_add(spaces);
            trim_end(&mut rest);
            let mut line = vec![(TextStyle::Plain, ' '); indent];
            line.append(&mut rest);
            lines.push(line);
            if remainder.is_empty() {
                return lines;
            }
            rest = remainder;
            indent = hang;
        }
    }
}

/// Aligns `rows` below upper-case `headers`. Returns the header line, then one line for each row.
///
/// `tabled` pads the unstyled text. The result stays a [`Line`], so it keeps its styles and wraps on narrow terminals.
pub(super) fn table(headers: &[&str], mut rows: Vec<Vec<Line>>) -> Vec<Line> {
    // Cells are sanitised, so none contains a tab.
    const SEPARATOR: char = '\t';
    if rows.is_empty() {
        return Vec::new();
    }
    let header = |text: &&str| Line::new().look(TextStyle::Faint, text.to_uppercase());
    rows.insert(0, headers.iter().map(header).collect());
    let text = |cell: &Line| -> String { cell.spans.iter().map(|(_, s)| s.as_str()).collect() };
    let drawn = rows
        .iter()
        .map(|row| row.iter().map(text))
        .collect::<tabled::builder::Builder>()
        .build()
        .with(tabled::settings::Style::empty().vertical(SEPARATOR))
        .with(tabled::settings::Padding::new(0, GAP, 0, 0))
        .to_string();
    let restyle = |(row, drawn): (Vec<Line>, &str)| {
        let mut line = Line::new();
        for (cell, padded) in row.into_iter().zip(drawn.split(SEPARATOR)) {
            let padding = padded.len().saturating_sub(text(&cell).len());
            line.spans.extend(cell.spans);
            line = line.column(TextStyle::Plain, "", padding);
        }
        // No column starts after the last cell.
        line.columns.pop();
        line
    };
    rows.into_iter().zip(drawn.lines()).map(restyle).collect()
}

/// Chooses a break: before the last column that starts within `room`, else at the last space within it, else at the
/// next space. Words are never split, so that fingerprints can be copied.
fn break_at(
    line: &[(TextStyle, char)],
    room: usize,
    columns: impl Iterator<Item = usize>,
) -> usize {
    let column = columns
        .filter(|column| *column > 0 && *column <= room)
        .max();
    let is_space = |at: &usize| line.get(*at).is_some_and(|(_, c)| *c == ' ');
    let first = line.iter().take_while(|(_, c)| *c == ' ').count();
    let space = (first.saturating_add(1)..=room).rev().find(is_space);
    column
        .or(space)
        .or_else(|| (room..line.len()).find(is_space))
        .unwrap_or(line.len())
        .max(1)
}

/// Prevents breaks inside backticks if the quoted text fits in `room`, so that commands can be copied. A command that
/// selects a mesh never breaks, because its first line alone would act on another.
fn protect_commands(line: &mut [(TextStyle, char)], room: usize) {
    let quotes = line.iter().enumerate().filter(|(_, (_, c))| *c == '`');
    let quotes: Vec<usize> = quotes.map(|(at, _)| at).collect();
    for &[from, to] in quotes.as_chunks().0 {
        let command = line.get_mut(from..=to).unwrap_or_default();
        let text: String = command.iter().map(|(_, c)| c).collect();
        if command.len() <= room || text.contains(" --env") || text.contains(" --mesh") {
            let spaces = command.iter_mut().filter(|(_, c)| *c == ' ');
            spaces.for_each(|(_, c)| *c = NO_BREAK_SPACE);
        }
    }
}

fn trim_end(line: &mut Vec<(TextStyle, char)>) {
    while line.last().is_some_and(|(_, c)| c.is_whitespace()) {
        line.pop();
    }
}

fn paint(line: &[(TextStyle, char)], text: &mut String) {
    for run in line.chunk_by(|(a, _), (b, _)| a == b) {
        let style = run
            .first()
            .map_or(TextStyle::Plain, |(look, _)| *look)
            .style();
        let shown = |c: char| if c == NO_BREAK_SPACE { ' ' } else { c };
        let span: String = run.iter().map(|(_, c)| shown(*c)).collect();
        text.push_str(&format!("{style}{span}{style:#}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_replaced() {
        let line = Line::new()
            .look(TextStyle::Plain, "a\u{1b}[2Jb\r\u{202e}c")
            .plain("d\n");
        let shown = "a\u{fffd}[2Jb\u{fffd}\u{fffd}cd\u{fffd}\n";
        assert_eq!(line.styled(None), shown);
    }

    #[test]
    fn columns_count_characters_and_trailing_spaces_are_trimmed() {
        let line = Line::new()
            .column(TextStyle::Plain, "größe", 8)
            .column(TextStyle::Plain, "x", 4)
            .plain("  ");
        assert_eq!(line.styled(None), "größe   x\n");
    }

    #[test]
    fn a_table_aligns_cells_keeps_styles_and_wraps() {
        let rows = [
            ["atlas", "behind", "grant list of db changed twice"],
            ["日本", "", "a\tb"],
        ];
        let mut rows = rows.map(|row| row.map(Line::of).to_vec()).to_vec();
        rows.push(vec![Line::new().look(TextStyle::Good, "db")]);
        let lines = table(&["node", "state", "details"], rows);
        let at = |width| -> String { lines.iter().map(|line| line.styled(width)).collect() };
        let plain = |width| anstream::adapter::strip_str(&at(width)).to_string();
        assert_eq!(
            plain(None),
            "NODE   STATE   DETAILS\natlas  behind  grant list of db changed twice\n日本           a\u{fffd}b\ndb\n"
        );
        assert!(plain(Some(40)).contains("changed\n               twice\n"));
        assert!(at(None).ends_with("\u{1b}[32mdb\u{1b}[0m\n"));
        assert!(table(&["node"], Vec::new()).is_empty());
    }

    fn push_line(outcome: &str) -> Line {
        Line::new()
            .column(TextStyle::Plain, "round 0", 9)
            .column(TextStyle::Plain, "atlas", 10)
            .column(TextStyle::Plain, "named", 9)
            .column(TextStyle::Plain, "never sent", 38)
            .plain(outcome)
    }

    #[test]
    fn line_wraps_between_words_with_hanging_indent() {
        let line = push_line("sent 0.4 s, loaded accounts, applied billing and more, check ok");
        let at = |width| line.styled(Some(width));
        insta::assert_snapshot!([at(200), at(100), at(80), at(40), at(5)].join("---\n"), @r#"
        round 0  atlas     named    never sent                            sent 0.4 s, loaded accounts, applied billing and more, check ok
        ---
        round 0  atlas     named    never sent
                                    sent 0.4 s, loaded accounts, applied billing and more, check ok
        ---
        round 0  atlas     named    never sent
                                    sent 0.4 s, loaded accounts, applied billing and
                                    more, check ok
        ---
        round 0  atlas     named    never sent
                 sent 0.4 s, loaded accounts,
                 applied billing and more, check
                 ok
        ---
        round 0  atlas
            named
            never sent
            sent 0.4 s,
            loaded accounts,
            applied billing
            and more, check
            ok
        "#);
    }

    #[test]
    fn column_padding_shrinks_before_line_wraps() {
        let line = push_line("sent 0.4 s, loaded accounts");
        insta::assert_snapshot!(line.styled(Some(80)), @"round 0  atlas     named    never sent  sent 0.4 s, loaded accounts");
    }

    #[test]
    fn backticked_command_wraps_only_when_wider_than_line() {
        let line =
            Line::of("`grid push --behind` finishes this, or `grid push atlas borealis`, or `a b");
        let at = |width| line.styled(Some(width));
        insta::assert_snapshot!([at(64), at(40), at(24)].join("---\n"), @"
        `grid push --behind` finishes this, or
            `grid push atlas borealis`, or `a b
        ---
        `grid push --behind` finishes this, or
            `grid push atlas borealis`, or `a b
        ---
        `grid push --behind`
            finishes this, or
            `grid push atlas
            borealis`, or `a b
        ");
    }

    #[test]
    fn a_command_is_never_separated_from_its_environment() {
        let command = "`grid push frankfurt-1 frankfurt-2 --keep-versions --env staging`";
        let text = Line::of(format!("run {command} to repair")).styled(Some(40));
        assert!(text.contains(command), "{text}");
    }

    #[test]
    fn word_wider_than_terminal_is_not_split() {
        let word = "x".repeat(95);
        for width in [1, 20, 33, 40, 95, 96] {
            let text = Line::of(format!("error: {word} and more")).styled(Some(width));
            assert!(text.contains(&word), "{text}");
            assert!(text.lines().count() > 1, "{text}");
        }
        assert_eq!(Line::of("a b").verbatim().styled(Some(1)), "a b\n");
    }
}
