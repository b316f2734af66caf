//! Names, which are DNS-1123 labels (RFC 1123, section 2.1).
//!
//! Other modules rely on names containing only `[a-z0-9-]` to use them unquoted in paths, host names, account names and
//! logs.

/// Maximum length of a DNS-1123 label.
const MAX_BYTES: usize = 63;

/// An invalid name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    /// The name is empty.
    #[error("a name cannot be empty")]
    Empty,
    /// More than 63 bytes.
    #[error("a name must be at most {MAX_BYTES} characters long, got {0}")]
    TooLong(usize),
    /// A character outside `[a-z0-9-]`.
    #[error("a name may contain only lowercase letters, digits and hyphens, not {0:?}")]
    Character(char),
    /// A leading or trailing hyphen.
    #[error("a name must start and end with a letter or digit")]
    Edge,
}

fn check(text: &str) -> Result<(), NameError> {
    if text.is_empty() {
        return Err(NameError::Empty);
    }
    if let Some(c) = text
        .chars()
        .find(|c| !matches!(c, 'a'..='z' | '0'..='9' | '-'))
    {
        return Err(NameError::Character(c));
    }
    if text.len() > MAX_BYTES {
        return Err(NameError::TooLong(text.len()));
    }
    if text.starts_with('-') || text.ends_with('-') {
        return Err(NameError::Edge);
    }
    Ok(())
}

/// Defines a validated string type from a check function, its error type, and the schema's pattern and length limit.
macro_rules! name {
    ($(#[$doc:meta])* $name:ident, $check:ident, $error:ident, $pattern:literal, $max_length:expr) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Deserialize)]
        #[serde(try_from = "String")]
        pub struct $name(smol_str::SmolStr);

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }

        impl $name {
            /// Parses a name.
            pub fn new(text: &str) -> Result<Self, $error> {
                $check(text)?;
                Ok(Self(text.into()))
            }

            /// The name as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl std::str::FromStr for $name {
            type Err = $error;
            fn from_str(text: &str) -> Result<Self, $error> {
                Self::new(text)
            }
        }

        impl TryFrom<String> for $name {
            type Error = $error;
            fn try_from(text: String) -> Result<Self, $error> {
                Self::new(&text)
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> String {
                name.0.to_string()
            }
        }

        impl std::borrow::Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(&self.0)
            }
        }

        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&self.0)
            }
        }

        $crate::types::inline_schema!($name, {
            "type": "string",
            "pattern": $pattern,
            "maxLength": $max_length
        });
    };
}
pub(super) use name;

macro_rules! label {
    ($(#[$doc:meta])* $name:ident) => {
        name!(
            $(#[$doc])*
            $name, check, NameError, "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$", MAX_BYTES
        );
    };
}

label!(
    /// The name of a mesh.
    MeshName
);
label!(
    /// The name of an environment.
    EnvironmentName
);
label!(
    /// The name of a machine.
    NodeName
);
label!(
    /// The name of a service.
    ServiceName
);
label!(
    /// The name of an operator-supplied secret.
    SecretName
);
label!(
    /// A tag. `@tag` selects every machine with that tag.
    Tag
);
label!(
    /// The self-reported name of a gateway process. For diagnostics only, never for authorization.
    Replica
);

impl Replica {
    /// Parses `[A-Za-z0-9._-]{1,128}`, as gateways send it. Unlike other names, the result is not safe in a path.
    pub(crate) fn extended(text: &str) -> Option<Self> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        ((1..=128).contains(&text.len()) && text.bytes().all(is_allowed)).then(|| Self(text.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_must_be_dns_1123_label() {
        for good in ["a", "0", "a-b", "x9", &"a".repeat(63)] {
            assert_eq!(ServiceName::new(good).unwrap().as_str(), good);
        }
        assert_eq!(NodeName::new(""), Err(NameError::Empty));
        assert_eq!(NodeName::new("-a"), Err(NameError::Edge));
        assert_eq!(NodeName::new("a-"), Err(NameError::Edge));
        assert_eq!(NodeName::new("Atlas"), Err(NameError::Character('A')));
        assert_eq!(NodeName::new("a.b"), Err(NameError::Character('.')));
        assert_eq!(NodeName::new(&"a".repeat(64)), Err(NameError::TooLong(64)));
    }

    #[test]
    fn invalid_name_fails_to_deserialize() {
        assert!(serde_json::from_str::<MeshName>("\"../etc\"").is_err());
        assert_eq!(
            serde_json::from_str::<MeshName>("\"prod\"").unwrap(),
            MeshName::new("prod").unwrap()
        );
    }
}
