//! The URL of a binding, and the consumer options `scheme` and `query`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::kinds::name::{NameError, all, text};
use crate::kinds::percent::{encode, encode_parameter};
use crate::kinds::{Connection, WantValue};

/// The CA bundle of Debian, Ubuntu, Alpine and Arch.
const SYSTEM_CA_FILE: &str = "/etc/ssl/certs/ca-certificates.crt";

text!(
    /// A URL scheme.
    Scheme,
    "^[A-Za-z][A-Za-z0-9+._-]{0,63}$",
    "a scheme must be 1 to 64 letters, digits and characters of +._-, starting with a letter and without \"://\"",
    |text| all(text, 64, |b| b.is_ascii_alphanumeric()
        || b"+._-".contains(&b))
        && text.starts_with(|c: char| c.is_ascii_alphabetic())
);
text!(
    /// The name of a query parameter.
    ParameterName,
    "^[A-Za-z0-9_.-]{1,64}$",
    "a query parameter name must be 1 to 64 letters, digits, underscores, dots and hyphens",
    |text| all(text, 64, |b| b.is_ascii_alphanumeric()
        || b"_.-".contains(&b))
);

pub(crate) type Query = BTreeMap<ParameterName, WantValue>;

/// The parts of a URL that differ between clients.
pub(crate) struct UrlForm {
    scheme: String,
    query: Vec<(String, String)>,
}

impl UrlForm {
    pub(crate) fn new(scheme: &str) -> Self {
        Self {
            scheme: scheme.to_owned(),
            query: Vec::new(),
        }
    }

    /// Adds a parameter, replacing one of the same name. An empty value only removes it.
    pub(crate) fn with(mut self, name: &str, value: impl Into<String>) -> Self {
        self.query.retain(|(other, _)| other != name);
        let value = value.into();
        if !value.is_empty() {
            self.query.push((name.to_owned(), value));
        }
        self
    }

    /// Applies the consumer's own settings. `{ca}` in a value stands for the file of the trusted CAs.
    pub(crate) fn customized(
        mut self,
        scheme: Option<&Scheme>,
        query: &Query,
        to: &Connection,
    ) -> Self {
        if let Some(scheme) = scheme {
            scheme.as_str().clone_into(&mut self.scheme);
        }
        query.iter().fold(self, |form, (name, value)| {
            let value = match value {
                WantValue::Text(text) => text.replace("{ca}", &ca_file(to)),
                WantValue::Whole(number) => number.to_string(),
                WantValue::Truth(truth) => truth.to_string(),
            };
            form.with(name.as_str(), value)
        })
    }

    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        let found = self.query.iter().find(|(other, _)| other == name);
        found.map(|(_, value)| value.as_str())
    }

    /// The URL for `location`, which is the part between the scheme and the query.
    pub(crate) fn render(&self, location: &str) -> String {
        let mut url = format!("{}://{location}", self.scheme);
        for (index, (name, value)) in self.query.iter().enumerate() {
            url.push(if index == 0 { '?' } else { '&' });
            url.extend([&encode(name), "=", &encode_parameter(value)]);
        }
        url
    }
}

/// The path of the `certificates` entry, if a CA is declared. It is relative to the binding's directory if the
/// machine is unknown.
pub(crate) fn declared_ca_file(to: &Connection) -> Option<String> {
    let directory = to.directory.as_deref().unwrap_or(".");
    to.ca.as_ref().map(|_| format!("{directory}/certificates"))
}

/// The file of the trusted CAs, for clients that have no default.
pub(crate) fn ca_file(to: &Connection) -> String {
    declared_ca_file(to).unwrap_or_else(|| SYSTEM_CA_FILE.to_owned())
}
