//! A consumer's options for a custom provider.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::names::WantName;

/// An option's value. Floats are excluded, because options need a canonical form and a total order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(untagged)]
pub enum WantValue {
    Text(String),
    /// An integer.
    Whole(i64),
    /// A boolean.
    Truth(bool),
}

impl WantValue {
    pub(super) fn to_template(&self) -> minijinja::Value {
        match self {
            Self::Text(text) => text.as_str().into(),
            Self::Whole(number) => (*number).into(),
            Self::Truth(truth) => (*truth).into(),
        }
    }
}

impl<'de> Deserialize<'de> for WantValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Any;
        impl Visitor<'_> for Any {
            type Value = WantValue;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string, an integer or a boolean")
            }
            fn visit_str<E: de::Error>(self, text: &str) -> Result<WantValue, E> {
                Ok(WantValue::Text(text.to_owned()))
            }
            fn visit_i64<E: de::Error>(self, number: i64) -> Result<WantValue, E> {
                Ok(WantValue::Whole(number))
            }
            fn visit_u64<E: de::Error>(self, number: u64) -> Result<WantValue, E> {
                i64::try_from(number)
                    .map(WantValue::Whole)
                    .map_err(|_| E::custom("the integer exceeds the signed 64-bit range"))
            }
            fn visit_bool<E: de::Error>(self, truth: bool) -> Result<WantValue, E> {
                Ok(WantValue::Truth(truth))
            }
        }
        deserializer.deserialize_any(Any)
    }
}

crate::types::inline_schema!(WantValue, { "type": ["string", "integer", "boolean"] });

/// A consumer's options for a custom provider. Any key is allowed; templates read it as `wants.KEY`.
#[derive(
    Debug,
    Clone,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
)]
#[serde(transparent)]
pub struct CustomWants(pub BTreeMap<WantName, WantValue>);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_integers_and_booleans_round_trip_through_json() {
        let wants: CustomWants =
            toml::from_str("scope = \"read\"\nrate = -5\nadmin = false").unwrap();
        let json = serde_json::to_string(&wants).unwrap();
        assert_eq!(json, r#"{"admin":false,"rate":-5,"scope":"read"}"#);
        assert_eq!(serde_json::from_str::<CustomWants>(&json).unwrap(), wants);
    }

    #[test]
    fn unsupported_wants_are_rejected_with_location() {
        let errors: Vec<String> = ["a = 1.5", "a = [1]", "a-b = 1", "kind = 1"]
            .into_iter()
            .map(|text| toml::from_str::<CustomWants>(text).unwrap_err().to_string())
            .collect();
        insta::assert_snapshot!(errors.join("\n"), @"
        TOML parse error at line 1, column 5
          |
        1 | a = 1.5
          |     ^^^
        invalid type: floating point `1.5`, expected a string, an integer or a boolean

        TOML parse error at line 1, column 5
          |
        1 | a = [1]
          |     ^^^
        invalid type: sequence, expected a string, an integer or a boolean

        TOML parse error at line 1, column 1
          |
        1 | a-b = 1
          | ^^^
        an option name must be 1 to 63 letters, digits and underscores, with no leading digit; 'kind' is reserved

        TOML parse error at line 1, column 1
          |
        1 | kind = 1
          | ^^^^
        an option name must be 1 to 63 letters, digits and underscores, with no leading digit; 'kind' is reserved
        ");
    }
}
