//! JSON, YAML and TOML as one kind of tree. A missing value, or one of another type, reads as empty.

use serde_json::Value;

use crate::types::yaml_reader::{self, Data, Dialect};

/// The extension selects the syntax. An error does not quote the text, which may have passwords.
pub(crate) fn parse(path: &str, text: &str) -> Result<Value, String> {
    match path.rsplit('.').next() {
        _ if text.trim().is_empty() => Ok(Value::Null),
        Some("json") => serde_json::from_str(text).map_err(|error| error.to_string()),
        Some("yml" | "yaml") => parse_yaml(text, Dialect::Compose),
        _ => toml::from_str(text).map_err(|error| error.message().to_owned()),
    }
}

pub(crate) fn parse_yaml(text: &str, dialect: Dialect) -> Result<Value, String> {
    let data = yaml_reader::read_as(text, dialect).map_err(|error| error.to_string())?;
    Ok(from_yaml(data, dialect))
}

fn from_yaml(data: Data, dialect: Dialect) -> Value {
    match data {
        Data::Null | Data::Encrypted => Value::Null,
        Data::Bool(value) => value.into(),
        Data::Integer(value) => value.into(),
        // Only Compose writes 1.0 as 1.
        Data::Float(value) if dialect == Dialect::Compose => value.to_string().into(),
        Data::Float(value) => value.into(),
        Data::Text(text) | Data::Literal(text) => text.into(),
        Data::List(items) => items
            .into_iter()
            .map(|item| from_yaml(item, dialect))
            .collect(),
        Data::Map(entries) => entries
            .into_iter()
            .map(|(key, value)| (key, from_yaml(value, dialect)))
            .collect(),
    }
}

/// Each method takes a JSON pointer.
pub(crate) trait Document {
    /// A string, number or boolean.
    fn text(&self, pointer: &str) -> Option<String>;
    /// A single value counts as a list of one.
    fn items(&self, pointer: &str) -> &[Value];
    fn entries(&self, pointer: &str) -> Vec<(&String, &Value)>;

    fn texts(&self, pointer: &str) -> Vec<String> {
        self.items(pointer)
            .iter()
            .filter_map(|item| item.text(""))
            .collect()
    }

    fn text_entries(&self, pointer: &str) -> Vec<(String, String)> {
        let entries = self.entries(pointer).into_iter();
        entries
            .map(|(key, value)| (key.clone(), value.text("").unwrap_or_default()))
            .collect()
    }
}

impl Document for Value {
    fn text(&self, pointer: &str) -> Option<String> {
        match self.pointer(pointer)? {
            Self::String(text) => Some(text.clone()),
            scalar @ (Self::Number(_) | Self::Bool(_)) => Some(scalar.to_string()),
            _ => None,
        }
    }

    fn items(&self, pointer: &str) -> &[Value] {
        match self.pointer(pointer) {
            Some(Self::Array(items)) => items,
            Some(item) => std::slice::from_ref(item),
            None => &[],
        }
    }

    fn entries(&self, pointer: &str) -> Vec<(&String, &Value)> {
        self.pointer(pointer)
            .and_then(Self::as_object)
            .into_iter()
            .flatten()
            .collect()
    }
}
