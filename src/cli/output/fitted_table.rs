//! A table that fits a given width. Lists wrap within their column, and a column without room moves below its row.

use super::ui::{Line, TextStyle};

const GAP: usize = 2;
/// The indentation of the lines below a row.
const INDENT: usize = 2;

/// Items that share a line if there is room. An item is never split.
#[derive(Default)]
pub(crate) struct Cell {
    items: Vec<String>,
    style: Option<TextStyle>,
}

impl Cell {
    pub fn of(text: impl ToString) -> Self {
        Self::list([text])
    }

    pub fn styled(style: TextStyle, text: impl ToString) -> Self {
        Self {
            style: Some(style),
            ..Self::of(text)
        }
    }

    pub fn list(items: impl IntoIterator<Item = impl ToString>) -> Self {
        let mut items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
        for item in items.iter_mut().rev().skip(1) {
            item.push(',');
        }
        Self { items, style: None }
    }

    fn item_widths(&self) -> impl Iterator<Item = usize> {
        self.items.iter().map(|item| item.chars().count())
    }

    fn wrapped(&self, width: usize) -> Vec<String> {
        let mut lines = Vec::<String>::new();
        for item in &self.items {
            match lines.last_mut() {
                Some(line) if line.chars().count() + 1 + item.chars().count() <= width => {
                    line.push(' ');
                    line.push_str(item);
                }
                _ => lines.push(item.clone()),
            }
        }
        lines
    }
}

pub(crate) struct TableRow {
    /// Missing cells are empty.
    pub cells: Vec<Cell>,
    /// Printed below the cells.
    pub details: Vec<String>,
}

pub(crate) struct FittedTable<'a> {
    pub headers: &'a [&'a str],
    pub rows: Vec<TableRow>,
}

struct Column<'a> {
    index: usize,
    header: &'a str,
    width: usize,
    /// The width at which no cell wraps.
    full_width: usize,
}

impl FittedTable<'_> {
    /// Whether every column has room.
    pub fn fits(&self, width: usize) -> bool {
        total_width(&self.columns()) <= width
    }

    pub fn lines(&self, width: usize) -> Vec<Line> {
        if self.rows.is_empty() {
            return Vec::new();
        }
        let (mut columns, mut below) = (self.columns(), Vec::new());
        while columns.len() > 1 && total_width(&columns) > width {
            below.extend(columns.pop());
        }
        let mut room = width.saturating_sub(total_width(&columns));
        for column in &mut columns {
            let added = room.min(column.full_width - column.width);
            column.width += added;
            room -= added;
        }
        let header = |text: &&str| Cell::styled(TextStyle::Faint, text.to_uppercase());
        let mut lines = aligned(
            &columns,
            &self.headers.iter().map(header).collect::<Vec<_>>(),
        );
        for row in &self.rows {
            lines.extend(aligned(&columns, &row.cells));
            let moved = below.iter().rev().filter_map(|column| {
                let items = &row.cells.get(column.index)?.items;
                (!items.is_empty()).then(|| format!("{}: {}", column.header, items.join(" ")))
            });
            let moved = Some(moved.collect::<Vec<_>>().join("; ")).filter(|text| !text.is_empty());
            let indented = |text| Line::new().column(TextStyle::Plain, "", INDENT).plain(text);
            lines.extend(moved.iter().chain(&row.details).map(indented));
        }
        lines
    }

    /// The columns that have content, each at its least width.
    fn columns(&self) -> Vec<Column<'_>> {
        let columns = self
            .headers
            .iter()
            .enumerate()
            .filter_map(|(index, header)| {
                let cells = || self.rows.iter().filter_map(|row| row.cells.get(index));
                let unwrapped = |cell: &Cell| {
                    cell.item_widths().sum::<usize>() + cell.items.len().saturating_sub(1)
                };
                Some(Column {
                    index,
                    header,
                    width: cells().flat_map(Cell::item_widths).max()?.max(header.len()),
                    full_width: cells().map(unwrapped).max()?.max(header.len()),
                })
            });
        columns.collect()
    }
}

fn total_width(columns: &[Column<'_>]) -> usize {
    let widths = columns.iter().map(|column| column.width + GAP);
    widths.sum::<usize>().saturating_sub(GAP)
}

/// The lines of one row.
fn aligned(columns: &[Column<'_>], cells: &[Cell]) -> Vec<Line> {
    let wrapped: Vec<_> = columns
        .iter()
        .filter_map(|column| {
            let cell = cells.get(column.index)?;
            Some((column, cell, cell.wrapped(column.width)))
        })
        .collect();
    let height = wrapped.iter().map(|(.., texts)| texts.len()).max();
    let line = |number: usize| {
        wrapped
            .iter()
            .fold(Line::new(), |line, (column, cell, texts)| {
                let text = texts.get(number).map_or("", String::as_str);
                line.column(
                    cell.style.unwrap_or(TextStyle::Plain),
                    text,
                    column.width + GAP,
                )
            })
    };
    (0..height.unwrap_or(0)).map(line).collect()
}
