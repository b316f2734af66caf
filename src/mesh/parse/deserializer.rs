//! A deserializer over parsed TOML. Unlike `toml`'s own, it records which key or element caused an error and which
//! values were expected.

use std::cell::RefCell;
use std::collections::HashSet;

use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{DeserializeSeed, Deserializer, IntoDeserializer, MapAccess, SeqAccess, Visitor};
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::input::{Input, Keys, Table};
use super::read_error::Error;
use crate::mesh::diagnostics::span::{AT, Problem};

/// Deserializes a value.
#[derive(Clone, Copy)]
pub(crate) struct ValueReader<'a> {
    pub input: Input<'a>,
    pub state: &'a RetryState,
}

impl<'a> ValueReader<'a> {
    fn entries(
        self,
        items: &'a DeTable<'a>,
        fields: Option<&'static [&'static str]>,
    ) -> Entries<'a> {
        let table = Table {
            file: self.input.file,
            key: self.input.key,
            items,
            keys: Keys::All,
        };
        Entries {
            table_name: self.input.name,
            ..Entries::new(table, self.state, fields)
        }
    }

    /// Passes the value to the visitor. A date is passed as a string if `dates` is set, and rejected otherwise.
    fn visit<'de, V: Visitor<'de>>(self, visitor: V, dates: bool) -> Result<V::Value, Error> {
        match self.input.value.get_ref() {
            DeValue::String(text) => visitor.visit_str(text),
            DeValue::Integer(number) => {
                match i64::from_str_radix(number.as_str(), number.radix()) {
                    Ok(number) => visitor.visit_i64(number),
                    Err(_) => Err(Error::custom("integer out of range")),
                }
            }
            DeValue::Float(number) => match number.as_str().parse() {
                Ok(number) => visitor.visit_f64(number),
                Err(_) => Err(Error::custom("invalid number")),
            },
            DeValue::Boolean(value) => visitor.visit_bool(*value),
            DeValue::Datetime(date) if dates => visitor.visit_string(date.to_string()),
            DeValue::Datetime(_) => Err(serde::de::Error::invalid_type(
                serde::de::Unexpected::Other("a date"),
                &visitor,
            )),
            DeValue::Array(items) => visitor.visit_seq(Elements {
                items: items.iter(),
                file: self.input.file,
                state: self.state,
            }),
            DeValue::Table(items) => visitor.visit_map(self.entries(items, None)),
        }
        .map_err(|error: Error| error.or_at(self.input.span()))
    }
}

macro_rules! forward_to_visit {
    ($($method:ident)*) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.visit(visitor, false)
        })*
    };
}

impl<'de> Deserializer<'de> for ValueReader<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.visit(visitor, true)
    }

    forward_to_visit! {
        deserialize_bool deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_f32
        deserialize_f64 deserialize_char deserialize_str deserialize_string deserialize_bytes
        deserialize_byte_buf deserialize_unit deserialize_seq deserialize_map
        deserialize_identifier
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.visit(visitor, false)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        if name == AT {
            let span = self.input.span();
            visitor.visit_seq(SpanAccess {
                numbers: [span.file, span.start, span.end].into_iter(),
                value: Some(self),
            })
        } else {
            visitor
                .visit_newtype_struct(self)
                .map_err(|error: Error| error.or_at(self.input.span()))
        }
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Error> {
        self.visit(visitor, false)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.visit(visitor, false)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.input.value.get_ref() {
            DeValue::Table(items) => visitor
                .visit_map(self.entries(items, Some(fields)))
                .map_err(|error: Error| error.or_at(self.input.span())),
            _ => self.visit(visitor, false),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.input.value.get_ref() {
            DeValue::String(text) => {
                let text: StrDeserializer<'_, Error> = text.as_ref().into_deserializer();
                text.deserialize_enum(name, variants, visitor)
            }
            DeValue::Table(items) if items.len() == 1 => {
                MapAccessDeserializer::new(self.entries(items, None))
                    .deserialize_enum(name, variants, visitor)
            }
            _ => self
                .visit(visitor, false)
                .map_err(|error| error.with_variants(variants)),
        }
        .map_err(|error: Error| error.or_at(self.input.span()))
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }
}

/// Deserializes a table.
pub(crate) struct TableReader<'a> {
    pub table: Table<'a>,
    pub state: &'a RetryState,
}

impl<'de> Deserializer<'de> for TableReader<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_map(Entries::new(self.table, self.state, None))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_map(Entries::new(self.table, self.state, Some(fields)))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

/// Iterates over the entries of a table.
struct Entries<'a> {
    items: toml::map::Iter<'a, Spanned<DeString<'a>>, Spanned<DeValue<'a>>>,
    file: usize,
    keys: Keys,
    fields: Option<&'static [&'static str]>,
    state: &'a RetryState,
    /// The pending value, and the offset by which a retry skips its key.
    current: Option<(Input<'a>, usize)>,
    name: &'a str,
    /// Empty for the outermost table.
    table_name: &'a str,
}

impl<'a> Entries<'a> {
    fn new(
        table: Table<'a>,
        state: &'a RetryState,
        fields: Option<&'static [&'static str]>,
    ) -> Self {
        Self {
            items: table.items.iter(),
            file: table.file,
            keys: table.keys,
            fields,
            state,
            current: None,
            name: "",
            table_name: "",
        }
    }
}

impl<'de> MapAccess<'de> for Entries<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Error> {
        for (key, value) in self.items.by_ref() {
            let (name, span) = (key.get_ref().as_ref(), key.span());
            if !self.keys.has(name) || self.state.skips(span.start) {
                continue;
            }
            let input = Input::new(self.file, key, value);
            if self.fields.is_some_and(|fields| !fields.contains(&name)) {
                self.state.skip.borrow_mut().insert(span.start);
                let elsewhere = match self.keys {
                    Keys::Without(taken) => taken,
                    Keys::All | Keys::Only(_) => &[],
                };
                let known = [self.fields.unwrap_or_default(), elsewhere];
                let problem = Problem::bare(input.key, format!("unknown key `{name}`"));
                let mut unknown = self.state.unknown.borrow_mut();
                unknown.push(problem.with_known_keys(name, known));
                continue;
            }
            self.current = Some((input, span.start));
            self.name = name;
            let key: StrDeserializer<'_, Error> = name.into_deserializer();
            return seed
                .deserialize(key)
                .map(Some)
                .map_err(|error| error.or_at(input.key).or_skip(span.start).or_key(name));
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        let Some((input, offset)) = self.current.take() else {
            return Err(Error::custom("value requested before its key"));
        };
        seed.deserialize(ValueReader {
            input,
            state: self.state,
        })
        .map_err(|error| {
            let error = if error.is_missing().is_some() && error.skip.is_none() {
                error.at(input.key)
            } else {
                error.or_at(input.span())
            };
            error
                .or_correct(self.table_name, input)
                .or_skip(offset)
                .or_key(self.name)
        })
    }
}

/// Iterates over the elements of a list.
struct Elements<'a> {
    items: std::slice::Iter<'a, Spanned<DeValue<'a>>>,
    file: usize,
    state: &'a RetryState,
}

impl<'de> SeqAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Error> {
        for value in self.items.by_ref() {
            let span = value.span();
            if self.state.skips(span.start) {
                continue;
            }
            let input = Input::element(self.file, value);
            return seed
                .deserialize(ValueReader {
                    input,
                    state: self.state,
                })
                .map(Some)
                .map_err(|error| error.or_at(input.span()).or_skip(span.start).in_list());
        }
        Ok(None)
    }
}

/// The sequence that `At` deserializes from: file, start, end and value.
struct SpanAccess<'a> {
    numbers: std::array::IntoIter<usize, 3>,
    value: Option<ValueReader<'a>>,
}

impl<'de> SeqAccess<'de> for SpanAccess<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Error> {
        if let Some(number) = self.numbers.next() {
            return seed.deserialize(number.into_deserializer()).map(Some);
        }
        match self.value.take() {
            Some(value) => seed.deserialize(value).map(Some),
            None => Ok(None),
        }
    }
}

/// State carried between attempts to deserialize one table.
#[derive(Default)]
pub(crate) struct RetryState {
    /// Offsets of the keys and elements to skip.
    pub skip: RefCell<HashSet<usize>>,
    /// Keys that were present but invalid.
    pub invalid_keys: RefCell<HashSet<String>>,
    /// Unknown keys.
    pub unknown: RefCell<Vec<Problem>>,
}

impl RetryState {
    /// Whether the item at this offset is skipped.
    pub fn skips(&self, at: usize) -> bool {
        let skip = self.skip.borrow();
        !skip.is_empty() && skip.contains(&at)
    }
}
