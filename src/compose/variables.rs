//! Converts variables to template values.

use std::collections::BTreeMap;
use std::sync::Arc;

use minijinja::Value;
use serde_json::Value as Json;

use crate::mesh::{Node, Variables};

/// The global variables are converted once and shared between machines, since they may be large.
pub(super) struct TemplateVariables {
    pub declared: Arc<Variables>,
    global: BTreeMap<Value, Value>,
}

impl TemplateVariables {
    pub fn new(declared: Arc<Variables>) -> Self {
        let global = convert(&declared.global).collect();
        Self { declared, global }
    }

    pub fn is_empty(&self) -> bool {
        self.declared.is_empty()
    }

    /// The `vars` of a machine.
    pub fn of(&self, node: &Node) -> Value {
        let mut values = self.global.clone();
        values.extend(self.declared.overrides(node).flat_map(convert));
        Value::from_object(values)
    }
}

fn convert<'a>(
    values: impl IntoIterator<Item = (&'a String, &'a Json)>,
) -> impl Iterator<Item = (Value, Value)> {
    let values = values.into_iter();
    values.map(|(name, value)| (Value::from(name.as_str()), template_value(value)))
}

fn template_value(value: &Json) -> Value {
    match value {
        Json::Null => Value::from(()),
        Json::Bool(flag) => Value::from(*flag),
        Json::Number(number) => match number.as_i64() {
            Some(integer) => Value::from(integer),
            None => Value::from(number.as_f64()),
        },
        Json::String(text) => Value::from(text.as_str()),
        Json::Array(items) => Value::from(items.iter().map(template_value).collect::<Vec<_>>()),
        Json::Object(table) => Value::from_object(convert(table).collect::<BTreeMap<_, _>>()),
    }
}
