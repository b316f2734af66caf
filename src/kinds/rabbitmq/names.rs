//! Validated vhost names and permissions.
//!
//! A vhost name appears in URIs, in messages and in JSON that `admit.sh` parses with shell tools, so quotes,
//! backslashes and control characters are rejected.

use std::fmt;

use serde::{Deserialize, Serialize};

/// RabbitMQ's default vhost.
pub(super) const DEFAULT: &str = "/";
/// The limit of an AMQP 0-9-1 short string, in bytes.
const MAX_VHOST_BYTES: usize = 255;
/// In bytes: generous for a hand-written expression, and well within the broker's limits.
const MAX_PERMISSION_BYTES: usize = 1024;

/// An invalid vhost name or permission.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WantError {
    #[error("the vhost name is empty")]
    VhostEmpty,
    #[error("the vhost name has {0} bytes; the limit is {MAX_VHOST_BYTES}")]
    VhostTooLong(usize),
    /// A slash in a name other than `/`.
    #[error("a vhost name must not contain '/', except for the default vhost \"/\"")]
    VhostSlash,
    #[error(
        "a vhost name must not contain quotes, backslashes or control characters, or start or end with a space"
    )]
    VhostCharacter,
    #[error("the default vhost \"/\" requires existing = true")]
    DefaultVhost,
    #[error("the permission has {0} bytes; the limit is {MAX_PERMISSION_BYTES}")]
    PermissionTooLong(usize),
    #[error("a permission must be a regular expression on one line, without control characters")]
    PermissionCharacter,
}

/// A vhost name: `/`, or 1 to 255 bytes without slashes, quotes, backslashes or control characters.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Vhost(String);

impl Vhost {
    /// Parses a vhost's name.
    pub fn new(text: &str) -> Result<Self, WantError> {
        if text.is_empty() {
            return Err(WantError::VhostEmpty);
        }
        if text.len() > MAX_VHOST_BYTES {
            return Err(WantError::VhostTooLong(text.len()));
        }
        if text.contains('/') && text != DEFAULT {
            return Err(WantError::VhostSlash);
        }
        if text
            .chars()
            .any(|c| c.is_control() || matches!(c, '"' | '\'' | '\\'))
            || text.trim() != text
        {
            return Err(WantError::VhostCharacter);
        }
        Ok(Self(text.to_owned()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for Vhost {
    type Error = WantError;
    fn try_from(text: String) -> Result<Self, WantError> {
        Self::new(&text)
    }
}

impl From<Vhost> for String {
    fn from(vhost: Vhost) -> String {
        vhost.0
    }
}

impl fmt::Display for Vhost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

crate::types::inline_schema!(Vhost, {
    "type": "string",
    "pattern": "^(/|[^/\"'\\\\]+)$",
    "maxLength": MAX_VHOST_BYTES
});

/// A PCRE regular expression over queue and exchange names. The empty expression permits nothing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Permission(smol_str::SmolStr);

impl Permission {
    /// Parses a permission. The load script has the broker compile the expression before any change.
    pub fn new(text: &str) -> Result<Self, WantError> {
        if text.len() > MAX_PERMISSION_BYTES {
            return Err(WantError::PermissionTooLong(text.len()));
        }
        if text.chars().any(char::is_control) {
            return Err(WantError::PermissionCharacter);
        }
        Ok(Self(text.into()))
    }

    /// The permission that matches every name.
    pub fn all() -> Self {
        Self(smol_str::SmolStr::new_static(".*"))
    }

    /// The expression as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub(super) fn is_all(&self) -> bool {
        *self == Self::all()
    }
}

impl Default for Permission {
    fn default() -> Self {
        Self::all()
    }
}

impl TryFrom<String> for Permission {
    type Error = WantError;
    fn try_from(text: String) -> Result<Self, WantError> {
        Self::new(&text)
    }
}

impl From<Permission> for String {
    fn from(permission: Permission) -> String {
        permission.0.into()
    }
}

crate::types::inline_schema!(Permission, {
    "type": "string",
    "default": ".*",
    "maxLength": MAX_PERMISSION_BYTES
});
