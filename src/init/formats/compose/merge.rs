//! Merges Compose files. The result has the long form of `build`, and maps for `environment` and `args`.

use serde_json::{Map, Value, json};

use crate::init::formats::document::Document as _;

pub(super) fn merge(documents: [Value; 2]) -> Value {
    let mut merged = Value::Null;
    for document in documents {
        overlay(&mut merged, document, "");
    }
    merged
}

fn overlay(base: &mut Value, upper: Value, key: &str) {
    let is_replaced = matches!(key, "command" | "entrypoint" | "test");
    match (base, long_form(upper, key)) {
        (Value::Array(base), Value::Array(upper)) if !is_replaced => base.extend(upper),
        (Value::Object(base), Value::Object(upper)) => overlay_entries(base, upper, key),
        (base, Value::Object(upper)) => {
            let mut entries = Map::new();
            overlay_entries(&mut entries, upper, key);
            *base = entries.into();
        }
        (_, Value::Null) if !is_replaced => {}
        (base, upper) => *base = upper,
    }
}

fn overlay_entries(base: &mut Map<String, Value>, upper: Map<String, Value>, parent: &str) {
    for (key, mut value) in upper {
        if value.get("!reset").is_some() {
            base.remove(&key);
            continue;
        }
        if let Some(replacement) = value.get_mut("!override").map(Value::take) {
            base.remove(&key);
            value = replacement;
        }
        // A name without a value passes the shell's variable on.
        if parent == "environment" && value.is_null() {
            value = format!("${{{key}}}").into();
        }
        let rule = if parent == "environment" {
            ""
        } else {
            key.as_str()
        };
        overlay(base.entry(key.clone()).or_insert(Value::Null), value, rule);
    }
}

fn long_form(value: Value, key: &str) -> Value {
    let assignment = |entry: String| match entry.split_once('=') {
        Some((name, value)) => (name.to_owned(), Value::from(value)),
        None => (entry, Value::Null),
    };
    match key {
        "build" if value.is_string() => json!({ "context": value }),
        "env_file" if value.is_string() => json!([value]),
        "environment" | "args" if value.is_array() => {
            value.texts("").into_iter().map(assignment).collect()
        }
        _ => value,
    }
}
