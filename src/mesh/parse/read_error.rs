//! Converts serde errors into messages about the declaration.

use std::fmt;

use serde::de::{Expected, Unexpected};

use super::corrections;
use super::input::Input;
use crate::mesh::diagnostics::span::{Problem, Span};
use crate::mesh::diagnostics::without_secret_keys;
use crate::types::nearest;

/// Maximum number of characters of a value quoted in a message.
const MAX_QUOTED_CHARS: usize = 60;
const LIST: &str = "a list";
/// The hint for a string in place of a list, where the string cannot be shown.
pub(crate) const LIST_HINT: &str = "quote each element separately, like [\"a\", \"b\"]";
const BOOLEAN: &str = "`true` or `false`";
/// Similar names are no longer suggested after this many problems.
const MAX_SUGGESTIONS: usize = 20;

/// The error from one deserialization attempt, with the item to skip in the next.
#[derive(Debug)]
pub(crate) struct Error {
    kind: Box<ErrorKind>,
    span: Option<Span>,
    /// The offset of the innermost invalid key or element.
    pub skip: Option<usize>,
    /// The innermost invalid key.
    pub key: Option<Box<str>>,
    in_list: bool,
    /// The assignment that was probably meant.
    correction: Option<Box<str>>,
}

#[derive(Debug)]
enum ErrorKind {
    /// A message from a type's own validation.
    Rule(String),
    /// An unexpected type or value.
    Mismatch {
        found: String,
        expected: String,
    },
    /// An unknown enum variant.
    Variant {
        found: String,
        help: String,
    },
    Unknown {
        key: String,
        known: &'static [&'static str],
    },
    Missing(&'static str),
}

impl Error {
    fn new(kind: ErrorKind) -> Self {
        Self {
            kind: Box::new(kind),
            span: None,
            skip: None,
            key: None,
            in_list: false,
            correction: None,
        }
    }

    pub fn custom(message: &str) -> Self {
        Self::new(ErrorKind::Rule(message.to_owned()))
    }

    pub fn at(self, span: Span) -> Self {
        Self {
            span: Some(span),
            ..self
        }
    }

    /// Sets the span, unless a narrower one is already set.
    pub fn or_at(self, span: Span) -> Self {
        Self {
            span: self.span.or(Some(span)),
            ..self
        }
    }

    /// Sets the item to skip, unless a narrower one is already set.
    pub fn or_skip(self, start: usize) -> Self {
        Self {
            skip: self.skip.or(Some(start)),
            ..self
        }
    }

    /// Sets the key, unless a nested one is already set.
    pub fn or_key(mut self, key: &str) -> Self {
        if self.key.is_none() {
            self.key = Some(key.into());
        }
        self
    }

    /// Adds a correction if `input`, an entry of `table`, has the wrong type itself.
    pub fn or_correct(mut self, table: &str, input: Input<'_>) -> Self {
        if let ErrorKind::Mismatch { expected, .. } = &*self.kind
            && self.key.is_none()
            && !self.in_list
        {
            let correction = match (expected.as_str(), input.value.get_ref()) {
                (LIST, value) => corrections::as_list(table, input.name, value),
                ("a table", value) => corrections::as_table(input.name, value),
                (_, toml::de::DeValue::String(text))
                    if (table, input.name) == ("image", "port") =>
                {
                    corrections::container_port(text)
                }
                (_, toml::de::DeValue::Float(number)) if table == "env" => {
                    Some(format!("{} = \"{}\"", input.name, number.as_str()))
                }
                _ => None,
            };
            self.correction = correction.map(Box::from);
        }
        self
    }

    /// Marks the error as concerning a list element, unless a key inside the element is already set.
    pub fn in_list(mut self) -> Self {
        if self.key.is_none() {
            self.in_list = true;
        }
        self
    }

    /// Turns a type mismatch for an enum into an error that lists its variants.
    pub fn with_variants(mut self, known: &[&str]) -> Self {
        if let ErrorKind::Mismatch { found, .. } = &mut *self.kind {
            let found = std::mem::take(found);
            let help = list_variants(known);
            *self.kind = ErrorKind::Variant { found, help };
        }
        self
    }

    /// The required key, if this is a missing-key error.
    pub fn is_missing(&self) -> Option<&'static str> {
        match &*self.kind {
            ErrorKind::Missing(key) => Some(key),
            _ => None,
        }
    }

    /// Converts to a problem, located at `fallback` if the error has no span.
    pub fn problem(&self, fallback: Span) -> Problem {
        let span = self.span.unwrap_or(fallback);
        let subject = match (&self.key, self.in_list) {
            (Some(key), false) => format!("`{key}`"),
            (Some(key), true) => format!("an element of `{key}`"),
            (None, _) => "the value".to_owned(),
        };
        match &*self.kind {
            ErrorKind::Rule(rule) => Problem::bare(span, format!("{subject}: {rule}")),
            ErrorKind::Mismatch { found, expected } => Problem {
                help: match self.key.as_deref().and_then(example_for) {
                    Some(form) => Some(format!("write `{form}`")),
                    None if self.key.as_deref() == Some("nodes") && *expected == LIST => Some(
                        "write `node = \"atlas\"`, or `nodes = [\"atlas\", \"@eu\"]`".to_owned(),
                    ),
                    None if self.key.as_deref() == Some("node") && found == "a list" => {
                        Some("for several machines, use `nodes = [\"atlas\", \"@eu\"]`".to_owned())
                    }
                    None if found != "a string" => None,
                    None if *expected == BOOLEAN => self.key.as_deref().map(|key| {
                        format!("write `{key} = true` or `{key} = false`, without quotes")
                    }),
                    None if *expected == LIST => Some(LIST_HINT.to_owned()),
                    None => is_numeric(expected).then(|| "remove the quotes".to_owned()),
                },
                ..Problem::bare(span, format!("{subject} must be {expected}, not {found}"))
            }
            .corrected(self.correction.as_deref().map(str::to_owned)),
            ErrorKind::Variant { found, help } => {
                Problem::new(span, format!("{subject} cannot be {found}"), help.as_str())
            }
            ErrorKind::Unknown { key, known } => Problem::new(
                span,
                format!("unknown key `{key}`"),
                known_keys(key, known.iter().copied()),
            ),
            ErrorKind::Missing(key) => missing_key(span, key),
        }
    }
}

fn is_numeric(expected: &str) -> bool {
    let begins = ["an integer", "a non-negative integer", "a number", "a port"];
    begins.iter().any(|begins| expected.starts_with(begins))
}

/// An example for a key that takes a list of tables but is easily mistaken for a string.
fn example_for(key: &str) -> Option<&'static str> {
    match key {
        "recipients" => Some("recipients = [{ name = \"maria\", key = \"age1…\" }]"),
        _ => None,
    }
}

pub(crate) fn missing_key(span: Span, key: &str) -> Problem {
    Problem::new(
        span,
        format!("missing key `{key}`"),
        match key {
            // Only the kind `custom` needs these.
            "load" | "check" => format!(
                "add `{key} = [\"sh\", \"{{release}}/x.sh\", \"{key}\"]`: a command that reads the grant list from \
                 standard input"
            ),
            "template" => {
                format!(
                    "add `template = \"x.j2\"`: the grant list template, relative to mesh.toml; a server without accounts \
                 needs only {}",
                    crate::kinds::Custom::CALLEE_EXAMPLE
                )
            }
            _ => format!("add `{key} = …`"),
        },
    )
}

/// The hint for an unknown key: the most similar key, or else all valid keys.
pub(crate) fn known_keys<'a>(
    unknown: &str,
    known: impl Iterator<Item = &'a str> + Clone,
) -> String {
    match nearest(unknown, known.clone()) {
        Some(near) => format!("did you mean `{near}`?"),
        None => match listed(known.map(|key| format!("`{key}`")).collect(), "and") {
            keys if keys.is_empty() => "this table takes no keys".to_owned(),
            keys => format!("valid keys: {keys}"),
        },
    }
}

/// The most similar of possibly many names. Skipped once there are many problems, because each search is linear.
pub(crate) fn nearest_of_many<'a>(
    unknown: &str,
    names: impl Iterator<Item = &'a str>,
    problems: usize,
) -> Option<String> {
    (problems < MAX_SUGGESTIONS)
        .then(|| nearest(unknown, names))
        .flatten()
}

fn variant_hint(unknown: &str, known: &[&str]) -> String {
    match nearest(unknown, known.iter().copied()) {
        Some(near) => format!("did you mean \"{near}\"?"),
        None => list_variants(known),
    }
}

fn list_variants(known: &[&str]) -> String {
    let words = known.iter().map(|word| format!("\"{word}\""));
    format!("expected {}", listed(words.collect(), "or"))
}

/// `a, b and c`.
pub(crate) fn listed(words: Vec<String>, and: &str) -> String {
    match words.split_last() {
        None => String::new(),
        Some((last, [])) => last.clone(),
        Some((last, first)) => format!("{} {and} {last}", first.join(", ")),
    }
}

/// Quotes and truncates a string, masking secret keys and escaping control characters.
pub(crate) fn quoted(text: &str) -> String {
    let text = without_secret_keys(text);
    let mut short: String = text.chars().take(MAX_QUOTED_CHARS).collect();
    if short.len() < text.len() {
        short.push('…');
    }
    format!("{short:?}")
}

fn found(unexpected: &Unexpected<'_>) -> String {
    match unexpected {
        Unexpected::Bool(value) => value.to_string(),
        Unexpected::Unsigned(number) => number.to_string(),
        Unexpected::Signed(number) => number.to_string(),
        Unexpected::Float(number) => number.to_string(),
        // The value may be a secret. If not, the excerpt shows it.
        Unexpected::Str(_) => "a string".to_owned(),
        Unexpected::Seq => "a list".to_owned(),
        Unexpected::Map => "a table".to_owned(),
        Unexpected::Other(other) => (*other).to_owned(),
        other => other.to_string(),
    }
}

fn expected(expected: &dyn Expected) -> String {
    let words = expected.to_string();
    match words.as_str() {
        "a string" | "str" => "a string".to_owned(),
        "a boolean" => BOOLEAN.to_owned(),
        "a sequence" => LIST.to_owned(),
        "a map" => "a table".to_owned(),
        "u8" => "an integer from 0 to 255".to_owned(),
        "u16" => "an integer from 0 to 65535".to_owned(),
        "u32" | "u64" | "usize" => "a non-negative integer".to_owned(),
        "i8" | "i16" | "i32" | "i64" => "an integer".to_owned(),
        "f32" | "f64" => "a number".to_owned(),
        other if other.starts_with("struct ") => "a table".to_owned(),
        other if other.starts_with("tuple ") => LIST.to_owned(),
        _ => words,
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.problem(Span::new(0, 0..0)).message)
    }
}

impl std::error::Error for Error {}

impl serde::de::Error for Error {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::new(ErrorKind::Rule(message.to_string()))
    }

    fn invalid_type(unexpected: Unexpected<'_>, expecting: &dyn Expected) -> Self {
        Self::new(ErrorKind::Mismatch {
            found: found(&unexpected),
            expected: expected(expecting),
        })
    }

    fn invalid_value(unexpected: Unexpected<'_>, expecting: &dyn Expected) -> Self {
        Self::invalid_type(unexpected, expecting)
    }

    fn invalid_length(length: usize, expecting: &dyn Expected) -> Self {
        Self::new(ErrorKind::Mismatch {
            found: format!("{length} elements"),
            expected: expected(expecting),
        })
    }

    fn unknown_variant(variant: &str, known: &'static [&'static str]) -> Self {
        Self::new(ErrorKind::Variant {
            found: quoted(variant),
            help: variant_hint(variant, known),
        })
    }

    fn unknown_field(key: &str, known: &'static [&'static str]) -> Self {
        Self::new(ErrorKind::Unknown {
            key: key.to_owned(),
            known,
        })
    }

    fn missing_field(key: &'static str) -> Self {
        Self::new(ErrorKind::Missing(key))
    }
}
