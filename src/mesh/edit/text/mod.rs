//! Changes a key in TOML text and preserves every other byte, including comments and line endings.
//!
//! Both the key and its parent table may be written with a header, inline, or as dotted keys.

mod inline_table;
mod line_ends;
mod lines;
mod list;
mod splice;

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};
use toml_edit::Value;

use self::inline_table::InlineTable;
use self::splice::Splice;

/// The tables and keys to edit.
#[derive(Debug, Clone, Copy)]
pub(super) struct Target<'a> {
    /// `services` or `nodes`.
    pub section: &'a str,
    /// The names of the tables in the section.
    pub names: &'a [&'a str],
    /// The keys to replace; the first one present is used.
    pub old: &'a [&'a str],
}

/// Sets or removes the key in each target table in `text`. `None` if the text has none of the tables or is invalid
/// TOML.
pub(super) fn set(text: &str, target: Target<'_>, new: Option<(&str, Value)>) -> Option<String> {
    let (mark, text) = line_ends::split_mark(text);
    let document = DeTable::parse(text).ok()?;
    let section = Entry::of(document.get_ref(), target.section)?;
    let items = section.items()?;
    let set = |name: &&str| {
        let entry = Entry::of(items, name)?;
        let table = Table {
            text,
            section,
            entry,
        };
        table.set(target.old, new.clone())
    };
    let splices: Vec<_> = target.names.iter().filter_map(set).collect();
    if splices.is_empty() {
        return None;
    }
    let changed = splice::apply(text, splices.into_iter().flatten().collect());
    Some(format!("{mark}{}", line_ends::kept(text, changed)))
}

/// Appends a header for each target table that `text` lacks.
pub(super) fn declare(text: &str, target: Target<'_>) -> String {
    let document = DeTable::parse(line_ends::split_mark(text).1).ok();
    let section = document
        .as_ref()
        .and_then(|document| Entry::of(document.get_ref(), target.section)?.items());
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let mut declared = text.to_owned();
    for name in target.names {
        if !section.is_some_and(|section| section.contains_key(*name)) {
            declared.push_str(&format!("{newline}[{}.{name}]{newline}", target.section));
        }
    }
    declared
}

/// The syntax in which a value is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    /// `key = value`.
    Inline,
    /// A table with its own `[header]`.
    Header,
    /// A table implied by dotted keys or by the headers of its subtables.
    Implicit,
}

/// A key and its value.
#[derive(Clone, Copy)]
struct Entry<'a> {
    key: &'a Spanned<DeString<'a>>,
    value: &'a Spanned<DeValue<'a>>,
}

impl<'a> Entry<'a> {
    fn of(table: &'a DeTable<'a>, key: &str) -> Option<Self> {
        let (key, value) = table.get_key_value(key)?;
        Some(Self { key, value })
    }

    fn items(self) -> Option<&'a DeTable<'a>> {
        match self.value.get_ref() {
            DeValue::Table(items) => Some(items),
            _ => None,
        }
    }

    /// Derived from the value's span, which the parser sets to the value, its header or its key, depending on the form.
    fn form(self) -> Form {
        match self.value.span().start.cmp(&self.key.span().start) {
            std::cmp::Ordering::Less => Form::Header,
            std::cmp::Ordering::Equal => Form::Implicit,
            std::cmp::Ordering::Greater => Form::Inline,
        }
    }

    /// The range of `key = value`, or the sorted ranges of all entries if the table is not inline.
    fn pieces(self) -> Vec<Range<usize>> {
        if self.form() == Form::Inline {
            let whole = self.key.span().start..self.value.span().end;
            return std::iter::once(whole).collect();
        }
        self.items().map(pieces).unwrap_or_default()
    }
}

fn pieces(table: &DeTable<'_>) -> Vec<Range<usize>> {
    let entries = table.iter().map(|(key, value)| Entry { key, value });
    let mut pieces: Vec<_> = entries.flat_map(Entry::pieces).collect();
    pieces.sort_by_key(|piece| piece.start);
    pieces
}

/// The table in which a key is set.
struct Table<'a> {
    text: &'a str,
    section: Entry<'a>,
    entry: Entry<'a>,
}

impl<'a> Table<'a> {
    fn set(&self, old: &[&str], new: Option<(&str, Value)>) -> Option<Vec<Splice>> {
        let items = self.entry.items()?;
        let Some(old) = old.iter().find_map(|key| Entry::of(items, key)) else {
            let added = new.map(|(name, new)| self.with(&line(name, new)));
            return Some(added.unwrap_or_default());
        };
        match (old.form(), new) {
            (Form::Header, new) => Some(self.without_header(old, new)),
            (Form::Inline, Some((name, new))) => Some(vec![replaced(self.text, old, name, new)?]),
            (_, new) => {
                let pieces = old.pieces();
                let (first, others) = pieces.split_first()?;
                let (start, new) = match new {
                    Some((name, new)) => (old.key.span().start, line(name, new)),
                    // Removing the last key of an implicit table would remove the table too.
                    None if self.entry.form() == Form::Implicit && items.len() == 1 => {
                        (self.entry.key.span().end, " = {}".to_owned())
                    }
                    None => return Some(self.without(&pieces)),
                };
                let mut splices = self.without(others);
                let at = start..first.end;
                splices.push(Splice { at, new });
                Some(splices)
            }
        }
    }

    /// The inline table that contains this table's keys: the table itself or its section.
    fn braces(&self) -> Option<InlineTable<'a>> {
        let mut around = [self.entry, self.section].into_iter();
        let entry = around.find(|entry| entry.form() == Form::Inline)?;
        Some(InlineTable {
            text: self.text,
            span: entry.value.span(),
            keys: pieces(entry.items()?),
        })
    }

    fn without(&self, pieces: &[Range<usize>]) -> Vec<Splice> {
        match self.braces() {
            Some(braces) => braces.without(pieces),
            None => {
                let pieces = pieces.iter().cloned();
                pieces
                    .map(|piece| lines::without(self.text, piece))
                    .collect()
            }
        }
    }

    fn with(&self, new: &str) -> Vec<Splice> {
        let key = self.entry.key.span();
        let form = self.entry.form();
        if let Some(braces) = self.braces() {
            let name = self.text.get(key).unwrap_or("");
            return match form {
                Form::Implicit => braces.with(&format!("{name}.{new}")),
                _ => braces.with(new),
            };
        }
        if form == Form::Header {
            return vec![lines::below(self.text, self.entry.value.span(), new)];
        }
        let start = lines::start(self.text, key.start);
        let path = self.text.get(start..key.end).unwrap_or("");
        if let Some(header) = self.header() {
            let indent = lines::indent(path);
            let lines = format!("{indent}{header}\n{indent}{new}\n");
            return vec![Splice::insert(start, lines)];
        }
        let pieces = self.entry.pieces();
        let first = pieces.first().map_or(key.end, |first| first.end);
        vec![lines::after(self.text, first, &format!("{path}.{new}"))]
    }

    /// An explicit header for this table, if it is only implied by the headers of subtables.
    fn header(&self) -> Option<String> {
        let key = self.entry.key.span();
        let path = self.text.get(lines::start(self.text, key.start)..key.end)?;
        let path = path.trim_start().strip_prefix('[')?;
        let path = path.strip_prefix('[').unwrap_or(path).trim_start();
        (self.entry.form() == Form::Implicit).then(|| format!("[{path}]"))
    }

    /// Removes or replaces a subtable that has its own header. Comments are kept.
    fn without_header(&self, old: Entry<'_>, new: Option<(&str, Value)>) -> Vec<Splice> {
        let new = new.map(|(name, new)| line(name, new));
        let at = old.value.span();
        let pieces = old.pieces().into_iter();
        let mut splices: Vec<_> = pieces.map(|key| lines::without(self.text, key)).collect();
        match self.header() {
            // The old header may be the only declaration of the parent table.
            Some(header) => {
                splices.extend(new.map(|new| lines::below(self.text, at.clone(), &new)));
                splices.push(Splice { at, new: header });
            }
            None => {
                splices.extend(new.into_iter().flat_map(|new| self.with(&new)));
                splices.push(lines::without(self.text, at));
            }
        }
        splices
    }
}

fn line(name: &str, new: Value) -> String {
    format!("{name} = {}", plain(new))
}

/// Strips the whitespace and comments around a value.
fn plain(mut value: Value) -> Value {
    value.decor_mut().clear();
    value
}

/// Replaces the value, and the key if it differs, keeping the formatting.
fn replaced(text: &str, old: Entry<'_>, name: &str, new: Value) -> Option<Splice> {
    let (key, value) = (old.key.span(), old.value.span());
    let new = plain(match new {
        Value::Array(new) => Value::Array(list::merged(text.get(value.clone())?, new)),
        other => other,
    });
    let between = text.get(key.end..value.start)?;
    let name = if old.key.get_ref() == name {
        text.get(key.clone())?
    } else {
        name
    };
    let at = key.start..value.end;
    let new = format!("{name}{between}{new}");
    Some(Splice { at, new })
}

#[cfg(test)]
mod property_tests;
#[cfg(test)]
mod tests;
