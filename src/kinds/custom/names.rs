//! Validated names in a custom provider's settings. Each is used unquoted, as a file name, an environment variable or a
//! template variable.

use serde::{Deserialize, Serialize};

use crate::kinds::name::{NameError, all, text};

/// The default length limit, in bytes.
const MAX_BYTES: usize = 63;
/// Binding entries that grid writes itself.
const RESERVED: [&str; 7] = [
    "type", "provider", "host", "port", "username", "password", "uri",
];

fn is_entry(text: &str, max_bytes: usize) -> bool {
    all(
        text,
        max_bytes,
        |b| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-'),
    ) && !text.starts_with('.')
}

text!(
    /// The grant list's file extension.
    Extension,
    "^[a-z0-9]{1,16}$",
    "an extension must be 1 to 16 lowercase letters and digits",
    |text| all(text, 16, |b| matches!(b, b'a'..=b'z' | b'0'..=b'9'))
);
text!(
    /// The `type` of a binding (servicebinding.io: lower case).
    BindingType,
    "^[a-z0-9-][a-z0-9.-]{0,62}$",
    "a binding type must be 1 to 63 lowercase letters, digits, dots and hyphens, with no leading dot",
    |text| is_entry(text, MAX_BYTES)
);
text!(
    /// The name of an additional binding entry (servicebinding.io).
    EntryName,
    "^[a-z0-9-][a-z0-9.-]{0,252}$",
    "a binding entry name must be 1 to 253 lowercase letters, digits, dots and hyphens, with no leading dot; \
     type, provider, host, port, username, password and uri are reserved",
    |text| is_entry(text, 253) && !RESERVED.contains(&text)
);
text!(
    /// A variable of the environment file.
    Variable,
    "^[A-Z_][A-Z0-9_]{0,62}$",
    "a variable name must be 1 to 63 uppercase letters, digits and underscores, with no leading digit",
    |text| all(
        text,
        MAX_BYTES,
        |b| matches!(b, b'A'..=b'Z' | b'0'..=b'9' | b'_')
    ) && !text.starts_with(|c: char| c.is_ascii_digit())
);
text!(
    /// The name of a consumer option.
    WantName,
    "^[A-Za-z_][A-Za-z0-9_]{0,62}$",
    "an option name must be 1 to 63 letters, digits and underscores, with no leading digit; 'kind' is reserved",
    |text| all(text, MAX_BYTES, |b| b.is_ascii_alphanumeric() || b == b'_')
        && !text.starts_with(|c: char| c.is_ascii_digit())
        && text != "kind" // the tag of stored wants
);

impl Default for Extension {
    fn default() -> Self {
        Self("txt".to_owned())
    }
}

impl Default for BindingType {
    fn default() -> Self {
        Self("custom".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extension_type_entry_variable_and_want_names_are_validated() {
        assert!(Extension::new("json5").is_ok());
        for wrong in ["", "a.b", "TXT", "../x", &"a".repeat(17)] {
            assert!(Extension::new(wrong).is_err(), "{wrong}");
        }
        assert!(BindingType::new("my-api.v2").is_ok());
        for wrong in ["", "Custom", "a_b", "..", "a/b"] {
            assert!(BindingType::new(wrong).is_err(), "{wrong}");
        }
        assert!(EntryName::new("database").is_ok());
        for wrong in ["password", "type", "DB", "..", &"a".repeat(254)] {
            assert!(EntryName::new(wrong).is_err(), "{wrong}");
        }
        assert!(Variable::new("_API_URL2").is_ok());
        for wrong in ["", "api", "2A", "A-B", "A B", "A\nB"] {
            assert!(Variable::new(wrong).is_err(), "{wrong}");
        }
        assert!(WantName::new("max_rate").is_ok());
        for wrong in ["", "kind", "2a", "a-b", "a.b"] {
            assert!(WantName::new(wrong).is_err(), "{wrong}");
        }
    }
}
