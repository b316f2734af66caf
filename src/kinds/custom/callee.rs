//! A *callee*: a custom provider without accounts, whose consumers get only its address.
//!
//! A reserved template path marks it, also in stored manifests. Its consumers still have provisions and grants,
//! from which the rules derive the order of starts and moves. Their secrets reach no machine.

use std::collections::BTreeMap;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use super::{BindingType, Custom, EntryName, Extension, Inline, Variable};
use crate::types::{Command, ReleasePath};

const RESERVED_TEMPLATE: &str = ".grid/no-accounts";
/// The entries and variables that a callee's binding lacks.
const CREDENTIALS: [&str; 2] = ["username", "password"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CalleeSettings {
    #[serde(default, rename = "type")]
    binding_type: BindingType,
    uri: Option<Inline>,
    #[serde(default)]
    entries: BTreeMap<EntryName, Inline>,
    #[serde(default)]
    env: BTreeMap<Variable, Inline>,
}

impl Custom {
    /// A provider has all of these keys, or is a callee.
    pub(crate) const ACCOUNT_KEYS: [&str; 3] = ["template", "load", "check"];
    /// For hints.
    pub(crate) const CALLEE_EXAMPLE: &str = "`provides = { kind = \"custom\", port = PORT }`";

    pub(crate) fn read_callee<'de, D: Deserializer<'de>>(table: D) -> Result<Self, D::Error> {
        let settings = CalleeSettings::deserialize(table)?;
        let nothing = Command::new(vec!["true".to_owned()]).map_err(D::Error::custom)?;
        Ok(Self {
            template: ReleasePath::new(RESERVED_TEMPLATE).map_err(D::Error::custom)?,
            extension: Extension::default(),
            load: nothing.clone(),
            check: nothing,
            binding_type: settings.binding_type,
            uri: settings.uri,
            entries: settings.entries,
            env: settings.env,
        })
    }

    pub(crate) fn is_callee(&self) -> bool {
        self.template.as_str() == RESERVED_TEMPLATE
    }

    /// Whether the binding has the entry or variable `name`.
    pub(super) fn binds(&self, name: &str) -> bool {
        !self.is_callee() || !CREDENTIALS.contains(&name)
    }
}
