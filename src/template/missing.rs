//! Finds the first undefined name in a failed template, and the names available in its place.
//!
//! The template is rendered once more over values that record failed lookups, which works at any depth and through aliases.
//! A computed key may be a secret, so a requested key is reported only if it appears in the template's source.

mod hyphens;
mod unknown;
mod watched;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use minijinja::value::Value;
use minijinja::{Environment, ErrorKind};

use self::hyphens::hyphenated;
use self::watched::{Log, Step, Watched};
use super::blocks::names_of_loops;
use super::formatter::{Names, names_in, told};
use crate::words::nearest;

/// From this many letters on, a name that begins or ends with what was asked for is likely meant.
const TELLING: usize = 3;

/// What sort of thing a template asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sort {
    /// A value: one of the template's own names, or what another value has.
    Value,
    /// A filter, `x | name`.
    Filter,
    /// A test, `x is name`.
    Test,
    /// A function, `name(…)`.
    Function,
}

impl Sort {
    /// Of an error of the engine that says that something of this sort is not there.
    fn of(error: &minijinja::Error) -> Option<Self> {
        match error.kind() {
            ErrorKind::UndefinedError => Some(Self::Value),
            ErrorKind::UnknownFilter => Some(Self::Filter),
            ErrorKind::UnknownTest => Some(Self::Test),
            ErrorKind::UnknownFunction => Some(Self::Function),
            _ => None,
        }
    }

    /// The engine's error where something of this sort is not there.
    pub(super) fn error(self) -> ErrorKind {
        match self {
            Self::Value => ErrorKind::UndefinedError,
            Self::Filter => ErrorKind::UnknownFilter,
            Self::Test => ErrorKind::UnknownTest,
            Self::Function => ErrorKind::UnknownFunction,
        }
    }
}

/// Something that a template asked for in vain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Missing {
    /// Of which sort it would be.
    pub sort: Sort,
    /// What was asked, as a template writes it; absent: the template's own names.
    pub of: Option<String>,
    /// What it was asked for.
    pub name: String,
    /// What it has.
    pub there: Vec<String>,
    /// The bytes of the template that ask.
    pub at: Range<usize>,
}

impl Missing {
    /// The name that was likely meant.
    #[must_use]
    pub fn meant(&self) -> Option<String> {
        let names = || self.there.iter().map(String::as_str);
        let wrong = self.name.as_str();
        nearest(wrong, names()).or_else(|| {
            let alike = |name: &&str| {
                let (short, long) = match wrong.len() < name.len() {
                    true => (wrong, *name),
                    false => (*name, wrong),
                };
                short.len() >= TELLING && (long.starts_with(short) || long.ends_with(short))
            };
            let mut alike = names().filter(alike);
            let first = alike.next()?;
            alike.next().is_none().then(|| first.to_owned())
        })
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.of {
            // It is there, and the engine did not look for it.
            Some(of) if self.there.contains(&self.name) => {
                return write!(
                    f,
                    "`{of}.{}` is a subtraction; a name with a hyphen is written `{}`",
                    self.name,
                    member(of, &self.name)
                );
            }
            Some(of) => write!(f, "`{of}` has no `{}`", self.name)?,
            None => write!(f, "there is no `{}`", self.name)?,
        }
        let meant = self.meant();
        match (self.sort, &self.of) {
            // The engine has many, and who sees the right one need not see them.
            (Sort::Filter | Sort::Test, _) if meant.is_some() => {}
            (Sort::Filter | Sort::Test, _) => write!(f, "; there are {}", self.there.join(", "))?,
            _ if self.there.is_empty() => f.write_str("; it is empty")?,
            (_, Some(_)) => write!(f, "; it has {}", told(&self.there))?,
            (_, None) => write!(f, "; there are {}", told(&self.there))?,
        }
        match (meant, &self.of) {
            (Some(meant), Some(of)) if !is_plain(&meant) => {
                write!(f, "; did you mean `{}`?", member(of, &meant))
            }
            (Some(meant), _) => write!(f, "; did you mean `{meant}`?"),
            (None, _) => Ok(()),
        }
    }
}

/// Whether a template may write a name after a dot.
fn is_plain(name: &str) -> bool {
    name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// What a template writes for one of the names that something has.
fn member(of: &str, name: &str) -> String {
    match is_plain(name) {
        true => format!("{of}.{name}"),
        false => format!("{of}[\"{name}\"]"),
    }
}

/// Something missing, and where.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// In which template.
    pub template: String,
    /// In which line of it, counted from 1.
    pub line: Option<usize>,
    /// What.
    pub missing: Missing,
}

/// What is wrong in the template that another one includes, and not that including it failed.
#[must_use]
pub fn innermost(error: &minijinja::Error) -> &minijinja::Error {
    let source = std::error::Error::source(error);
    match source.and_then(|source| source.downcast_ref::<minijinja::Error>()) {
        Some(inner) => innermost(inner),
        None => error,
    }
}

/// The undefined name that caused `error`: one item, or none if the cause was different. `template` returns the name and source
/// of the template an error belongs to; `render` repeats the rendering.
#[must_use]
pub fn missing(
    error: &minijinja::Error,
    engine: &Environment<'static>,
    context: &Value,
    names: Names,
    template: impl Fn(&minijinja::Error) -> (String, String),
    render: impl Fn(&Environment<'static>, Value) -> Result<String, minijinja::Error>,
) -> Vec<Found> {
    let log = Arc::new(Log::default());
    let mut engine = engine.clone();
    // Only in debug mode does the engine name an undefined value that was passed to a filter.
    engine.set_debug(true);
    let root = Watched {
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
    let lookup = hyphenated(error, &source, &log).or_else(|| log.asked(error, &source));
    let missing = match lookup {
        Some((lookup, at)) => {
            let mut there = names_in(&lookup.value, names);
            if lookup.path.is_empty() {
                there.extend(names_of_loops(&source, at.start));
            }
            let of = (!lookup.path.is_empty()).then(|| written(&lookup.path, &source));
            Some(Missing {
                sort: Sort::Value,
                of,
                name: lookup.key,
                there,
                at,
            })
        }
        None => Sort::of(error).and_then(|sort| unknown::missing(sort, error, &engine, &source)),
    };
    let Some(mut missing) = missing else {
        return Vec::new();
    };
    missing.at = super::guards::original_range(&source, &missing.at);
    vec![Found {
        template,
        line: error.line(),
        missing,
    }]
}

/// A path as a template writes it; a key that is not in its text, which a loop may have gone through, is not told.
fn written(path: &[Step], source: &str) -> String {
    let mut text = String::new();
    for step in path {
        match step {
            Step::Key(key) if has_word(source, key) => {
                text = match text.is_empty() {
                    true => key.clone(),
                    false => member(&text, key),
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

/// Where `word` stands in a text as a word of its own.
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
