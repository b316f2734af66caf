//! Helpers for serialized forms.

/// The `format` field of a document, read on its own so that a newer format is not mistaken for damage.
#[derive(serde::Deserialize)]
pub(crate) struct FormatHeader {
    pub format: u32,
}

/// Implements `JsonSchema` with a literal schema, which is inlined wherever the type is used.
macro_rules! inline_schema {
    ($name:ident, $schema:tt) => {
        impl schemars::JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }
            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($name).into()
            }
            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!($schema)
            }
        }
    };
}
pub(crate) use inline_schema;

/// Implements the conversions through which serde reads and writes a type with `FromStr` and `Display`.
macro_rules! string_conversions {
    ($name:ident, $error:ident) => {
        impl TryFrom<String> for $name {
            type Error = $error;
            fn try_from(text: String) -> Result<Self, $error> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> String {
                value.to_string()
            }
        }
    };
}
pub(crate) use string_conversions;
