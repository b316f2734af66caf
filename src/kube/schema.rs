//! Compares rendered resources with an installed definition, whose API server rejects or prunes unknown fields.

use serde_json::Value;

/// Whether `schema` describes the field at a dotted `path`.
pub(super) fn describes(schema: &Value, path: &str) -> bool {
    let mut fields = path.split('.');
    fields
        .try_fold(schema, |schema, field| schema.get("properties")?.get(field))
        .is_some()
}

/// Removes the fields of `value` that `schema` cannot hold, and adds them to `removed` with their dotted paths.
pub(super) fn prune(
    value: &mut Value,
    schema: &Value,
    path: &str,
    removed: &mut Vec<(String, Value)>,
) {
    match value {
        Value::Object(fields) => fields.retain(|name, field| {
            let path = format!("{path}.{name}");
            let described = schema.get("properties").and_then(|all| all.get(name));
            let is_held = match described.or_else(|| schema.get("additionalProperties")) {
                Some(Value::Bool(is_allowed)) => *is_allowed,
                Some(schema) => {
                    prune(field, schema, &path, removed);
                    let choices = schema.get("enum").and_then(Value::as_array);
                    choices.is_none_or(|choices| choices.contains(field))
                }
                None => schema.get(PRESERVE_UNKNOWN) == Some(&Value::Bool(true)),
            };
            if !is_held {
                removed.push((path, field.take()));
            }
            is_held
        }),
        Value::Array(items) => {
            if let Some(schema) = schema.get("items") {
                for item in items {
                    prune(item, schema, &format!("{path}[]"), removed);
                }
            }
        }
        _ => {}
    }
}

const PRESERVE_UNKNOWN: &str = "x-kubernetes-preserve-unknown-fields";

/// Makes every object in `schema` keep unknown fields. The setting is not inherited by described properties.
pub(super) fn preserve_unknown(schema: &mut Value) {
    let Value::Object(schema) = schema else {
        return;
    };
    if schema.get("type").is_some_and(|kind| kind == "object") {
        schema.insert(PRESERVE_UNKNOWN.to_owned(), true.into());
    }
    if let Some(Value::Object(properties)) = schema.get_mut("properties") {
        properties.values_mut().for_each(preserve_unknown);
    }
    if let Some(items) = schema.get_mut("items") {
        preserve_unknown(items);
    }
}
