//! Parsed TOML values with their spans, before deserialization.

use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use crate::mesh::diagnostics::span::{Problem, Span};
use crate::types::NameError;

/// A value in a file.
#[derive(Clone, Copy)]
pub(crate) struct Input<'a> {
    /// The index of the file.
    pub file: usize,
    /// The value's key. Empty for a list element.
    pub name: &'a str,
    /// The span of the key, or of the value for a list element.
    pub key: Span,
    pub value: &'a Spanned<DeValue<'a>>,
}

impl<'a> Input<'a> {
    /// The value of a key.
    pub fn new(
        file: usize,
        key: &'a Spanned<DeString<'a>>,
        value: &'a Spanned<DeValue<'a>>,
    ) -> Self {
        Self {
            file,
            name: key.get_ref(),
            key: Span::new(file, key.span()),
            value,
        }
    }

    /// An element of a list.
    pub fn element(file: usize, value: &'a Spanned<DeValue<'a>>) -> Self {
        Self {
            file,
            name: "",
            key: Span::new(file, value.span()),
            value,
        }
    }

    /// The value as a table. `subject` names the value in the error.
    pub fn table(self, subject: &str) -> Result<Table<'a>, Problem> {
        match self.value.get_ref() {
            DeValue::Table(items) => Ok(Table {
                file: self.file,
                key: self.key,
                items,
                keys: Keys::All,
            }),
            _ => Err(Problem::new(
                self.span(),
                format!("{subject} must be a table"),
                "write its keys in `{ … }` or below a `[header]`",
            )),
        }
    }

    /// The span of the value.
    pub fn span(self) -> Span {
        Span::new(self.file, self.value.span())
    }
}

/// A table in a file.
#[derive(Clone, Copy)]
pub(crate) struct Table<'a> {
    /// The index of the file.
    pub file: usize,
    pub key: Span,
    /// All entries, regardless of `keys`.
    pub items: &'a DeTable<'a>,
    pub keys: Keys,
}

/// Selects the keys to deserialize, so that one table can be split between several types.
#[derive(Clone, Copy)]
pub(crate) enum Keys {
    All,
    Without(&'static [&'static str]),
    Only(&'static [&'static str]),
}

impl Keys {
    pub fn has(self, name: &str) -> bool {
        match self {
            Self::All => true,
            Self::Without(taken) => !taken.contains(&name),
            Self::Only(keys) => keys.contains(&name),
        }
    }
}

impl<'a> Table<'a> {
    /// The root table of a file.
    pub fn top(file: usize, items: &'a DeTable<'a>) -> Self {
        Self {
            file,
            key: Span::new(file, 0..0),
            items,
            keys: Keys::All,
        }
    }

    /// Excludes keys that are deserialized separately.
    pub fn without(self, taken: &'static [&'static str]) -> Self {
        Self {
            keys: Keys::Without(taken),
            ..self
        }
    }

    /// Restricts deserialization to `keys`.
    pub fn only(self, keys: &'static [&'static str]) -> Self {
        Self {
            keys: Keys::Only(keys),
            ..self
        }
    }

    pub fn entries(self) -> impl Iterator<Item = (&'a str, Input<'a>)> {
        self.items
            .iter()
            .map(move |(key, value)| (key.get_ref().as_ref(), Input::new(self.file, key, value)))
    }

    /// The value of a key.
    pub fn get(self, key: &str) -> Option<Input<'a>> {
        self.items
            .get_key_value(key)
            .map(|(key, value)| Input::new(self.file, key, value))
    }
}

/// Parses a table's key as a name, reporting it if invalid.
pub(crate) fn parse_name<N>(
    key: &str,
    input: Input<'_>,
    parse: impl Fn(&str) -> Result<N, NameError>,
    problems: &mut Vec<Problem>,
) -> Option<N> {
    parse(key)
        .map_err(|error| problems.push(Problem::bare(input.key, error.to_string())))
        .ok()
}
