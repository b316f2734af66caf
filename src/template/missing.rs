//! Finds the first undefined name in a failed template, and the names available in its place.
//!
//! The template is rendered once more over values that record failed lookups, which works at any depth and through aliases.
//! A computed key may be a secret, so a requested key is reported only if it appears in the template's source.

mod callables;
mod hyphens;
mod lookups;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use minijinja::value::Value;
use minijinja::{Environment, ErrorKind};

use self::hyphens::hyphenated;
use self::lookups::{LookupLog, RecordingValue, Step};
use super::blocks::loop_variables;
use super::formatter::{KeyLister, keys_of, list_names};
use crate::types::nearest;

/// The shortest shared prefix or suffix that makes a name a suggestion.
const MIN_AFFIX: usize = 3;

/// The kind of an undefined name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NameKind {
    /// A variable, attribute or key.
    Value,
    /// A filter, `x | name`.
    Filter,
    /// A test, `x is name`.
    Test,
    /// A function, `name(…)`.
    Function,
}

impl NameKind {
    /// The kind of name that `error` reports as undefined.
    fn of(error: &minijinja::Error) -> Option<Self> {
        match error.kind() {
            ErrorKind::UndefinedError => Some(Self::Value),
            ErrorKind::UnknownFilter => Some(Self::Filter),
            ErrorKind::UnknownTest => Some(Self::Test),
            ErrorKind::UnknownFunction => Some(Self::Function),
            _ => None,
        }
    }

    /// The engine's error for an undefined name of this kind.
    pub(super) fn error(self) -> ErrorKind {
        match self {
            Self::Value => ErrorKind::UndefinedError,
            Self::Filter => ErrorKind::UnknownFilter,
            Self::Test => ErrorKind::UnknownTest,
            Self::Function => ErrorKind::UnknownFunction,
        }
    }
}

/// An undefined name that a template used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndefinedName {
    pub sort: NameKind,
    /// The parent value in template syntax; `None` for a top-level name.
    pub of: Option<String>,
    pub name: String,
    /// The names available in its place.
    pub there: Vec<String>,
    /// The byte range of the use in the template.
    pub at: Range<usize>,
}

impl UndefinedName {
    /// The name that was likely meant.
    pub fn meant(&self) -> Option<String> {
        let names = || self.there.iter().map(String::as_str);
        let requested = self.name.as_str();
        let qualified = names().find(|name| {
            self.of.is_none()
                && name
                    .split_once('.')
                    .is_some_and(|(_, key)| key == requested)
        });
        qualified
            .map(str::to_owned)
            .or_else(|| nearest(requested, names()))
            .or_else(|| {
                let similar = |name: &&str| {
                    let (short, long) = if requested.len() < name.len() {
                        (requested, *name)
                    } else {
                        (*name, requested)
                    };
                    short.len() >= MIN_AFFIX && (long.starts_with(short) || long.ends_with(short))
                };
                let mut similar = names().filter(similar);
                let first = similar.next()?;
                similar.next().is_none().then(|| first.to_owned())
            })
    }
}

impl fmt::Display for UndefinedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.of {
            // The key exists, but its hyphen was parsed as a minus.
            Some(of) if self.there.contains(&self.name) => {
                return write!(
                    f,
                    "`{of}.{}` is parsed as a subtraction; use `{}`",
                    self.name,
                    member(of, &self.name)
                );
            }
            Some(of) => write!(f, "`{of}` has no `{}`", self.name)?,
            None => write!(f, "`{}` is not defined", self.name)?,
        }
        let meant = self.meant();
        match (self.sort, &self.of) {
            // The full list is long, and a suggestion makes it unnecessary.
            (NameKind::Filter | NameKind::Test, _) if meant.is_some() => {}
            (NameKind::Filter | NameKind::Test, _) => {
                write!(f, "; available: {}", self.there.join(", "))?
            }
            (_, None) if self.there.is_empty() => {}
            _ if self.there.is_empty() => f.write_str("; it is empty")?,
            _ => write!(f, "; available: {}", list_names(&self.there))?,
        }
        match (meant, &self.of) {
            (Some(meant), Some(of)) if !is_identifier(&meant) => {
                write!(f, "; did you mean `{}`?", member(of, &meant))
            }
            (Some(meant), _) => write!(f, "; did you mean `{meant}`?"),
            (None, _) => Ok(()),
        }
    }
}

/// Whether a template may write a name after a dot.
fn is_identifier(name: &str) -> bool {
    name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// The template syntax for a member: `a.b` or `a["b-c"]`.
fn member(of: &str, name: &str) -> String {
    if is_identifier(name) {
        format!("{of}.{name}")
    } else {
        format!("{of}[\"{name}\"]")
    }
}

/// An undefined name and its location.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocatedName {
    pub template: String,
    /// The line, counted from 1.
    pub line: Option<usize>,
    pub missing: UndefinedName,
}

/// The root cause of an error, such as the error inside an included template.
pub fn innermost(error: &minijinja::Error) -> &minijinja::Error {
    let source = std::error::Error::source(error);
    match source.and_then(|source| source.downcast_ref::<minijinja::Error>()) {
        Some(inner) => innermost(inner),
        None => error,
    }
}

/// The undefined name that caused `error`: one item, or none if the cause was different. `template` returns the name and source
/// of the template an error belongs to; `render` repeats the rendering.
pub fn missing(
    error: &minijinja::Error,
    engine: &Environment<'static>,
    context: &Value,
    names: KeyLister,
    template: impl Fn(&minijinja::Error) -> (String, String),
    render: impl Fn(&Environment<'static>, Value) -> Result<String, minijinja::Error>,
) -> Vec<LocatedName> {
    let log = Arc::new(LookupLog::default());
    let mut engine = engine.clone();
    // Only in debug mode does the engine name an undefined value that was passed to a filter.
    engine.set_debug(true);
    let root = RecordingValue {
        value: context.clone(),
        path: Arc::default(),
        log: Arc::clone(&log),
    };
    let repeated = render(&engine, Value::from_object(root))
        .map(zeroize::Zeroizing::new)
        .err();
    let error = innermost(error);
    let error = repeated
        .as_ref()
        .map(innermost)
        .filter(|repeated| repeated.kind() == error.kind() && repeated.range() == error.range())
        .unwrap_or(error);
    let (template, source) = template(error);
    // The engine looks for a global function such as `range` in the context first.
    log.failures().retain(|lookup| {
        !lookup.path.is_empty() || engine.globals().all(|(name, _)| name != lookup.key)
    });
    let lookup = hyphenated(error, &source, &log).or_else(|| log.cause_of(error, &source));
    let missing = match lookup {
        Some((lookup, at)) => {
            let mut there = keys_of(&lookup.value, names);
            if lookup.path.is_empty() {
                there.extend(loop_variables(&source, at.start));
                let has_key = |parent: &&str| {
                    context
                        .get_attr(parent)
                        .is_ok_and(|value| keys_of(&value, names).contains(&lookup.key))
                };
                there.extend(
                    ["vars", "node", "secrets", "service"]
                        .into_iter()
                        .find(has_key)
                        .map(|parent| member(parent, &lookup.key)),
                );
            }
            let of = (!lookup.path.is_empty()).then(|| redacted_path(&lookup.path, &source));
            Some(UndefinedName {
                sort: NameKind::Value,
                of,
                name: lookup.key,
                there,
                at,
            })
        }
        None => match NameKind::of(error) {
            Some(NameKind::Value) => named_by_engine(error, &source),
            sort => sort.and_then(|sort| callables::missing(sort, error, &engine, &source)),
        },
    };
    let Some(mut missing) = missing else {
        return Vec::new();
    };
    let (source, at) = super::guards::remove(&source, &missing.at);
    missing.at = super::header::original_range(&source, &at).unwrap_or(at);
    vec![LocatedName {
        template,
        line: error.line(),
        missing,
    }]
}

/// An undefined attribute of a value that the template built, whose lookups are not recorded.
fn named_by_engine(error: &minijinja::Error, source: &str) -> Option<UndefinedName> {
    let name = error.detail()?.split('`').nth(1)?;
    let start = source.get(..error.range()?.end)?.rfind(name)?;
    super::redact::is_quotable(name).then(|| UndefinedName {
        sort: NameKind::Value,
        of: None,
        name: name.to_owned(),
        there: Vec::new(),
        at: start..start.saturating_add(name.len()),
    })
}

/// Formats a path in template syntax, redacting keys that do not appear in `source`.
fn redacted_path(path: &[Step], source: &str) -> String {
    let mut text = String::new();
    for step in path {
        match step {
            Step::Key(key) if has_word(source, key) => {
                text = if text.is_empty() {
                    key.clone()
                } else {
                    member(&text, key)
                }
            }
            _ => text.push_str("[…]"),
        }
    }
    text
}

fn has_word(text: &str, word: &str) -> bool {
    words_in(text, word).next().is_some()
}

/// The offsets at which `word` occurs as a whole word.
fn words_in(text: &str, word: &str) -> impl Iterator<Item = usize> {
    let inside = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    let edge = move |c: Option<char>| c.is_none_or(|c| !inside(c));
    let matches = text
        .match_indices(word)
        .filter(|(_, found)| !found.is_empty());
    matches.filter_map(move |(at, found)| {
        let end = at.saturating_add(found.len());
        let before = text.get(..at)?.chars().next_back();
        let after = text.get(end..)?.chars().next();
        (edge(before) && edge(after)).then_some(at)
    })
}

#[cfg(test)]
mod tests;
