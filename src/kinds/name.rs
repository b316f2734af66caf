//! Defines validated string types for settings and options.

/// An invalid name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NameError(pub(super) &'static str);

macro_rules! text {
    ($(#[$doc:meta])* $name:ident, $pattern:literal, $message:literal, $is_valid:expr) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $name(String);

        impl $name {
            pub fn new(text: &str) -> Result<Self, NameError> {
                let is_valid: fn(&str) -> bool = $is_valid;
                if is_valid(text) {
                    Ok(Self(text.to_owned()))
                } else {
                    Err(NameError($message))
                }
            }

            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl TryFrom<String> for $name {
            type Error = NameError;
            fn try_from(text: String) -> Result<Self, NameError> {
                Self::new(&text)
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> String {
                name.0
            }
        }

        $crate::types::inline_schema!($name, { "type": "string", "pattern": $pattern });
    };
}
pub(super) use text;

pub(super) fn all(text: &str, max_bytes: usize, is_allowed: fn(u8) -> bool) -> bool {
    !text.is_empty() && text.len() <= max_bytes && text.bytes().all(is_allowed)
}
