//! The value of `become_password`.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer};

use crate::mesh;
use crate::types::SecretName;

/// `None` for an invalid value. That may be the password itself, which serde's errors would quote.
#[derive(Debug, Clone)]
pub(crate) struct BecomePassword(pub Option<mesh::BecomePassword>);

impl<'de> Deserialize<'de> for BecomePassword {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = serde_json::Value::deserialize(deserializer)?;
        let table = value.as_object().filter(|table| table.len() == 1);
        let secret = table.and_then(|table| SecretName::new(table.get("secret")?.as_str()?).ok());
        let prompt = (value == "prompt").then_some(mesh::BecomePassword::Prompt);
        Ok(Self(prompt.or(secret.map(mesh::BecomePassword::Secret))))
    }
}

impl JsonSchema for BecomePassword {
    fn schema_name() -> Cow<'static, str> {
        "BecomePassword".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut secret = generator.subschema_for::<SecretName>();
        let description = "The entry of `[secrets]` that has the password.";
        secret.insert("description".to_owned(), description.into());
        json_schema!({ "anyOf": [
            { "const": "prompt" },
            {
                "type": "object",
                "properties": { "secret": secret },
                "required": ["secret"],
                "additionalProperties": false,
            },
        ] })
    }
}
