//! Generates the declaration's JSON Schema, and looks up keys in it.

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};

use super::{ConsumptionCommon, Declaration, ProvidesCommon, ProvidesTls};
use crate::kinds;
use crate::types::ServiceName;

/// The JSON Schema (2020-12) of `mesh.toml` and `mesh.d/*.toml`. The output is deterministic.
pub fn schema() -> Value {
    let generator = SchemaSettings::draft2020_12().into_generator();
    let mut schema = generator.into_root_schema_for::<Declaration>().to_value();
    without_null(&mut schema);
    without_unused(&mut schema);
    schema
}

/// The required keys of a provider kind, excluding those that all kinds share.
pub(crate) fn required_keys(kind: &str) -> Vec<String> {
    let keys = settings(kind).and_then(|mut settings| settings.remove("required"));
    let keys = keys.and_then(|keys| serde_json::from_value(keys).ok());
    keys.unwrap_or_default()
}

/// The first provider kind that accepts `key`.
pub(crate) fn kind_with(key: &str) -> Option<&'static str> {
    kinds::NAMES
        .iter()
        .find(|kind| kind_has(kind, key))
        .copied()
}

/// Whether a kind has the key `key` in its settings.
pub(crate) fn kind_has(kind: &str, key: &str) -> bool {
    settings(kind).is_some_and(|settings| has_key(&settings, key))
}

/// Whether any provider kind accepts `key` in a `consumes` entry.
pub(crate) fn is_consumer_option(key: &str) -> bool {
    let mut generator = SchemaSettings::draft2020_12().into_generator();
    let kinds = kinds::schemas(&mut generator);
    let mut wants = kinds.into_iter().map(|(_, _, wants)| wants);
    wants.any(|wants| has_key(&resolved(wants, &generator), key))
}

fn has_key(table: &Map<String, Value>, key: &str) -> bool {
    let keys = table.get("properties");
    keys.is_some_and(|keys| keys.get(key).is_some())
}

/// The keys of a table that is read into a `T`.
pub(crate) fn keys_of<T: JsonSchema>() -> Vec<String> {
    let mut generator = SchemaSettings::draft2020_12().into_generator();
    let schema = T::json_schema(&mut generator);
    let properties = schema.get("properties").and_then(Value::as_object);
    properties
        .into_iter()
        .flat_map(Map::keys)
        .cloned()
        .collect()
}

/// The schema of the settings of a kind.
fn settings(kind: &str) -> Option<Map<String, Value>> {
    let mut generator = SchemaSettings::draft2020_12().into_generator();
    let kinds = kinds::schemas(&mut generator);
    let (_, settings, _) = kinds.into_iter().find(|(name, _, _)| *name == kind)?;
    Some(kind_settings(kind, settings, &mut generator))
}

/// The keys of a kind: its own, and the TLS keys if it supports TLS.
fn kind_settings(kind: &str, own: Schema, generator: &mut SchemaGenerator) -> Map<String, Value> {
    let mut settings = resolved(own, generator);
    if kinds::is_built_in(kind) {
        join(&mut settings, &ProvidesTls::json_schema(generator));
    }
    settings
}

/// Removes `null` from the schema, because TOML has no null.
fn without_null(value: &mut Value) {
    match value {
        Value::Object(object) => {
            if let Some(Value::Array(types)) = object.get_mut("type") {
                types.retain(|kind| kind != "null");
                if let [only] = types.as_slice() {
                    let only = only.clone();
                    object.insert("type".into(), only);
                }
            }
            if object.get("default").is_some_and(Value::is_null) {
                object.remove("default");
            }
            if let Some(Value::Array(words)) = object.get_mut("enum") {
                words.retain(|word| !word.is_null());
            }
            if let Some(Value::Array(choices)) = object.get_mut("anyOf") {
                choices.retain(|choice| choice != &json!({ "type": "null" }));
                if let [Value::Object(only)] = choices.as_slice() {
                    let only = only.clone();
                    object.remove("anyOf");
                    for (key, value) in only {
                        object.entry(key).or_insert(value);
                    }
                }
            }
            object.values_mut().for_each(without_null);
        }
        Value::Array(items) => items.iter_mut().for_each(without_null),
        _ => {}
    }
}

/// Removes unreferenced definitions, which are left behind when a kind's keys are inlined.
fn without_unused(schema: &mut Value) {
    loop {
        let text = schema.to_string();
        let Some(Value::Object(definitions)) = schema.get_mut("$defs") else {
            return;
        };
        let before = definitions.len();
        definitions.retain(|name, _| text.contains(&format!("\"#/$defs/{name}\"")));
        if definitions.len() == before {
            return;
        }
    }
}

/// `provides`: the keys that all kinds share, and those of one kind.
pub(crate) struct Provides;

impl JsonSchema for Provides {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Provides".into()
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let common = ProvidesCommon::json_schema(generator);
        let kinds = kinds::schemas(generator);
        let choices: Vec<Value> = kinds
            .into_iter()
            .map(|(name, settings, _)| {
                let mut kind = kind_settings(name, settings, generator);
                let description = format!("The provider kind: \"{name}\".");
                join(&mut kind, &common);
                property(
                    &mut kind,
                    "kind",
                    json!({ "const": name, "description": description }),
                );
                if !kinds::is_built_in(name) {
                    require_together(&mut kind, &kinds::Custom::ACCOUNT_KEYS);
                }
                require(&mut kind, "kind");
                Value::Object(kind)
            })
            .collect();
        json_schema!({
            "description": "The settings of a provider, on which other services get accounts.",
            "oneOf": choices
        })
    }
}

/// `consumes`: a list of providers, or a table with options for each.
pub(crate) struct Consumes;

impl JsonSchema for Consumes {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Consumes".into()
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let service = generator.subschema_for::<ServiceName>();
        let common = ConsumptionCommon::json_schema(generator);
        let kinds = kinds::schemas(generator);
        let choices: Vec<Value> = kinds
            .into_iter()
            .map(|(name, _, wants)| {
                let mut wants = resolved(wants, generator);
                join(&mut wants, &common);
                wants
                    .entry("title")
                    .or_insert(format!("of a provider of kind \"{name}\"").into());
                Value::Object(wants)
            })
            .collect();
        json_schema!({
            "anyOf": [
                {
                    "description": "The names of the providers.",
                    "type": "array",
                    "items": service,
                    "uniqueItems": true
                },
                {
                    "description": "Options for each provider. The valid keys depend on its kind.",
                    "type": "object",
                    "propertyNames": service,
                    "additionalProperties": {
                        "description": "Options for the account on this provider.",
                        "anyOf": choices
                    }
                }
            ]
        })
    }
}

/// Follows `$ref` if the schema is a reference to a definition.
fn resolved(schema: Schema, generator: &SchemaGenerator) -> Map<String, Value> {
    let reference = schema.get("$ref").and_then(Value::as_str);
    let definition = reference
        .and_then(|path| path.rsplit('/').next())
        .and_then(|name| generator.definitions().get(name));
    match definition.cloned().unwrap_or_else(|| schema.to_value()) {
        Value::Object(object) => object,
        _ => Map::new(),
    }
}

/// Adds the properties of another table.
fn join(object: &mut Map<String, Value>, common: &Schema) {
    let properties = common.get("properties").and_then(Value::as_object);
    for (name, schema) in properties.into_iter().flatten() {
        property(object, name, schema.clone());
    }
}

fn property(object: &mut Map<String, Value>, name: &str, schema: Value) {
    let properties = object
        .entry("properties")
        .or_insert_with(|| Value::Object(Map::new()));
    if let Value::Object(properties) = properties {
        properties.insert(name.to_owned(), schema);
    }
}

/// Replaces the required keys with `keys`, of which a table has all or none.
fn require_together(object: &mut Map<String, Value>, keys: &[&str]) {
    let dependencies = keys.iter().map(|key| ((*key).to_owned(), json!(keys)));
    object.remove("required");
    object.insert(
        "dependentRequired".into(),
        Value::Object(dependencies.collect()),
    );
}

fn require(object: &mut Map<String, Value>, name: &str) {
    let required = object
        .entry("required")
        .or_insert_with(|| Value::Array(Vec::new()));
    if let Value::Array(required) = required {
        required.insert(0, name.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::parse::raw::TOP;

    fn visit(value: &Value, path: &str, with: &mut impl FnMut(&str, &Map<String, Value>)) {
        match value {
            Value::Object(object) => {
                with(path, object);
                for (key, value) in object {
                    visit(value, &format!("{path}/{key}"), with);
                }
            }
            Value::Array(items) => {
                for item in items {
                    visit(item, path, with);
                }
            }
            _ => {}
        }
    }

    #[test]
    fn every_key_has_a_description_and_none_may_be_null() {
        let schema = schema();
        let mut seen = 0;
        visit(&schema, "", &mut |path, object| {
            for (name, property) in object
                .get("properties")
                .and_then(Value::as_object)
                .into_iter()
                .flatten()
            {
                seen += 1;
                assert!(
                    property.get("description").is_some_and(Value::is_string),
                    "{path}: {name} has no description"
                );
            }
        });
        assert!(seen > 50, "{seen}");
        assert!(!schema.to_string().contains("\"null\""));
    }

    #[test]
    fn schema_top_level_tables_match_parser() {
        let schema = schema();
        let known: Vec<&str> = schema["properties"]
            .as_object()
            .unwrap()
            .keys()
            .map(String::as_str)
            .collect();
        assert_eq!(known, TOP);
        assert_eq!(schema["additionalProperties"], false);
    }

    #[test]
    fn each_provider_kind_is_schema_variant_with_common_keys() {
        let schema = schema();
        let kinds = schema["$defs"]["Provides"]["oneOf"].as_array().unwrap();
        let names: Vec<&str> = kinds
            .iter()
            .map(|kind| kind["properties"]["kind"]["const"].as_str().unwrap())
            .collect();
        assert_eq!(names, crate::kinds::NAMES);
        for kind in kinds {
            assert!(kind["properties"]["port"].is_object());
            assert_eq!(kind["additionalProperties"], false);
            assert_eq!(kind["required"][0], "kind");
        }
    }
}
