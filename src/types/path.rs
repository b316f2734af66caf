//! Paths inside a release, and absolute paths on a machine.
//!
//! Paths are written to the receiving script's line-based lists and unpacked by `tar` as root. They therefore cannot
//! contain empty, `.` or `..` components, control characters (a newline could forge a list entry) or backslashes (which
//! `sha256sum` escapes). Spaces, quotes and leading dashes are safe, because the script quotes paths and prefixes `./`.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::nearest;

/// A path length supported by all file systems and by `tar` with long-name headers.
const MAX_BYTES: usize = 1024;
/// `NAME_MAX`.
const MAX_COMPONENT_BYTES: usize = 255;

/// An invalid path.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PathError {
    /// The path is empty or just `/`.
    #[error("a path cannot be empty")]
    Empty,
    /// `..`, `.`, or two slashes in a row.
    #[error("a path cannot contain an empty, '.' or '..' component")]
    Part,
    /// A control character or a backslash.
    #[error("a path cannot contain control characters or backslashes")]
    Character,
    /// The path or one of its components is too long.
    #[error(
        "path too long: the limit is {MAX_BYTES} bytes, and {MAX_COMPONENT_BYTES} per component"
    )]
    TooLong,
    /// An absolute path where a relative one is required, or the reverse.
    #[error("{0}")]
    Root(&'static str),
}

/// Accepts most valid paths. The loop has no branch, so that it is vectorised.
fn is_plain(path: &[u8]) -> bool {
    let [first, rest @ ..] = path else {
        return false;
    };
    let may_follow = |before: u8, byte: u8| {
        (byte.wrapping_sub(b' ') < 95)
            & (byte != b'\\')
            & !((before == b'/') & ((byte == b'/') | (byte == b'.')))
    };
    path.len() <= MAX_COMPONENT_BYTES
        && !path.ends_with(b"/")
        && path
            .iter()
            .zip(rest)
            .fold(may_follow(b'/', *first), |all, (before, byte)| {
                all & may_follow(*before, *byte)
            })
}

fn check(relative: &str) -> Result<(), PathError> {
    if is_plain(relative.as_bytes()) {
        Ok(())
    } else {
        check_components(relative)
    }
}

fn check_components(relative: &str) -> Result<(), PathError> {
    if relative.is_empty() {
        return Err(PathError::Empty);
    }
    if relative.chars().any(|c| c.is_control() || c == '\\') {
        return Err(PathError::Character);
    }
    let (mut is_long, mut has_invalid_part) = (relative.len() > MAX_BYTES, false);
    for part in relative.split('/') {
        is_long |= part.len() > MAX_COMPONENT_BYTES;
        has_invalid_part |= matches!(part, "" | "." | "..");
    }
    match (is_long, has_invalid_part) {
        (true, _) => Err(PathError::TooLong),
        (false, true) => Err(PathError::Part),
        (false, false) => Ok(()),
    }
}

macro_rules! path {
    ($(#[$doc:meta])* $name:ident, $strip:expr, $invalid:literal) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
        #[serde(try_from = "String")]
        pub struct $name(String);

        impl Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }

        impl $name {
            /// Parses a path.
            pub fn new(text: &str) -> Result<Self, PathError> {
                Self::try_from(text.to_owned())
            }

            /// Converts a string to a path without copying.
            pub fn of(text: String) -> Result<Self, (PathError, String)> {
                let strip: fn(&str) -> Option<&str> = $strip;
                let checked = strip(&text).ok_or(PathError::Root($invalid)).and_then(check);
                match checked {
                    Ok(()) => Ok(Self(text)),
                    Err(error) => Err((error, text)),
                }
            }

            /// The path as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }

            /// Appends a relative path.
            pub fn join(&self, below: &str) -> Result<Self, PathError> {
                check(below)?;
                Self::try_from(format!("{}/{below}", self.0))
            }
        }

        impl TryFrom<String> for $name {
            type Error = PathError;
            fn try_from(text: String) -> Result<Self, PathError> {
                Self::of(text).map_err(|(error, _)| error)
            }
        }

        impl std::str::FromStr for $name {
            type Err = PathError;
            fn from_str(text: &str) -> Result<Self, PathError> {
                Self::new(text)
            }
        }

        impl From<$name> for String {
            fn from(path: $name) -> String {
                path.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        $crate::types::inline_schema!($name, { "type": "string", "minLength": 1, "maxLength": MAX_BYTES });
    };
}

path!(
    /// A path relative to a release, or to a service's directory in a release.
    ReleasePath,
    |text| if text.starts_with('/') {
        None
    } else {
        Some(text)
    },
    "a path in a release must be relative"
);
path!(
    /// An absolute path on a machine.
    AbsolutePath,
    |text| text.strip_prefix('/'),
    "an absolute path must start with /"
);

/// A path on a machine: absolute, or relative to the file that refers to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum MachinePath {
    /// Relative to the directory of the referring file.
    Beside(ReleasePath),
    /// An absolute path.
    At(AbsolutePath),
}

impl MachinePath {
    /// The path as text.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Beside(path) => path.as_str(),
            Self::At(path) => path.as_str(),
        }
    }
}

impl TryFrom<String> for MachinePath {
    type Error = PathError;
    fn try_from(text: String) -> Result<Self, PathError> {
        if text.starts_with('/') {
            AbsolutePath::try_from(text).map(Self::At)
        } else {
            ReleasePath::try_from(text).map(Self::Beside)
        }
    }
}

impl From<MachinePath> for String {
    fn from(path: MachinePath) -> String {
        path.as_str().to_owned()
    }
}

/// Strips a leading `bindings/` (the directory of a service's credentials) or a misspelling of it. `None` if the path
/// starts with neither.
pub fn below_bindings(path: &str) -> Option<&str> {
    let (directory, below) = path.split_once('/')?;
    nearest(directory, ["bindings"].into_iter()).map(|_| below)
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn the_fast_path_agrees_with_the_full_check(path in r"[a/.]{0,5}[\\\x1f ~\x7f\u{85}é]?[a/.]{0,3}|a{254,257}") {
            proptest::prop_assert_eq!(check(&path), check_components(&path));
        }
    }

    #[test]
    fn unusual_paths_are_accepted_and_unsafe_paths_rejected() {
        for good in ["a", "a/b c/d'e\"f", "-rf", "ünï/✓", "...", "a/.hidden"] {
            assert_eq!(ReleasePath::new(good).unwrap().as_str(), good);
            assert!(AbsolutePath::new(&format!("/{good}")).is_ok());
        }
        assert_eq!(ReleasePath::new(""), Err(PathError::Empty));
        assert_eq!(AbsolutePath::new("/"), Err(PathError::Empty));
        for part in ["..", "a/../b", "a//b", "./a", "a/"] {
            assert_eq!(ReleasePath::new(part), Err(PathError::Part), "{part}");
        }
        for character in ["a\nb", "a\\b", "a\u{7f}", "\u{85}"] {
            assert_eq!(ReleasePath::new(character), Err(PathError::Character));
        }
        assert!(matches!(ReleasePath::new("/etc"), Err(PathError::Root(_))));
        assert!(matches!(AbsolutePath::new("etc"), Err(PathError::Root(_))));
        assert_eq!(ReleasePath::new(&"a".repeat(256)), Err(PathError::TooLong));
    }
}
