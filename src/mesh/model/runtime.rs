//! The interpreters of a service, and the servers from which a machine downloads them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Part of a version and therefore stored, so it may only gain optional fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Runtime {
    /// Not empty. A version is up to three numbers, separated by dots.
    pub versions: BTreeMap<Interpreter, String>,
    pub revision: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Interpreter {
    Python,
    Node,
}

impl Interpreter {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Python => "python",
            Self::Node => "node",
        }
    }
}

/// Base URLs without a trailing slash.
pub(crate) type RuntimeMirrors = BTreeMap<Interpreter, String>;
