//! `<consumer>.env`, for `EnvironmentFile=` and for `.` in a shell.

use std::collections::BTreeMap;

use zeroize::Zeroizing;

use crate::kinds::{Binding, Entry};
use crate::types::ServiceName;

/// The longest line that Docker reads, with its newline.
const MAX_DOCKER_LINE_BYTES: usize = 64 * 1024;

/// A variable that cannot be written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EnvironmentError {
    /// The value contains a control character, which systemd and shells parse differently.
    #[error("variable {name} of the binding to {provider} contains a control character")]
    ControlCharacter { name: String, provider: ServiceName },
    /// Two bindings define the same variable, even after prefixing.
    #[error(
        "the bindings to {} and to {} both define variable {name}: rename one with `env` in `consumes`, or in a custom provider's `provides.env`",
        providers.0,
        providers.1
    )]
    Ambiguous {
        name: String,
        providers: Box<(ServiceName, ServiceName)>,
    },
}

/// Each variable of `bindings`, with its provider and its name in the file. A name shared by several bindings gets a
/// provider prefix, as in `BROKER_AMQP_URL`.
pub(crate) fn variables(
    bindings: &BTreeMap<ServiceName, Binding>,
) -> Vec<(&ServiceName, &Entry, String)> {
    let mut count: BTreeMap<&str, usize> = BTreeMap::new();
    for entry in bindings.values().flat_map(|binding| &binding.env) {
        *count.entry(entry.name.as_str()).or_default() += 1;
    }
    let mut variables = Vec::new();
    for (provider, binding) in bindings {
        for entry in &binding.env {
            let is_shared = count.get(entry.name.as_str()).is_some_and(|n| *n > 1);
            let name = if is_shared {
                prefixed(provider, &entry.name)
            } else {
                entry.name.clone()
            };
            variables.push((provider, entry, name));
        }
    }
    variables
}

/// Renders the file, or returns `None` if no binding has a variable.
pub fn write(
    bindings: &BTreeMap<ServiceName, Binding>,
) -> Result<Option<Zeroizing<String>>, EnvironmentError> {
    let mut lines: BTreeMap<String, (&ServiceName, Zeroizing<String>)> = BTreeMap::new();
    for (provider, entry, name) in variables(bindings) {
        let value = entry.value.expose();
        if value.chars().any(char::is_control) {
            return Err(EnvironmentError::ControlCharacter {
                name,
                provider: provider.clone(),
            });
        }
        if let Some((other, _)) = lines.get(&name) {
            return Err(EnvironmentError::Ambiguous {
                name,
                providers: Box::new(((*other).clone(), provider.clone())),
            });
        }
        lines.insert(name, (provider, quote(value)));
    }
    if lines.is_empty() {
        return Ok(None);
    }
    let length = lines
        .iter()
        .map(|(name, (_, value))| name.len() + value.len() + 2)
        .sum();
    let mut text = Zeroizing::new(String::with_capacity(length));
    for (name, (_, value)) in lines {
        text.extend([&name, "=", &value, "\n"]);
    }
    Ok(Some(text))
}

/// Adds a variable, which overrides an earlier one of the same name.
pub(super) fn append(text: &mut String, name: &str, value: &str) {
    text.extend([name, "=", &quote(value), "\n"]);
}

/// A rendered file, for `docker --env-file`, which takes each value literally up to the end of its line.
#[derive(Default)]
pub(super) struct DockerFile {
    pub plain: Zeroizing<String>,
    /// The variables that this format cannot hold, and their lines in the original form.
    pub other_names: Vec<String>,
    pub others: Zeroizing<String>,
}

pub(super) fn for_docker(mut text: &str) -> DockerFile {
    let mut file = DockerFile::default();
    while let Some((name, rest)) = text.split_once('=') {
        let (mut value, mut chars, mut is_quoted) = (
            Zeroizing::new(String::with_capacity(rest.len())),
            rest.chars(),
            false,
        );
        while let Some(c) = chars.next() {
            match c {
                '"' => is_quoted = !is_quoted,
                '\\' => value.extend(chars.next()),
                '\n' if !is_quoted => break,
                _ => value.push(c),
            }
        }
        if value.contains(['\n', '\r']) || name.len() + value.len() + 2 > MAX_DOCKER_LINE_BYTES {
            append(&mut file.others, name, &value);
            file.other_names.push(name.to_owned());
        } else {
            file.plain.extend([name, "=", &value, "\n"]);
        }
        text = chars.as_str();
    }
    file
}

/// Prefixes `name` with its provider. The result never starts with a digit: a shell would run such a line as a command
/// and print the secret in its error.
fn prefixed(provider: &ServiceName, name: &str) -> String {
    let prefix = provider.as_str().to_uppercase().replace('-', "_");
    let digit = prefix.starts_with(|c: char| c.is_ascii_digit());
    format!("{}{prefix}_{name}", if digit { "_" } else { "" })
}

/// Double-quotes `value` if needed, in a form that systemd and shells parse alike.
fn quote(value: &str) -> Zeroizing<String> {
    let plain = |c: char| c.is_ascii_alphanumeric() || "_-./:@%+,=?&".contains(c);
    if !value.is_empty() && value.chars().all(|c| plain(c) && c != '&') {
        return Zeroizing::new(value.to_owned());
    }
    Zeroizing::new(["\"", &escape(value), "\""].concat())
}

/// The text that stands for `value` between double quotes.
pub(crate) fn escape(value: &str) -> Zeroizing<String> {
    let mut escaped = Zeroizing::new(String::with_capacity(value.len().saturating_mul(2)));
    for c in value.chars() {
        if matches!(c, '"' | '\\' | '$' | '`') {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    fn binding(name: &str, value: &str) -> Binding {
        Binding {
            entries: vec![],
            env: vec![Entry::secret(name, value)],
        }
    }

    fn name(name: &str) -> ServiceName {
        ServiceName::new(name).unwrap()
    }

    #[test]
    fn variable_gets_provider_prefix_only_when_shared() {
        let one = BTreeMap::from([(name("broker"), binding("AMQP_URL", "amqp://u:p@h:1/v"))]);
        assert_eq!(
            write(&one).unwrap().unwrap().as_str(),
            "AMQP_URL=amqp://u:p@h:1/v\n"
        );
        let two = BTreeMap::from([
            (name("broker"), binding("AMQP_URL", "a")),
            (name("east-broker"), binding("AMQP_URL", "b c$")),
        ]);
        assert_eq!(
            write(&two).unwrap().unwrap().as_str(),
            "BROKER_AMQP_URL=a\nEAST_BROKER_AMQP_URL=\"b c\\$\"\n"
        );
        assert!(write(&BTreeMap::new()).unwrap().is_none());
    }

    #[test]
    fn provider_prefix_with_leading_digit_gets_underscore() {
        let two = BTreeMap::from([
            (name("1st-broker"), binding("AMQP_URL", "a")),
            (name("2nd-broker"), binding("AMQP_URL", "b")),
        ]);
        let text = write(&two).unwrap().unwrap();
        assert_eq!(
            text.as_str(),
            "_1ST_BROKER_AMQP_URL=a\n_2ND_BROKER_AMQP_URL=b\n"
        );
    }

    #[test]
    fn colliding_variable_names_are_rejected() {
        let both = |provider: &str| {
            let mut both = binding("URL", provider);
            both.env.push(Entry::secret("EU_URL", provider));
            (name(provider), both)
        };
        let error = write(&BTreeMap::from([both("db"), both("db-eu")])).unwrap_err();
        assert!(
            error.to_string().contains("both define variable DB_EU_URL"),
            "{error}"
        );
    }

    #[test]
    fn a_value_with_a_newline_is_refused_without_being_printed() {
        let wrong = BTreeMap::from([(name("broker"), binding("AMQP_URL", "hunter2\nX=1"))]);
        let error = write(&wrong).unwrap_err().to_string();
        assert!(error.contains("AMQP_URL") && !error.contains("hunter2"));
    }
}
