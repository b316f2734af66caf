//! Reads YAML as Ansible does: with the scalars of YAML 1.1, merge keys, and the tags `!vault` and `!unsafe`.
//! Also reads it as Compose does.

use std::collections::HashMap;
use std::sync::LazyLock;

use regex::Regex;
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle};

/// The limit on values, counting each use of an alias.
const MAX_VALUES: usize = 2_000_000;
const MAX_BYTES: usize = 128 * 1024 * 1024;
pub(crate) const MAX_DEPTH: usize = 64;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Data {
    Null,
    Bool(bool),
    Integer(i64),
    Float(f64),
    Text(String),
    /// Text that Ansible does not evaluate as a template.
    Literal(String),
    /// A value encrypted with Ansible Vault.
    Encrypted,
    List(Vec<Data>),
    /// In document order, with distinct keys.
    Map(Vec<(String, Data)>),
}

/// The cause never quotes the document, which may contain passwords.
#[derive(Debug, thiserror::Error)]
#[error("line {line}: {cause}")]
pub(crate) struct SyntaxError {
    pub line: usize,
    pub cause: String,
}

impl Data {
    /// A map in which the last value of a repeated key wins.
    pub fn map(entries: impl IntoIterator<Item = (String, Self)>) -> Self {
        let (mut distinct, mut positions) = (Vec::<(String, Self)>::new(), HashMap::new());
        for (key, value) in entries {
            let position = *positions.entry(key.clone()).or_insert(distinct.len());
            match distinct.get_mut(position) {
                Some(entry) => entry.1 = value,
                None => distinct.push((key, value)),
            }
        }
        Self::Map(distinct)
    }

    /// A string or an integer, as text.
    pub fn to_text(&self) -> Option<String> {
        match self {
            Self::Text(text) | Self::Literal(text) => Some(text.clone()),
            Self::Integer(number) => Some(number.to_string()),
            _ => None,
        }
    }
}

/// Reads JSON in document order, with the objects in which `ansible-inventory` wraps tagged values.
impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(JsonVisitor)
    }
}

struct JsonVisitor;

impl<'de> Visitor<'de> for JsonVisitor {
    type Value = Data;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a JSON value")
    }
    fn visit_unit<E>(self) -> Result<Data, E> {
        Ok(Data::Null)
    }
    fn visit_bool<E>(self, flag: bool) -> Result<Data, E> {
        Ok(Data::Bool(flag))
    }
    fn visit_i64<E>(self, number: i64) -> Result<Data, E> {
        Ok(Data::Integer(number))
    }
    fn visit_u64<E>(self, number: u64) -> Result<Data, E> {
        Ok(i64::try_from(number).map_or_else(|_| Data::Text(number.to_string()), Data::Integer))
    }
    fn visit_f64<E>(self, number: f64) -> Result<Data, E> {
        Ok(Data::Float(number))
    }
    fn visit_str<E>(self, text: &str) -> Result<Data, E> {
        Ok(Data::Text(text.to_owned()))
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Data, A::Error> {
        let items = std::iter::from_fn(|| items.next_element().transpose());
        items.collect::<Result<_, _>>().map(Data::List)
    }
    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Data, A::Error> {
        let entries = std::iter::from_fn(|| map.next_entry().transpose());
        let entries: Vec<(String, Data)> = entries.collect::<Result<_, _>>()?;
        Ok(match entries.as_slice() {
            [(key, _)] if key == "__ansible_vault" => Data::Encrypted,
            [(key, Data::Text(text))] if key == "__ansible_unsafe" => Data::Literal(text.clone()),
            _ => Data::map(entries),
        })
    }
}

/// The resources that a value takes once its aliases are expanded.
#[derive(Clone, Copy, Default)]
struct Size {
    values: usize,
    bytes: usize,
    depth: usize,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Dialect {
    Ansible,
    /// The scalars of YAML 1.2. A value with the tag `!reset` or `!override` becomes a map with that key.
    Compose,
}

impl Dialect {
    fn scalar(self, text: &str) -> Data {
        match (self, plain_scalar(text)) {
            (Self::Ansible, value) | (_, value @ Data::Null) => value,
            (_, Data::Bool(flag)) if text.eq_ignore_ascii_case(&flag.to_string()) => {
                Data::Bool(flag)
            }
            // Compose keeps the integers of YAML 1.1, except those in base 60.
            (_, value @ Data::Integer(_)) if !text.contains(':') => value,
            _ => {
                let octal = text
                    .strip_prefix("0o")
                    .and_then(|digits| i64::from_str_radix(digits, 8).ok());
                // An integer that is too long would lose digits as a float.
                let float = text
                    .parse::<f64>()
                    .ok()
                    .filter(|number| number.abs() < 1e15);
                octal
                    .map(Data::Integer)
                    .or(float.map(Data::Float))
                    .unwrap_or_else(|| Data::Text(text.to_owned()))
            }
        }
    }

    fn merge_tag(self, suffix: Option<&str>) -> Option<String> {
        let suffix = suffix
            .filter(|suffix| self == Self::Compose && matches!(*suffix, "reset" | "override"))?;
        Some(format!("!{suffix}"))
    }
}

fn tagged(tag: Option<String>, value: Data) -> Data {
    match tag {
        Some(tag) => Data::Map(vec![(tag, value)]),
        None => value,
    }
}

struct Collection {
    tag: Option<String>,
    is_map: bool,
    anchor: usize,
    /// For a map, keys and values in turn.
    items: Vec<Data>,
    /// The total before the collection started, with the depth of its deepest item.
    before: Size,
}

/// Reads one document. An empty one is [`Data::Null`].
pub(crate) fn read(text: &str) -> Result<Data, SyntaxError> {
    read_as(text, Dialect::Ansible)
}

pub(crate) fn read_as(text: &str, dialect: Dialect) -> Result<Data, SyntaxError> {
    let (mut open, mut anchors) = (Vec::<Collection>::new(), HashMap::new());
    let (mut total, mut root) = (Size::default(), None);
    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(|error| SyntaxError {
            line: error.marker().line(),
            cause: format!("invalid YAML: {}", error.info()),
        })?;
        let error = |cause: &str| SyntaxError {
            line: span.start.line(),
            cause: cause.to_owned(),
        };
        let is_key = open
            .last()
            .is_some_and(|parent| parent.is_map && parent.items.len().is_multiple_of(2));
        let (value, anchor, size) = match event {
            Event::SequenceStart {
                anchor_id, ref tag, ..
            }
            | Event::MappingStart {
                anchor_id, ref tag, ..
            } => {
                open.push(Collection {
                    tag: dialect.merge_tag(tag.as_ref().map(|tag| tag.suffix())),
                    is_map: matches!(event, Event::MappingStart { .. }),
                    anchor: anchor_id,
                    items: Vec::new(),
                    before: total,
                });
                continue;
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                let Some(done) = open.pop() else { continue };
                let size = Size {
                    values: total.values - done.before.values + 1,
                    bytes: total.bytes - done.before.bytes,
                    depth: done.before.depth + 1,
                };
                total.values += 1;
                let value = if done.is_map {
                    merged(done.items).map_err(error)?
                } else {
                    Data::List(done.items)
                };
                (tagged(done.tag, value), done.anchor, size)
            }
            Event::Scalar {
                value: text,
                style,
                anchor_id,
                tag,
                ..
            } => {
                let size = Size {
                    values: 1,
                    bytes: text.len(),
                    depth: 0,
                };
                (total.values, total.bytes) = (total.values + 1, total.bytes + size.bytes);
                let suffix = tag.as_ref().map(|tag| tag.suffix());
                let merge_tag = dialect.merge_tag(suffix);
                let value = match suffix.filter(|_| merge_tag.is_none()) {
                    Some("vault" | "vault-encrypted") => Data::Encrypted,
                    Some("unsafe") => Data::Literal(text.into_owned()),
                    Some("int" | "float" | "bool" | "null") => dialect.scalar(&text),
                    None if matches!(style, ScalarStyle::Plain { .. }) && !is_key => {
                        dialect.scalar(&text)
                    }
                    None | Some("str") => Data::Text(text.into_owned()),
                    Some(_) => return Err(error("unsupported tag")),
                };
                (tagged(merge_tag, value), anchor_id, size)
            }
            Event::Alias { anchor_id, .. } => {
                let (value, size): &(Data, Size) = anchors
                    .get(&anchor_id)
                    .ok_or_else(|| error("an alias refers to its own parent"))?;
                (total.values, total.bytes) =
                    (total.values + size.values, total.bytes + size.bytes);
                (value.clone(), 0, *size)
            }
            _ => continue,
        };
        if total.values > MAX_VALUES || total.bytes > MAX_BYTES || size.depth > MAX_DEPTH {
            return Err(error("the document is too large or too deeply nested"));
        }
        if anchor != 0 {
            anchors.insert(anchor, (value.clone(), size));
        }
        match open.last_mut() {
            Some(parent) => {
                parent.before.depth = parent.before.depth.max(size.depth);
                parent.items.push(value);
            }
            None if root.is_none() => root = Some(value),
            None if value == Data::Null => {}
            None => return Err(error("expected a single document")),
        }
    }
    Ok(root.unwrap_or(Data::Null))
}

/// Builds a map, whose own keys override those of `<<`.
fn merged(items: Vec<Data>) -> Result<Data, &'static str> {
    let (mut inherited, mut own, mut items) = (Vec::new(), Vec::new(), items.into_iter());
    while let (Some(key), Some(value)) = (items.next(), items.next()) {
        let key = key
            .to_text()
            .ok_or("a key must be a string; put `{{ … }}` and IPv6 addresses in quotes")?;
        let sources = match value {
            Data::List(sources) if key == "<<" => sources,
            source if key == "<<" => vec![source],
            value => {
                own.push((key, value));
                continue;
            }
        };
        for source in sources.into_iter().rev() {
            let Data::Map(entries) = source else {
                return Err("`<<` requires a map or a list of maps");
            };
            inherited.extend(entries);
        }
    }
    Ok(Data::map(inherited.into_iter().chain(own)))
}

fn plain_scalar(text: &str) -> Data {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Data::Null,
        "true" | "True" | "TRUE" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => Data::Bool(true),
        "false" | "False" | "FALSE" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => {
            Data::Bool(false)
        }
        _ => number(text).unwrap_or_else(|| Data::Text(text.to_owned())),
    }
}

fn number(text: &str) -> Option<Data> {
    static FLOAT: LazyLock<Option<Regex>> = LazyLock::new(|| {
        Regex::new(r"^([-+]?[0-9][0-9_]*\.[0-9_]*|\.[0-9][0-9_]*)([eE][-+][0-9]+)?$").ok()
    });
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    if unsigned.contains('.') {
        let is_float = FLOAT.as_ref()?.is_match(text);
        return text
            .replace('_', "")
            .parse()
            .ok()
            .filter(|_| is_float)
            .map(Data::Float);
    }
    if !unsigned.starts_with(|c: char| c.is_ascii_digit()) || unsigned.contains(['-', '+']) {
        return None;
    }
    let digits = unsigned.replace('_', "");
    let magnitude = match digits.split_at_checked(2) {
        Some(("0x", hex)) => i64::from_str_radix(hex, 16).ok()?,
        Some(("0b", binary)) => i64::from_str_radix(binary, 2).ok()?,
        _ if digits.starts_with('0') => i64::from_str_radix(&digits, 8).ok()?,
        // Base 60, as in `1:30`.
        _ => {
            let mut parts = digits.split(':');
            let first: i64 = parts.next()?.parse().ok()?;
            parts.try_fold(first, |sum, part| {
                let digit = part
                    .parse()
                    .ok()
                    .filter(|digit| part.len() <= 2 && *digit < 60)?;
                sum.checked_mul(60)?.checked_add(digit)
            })?
        }
    };
    Some(Data::Integer(if text.starts_with('-') {
        -magnitude
    } else {
        magnitude
    }))
}
