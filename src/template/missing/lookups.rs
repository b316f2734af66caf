//! Values that record failed lookups.

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

use minijinja::value::{Enumerator, Object, ObjectRepr, Value, ValueKind};

use super::{has_word, words_in};
use crate::types::sync::MutexExt as _;

/// How many of the latest failed lookups are kept.
const MAX_RECORDED: usize = 64;

/// One segment of the path to a nested value.
#[derive(Debug, Clone)]
pub(super) enum Step {
    Key(String),
    /// A list index, or a key that is not a string.
    Index,
}

/// A key that was not found in `value`.
#[derive(Clone)]
pub(super) struct FailedLookup {
    pub path: Arc<[Step]>,
    pub key: String,
    pub value: Value,
}

/// The failed lookups of one rendering.
#[derive(Default)]
pub(super) struct LookupLog {
    failures: Mutex<VecDeque<FailedLookup>>,
}

impl LookupLog {
    pub fn failures(&self) -> MutexGuard<'_, VecDeque<FailedLookup>> {
        self.failures.locked()
    }

    /// The failed lookup that caused `error`, and its byte range in `source`.
    pub fn cause_of(
        &self,
        error: &minijinja::Error,
        source: &str,
    ) -> Option<(FailedLookup, Range<usize>)> {
        if error.kind() != minijinja::ErrorKind::UndefinedError {
            return None;
        }
        let at = error.range()?;
        let expression = source.get(at.clone())?;
        // For a filter, the range covers the filter and only the detail names its input.
        let named = error.detail().and_then(|detail| detail.split('`').nth(1));
        let named = named.unwrap_or("");
        let failures = self.failures();
        let is_cause = |lookup: &&FailedLookup| {
            // A name after a dot is an attribute, not a top-level variable.
            let uses_key = |text: &str| {
                let mut places = words_in(text, &lookup.key);
                places.any(|at| {
                    !lookup.path.is_empty()
                        || text.get(..at).is_some_and(|before| !before.ends_with('.'))
                })
            };
            uses_key(expression) || uses_key(named) && has_word(source, &lookup.key)
        };
        // The engine does not know where an undefined result of `map` or `attr` came from.
        let is_quoted = |lookup: &&FailedLookup| {
            let mut places = words_in(source, &lookup.key).filter(|_| named.is_empty());
            places.any(|at| {
                source
                    .get(at + lookup.key.len()..)
                    .is_some_and(|after| after.starts_with(['"', '\'']))
            })
        };
        let latest = || failures.iter().rev();
        let lookup = latest()
            .find(is_cause)
            .or_else(|| latest().find(is_quoted))?;
        let at = if has_word(expression, &lookup.key) {
            at
        } else {
            last_before(source, at.start, &lookup.key).unwrap_or(at)
        };
        Some((lookup.clone(), at))
    }
}

/// The last occurrence of `word` before offset `end` on the same line.
fn last_before(text: &str, end: usize, word: &str) -> Option<Range<usize>> {
    let before = text.get(..end)?;
    let line = before.rfind('\n').map_or(0, |line| line.saturating_add(1));
    let start = words_in(before.get(line..)?, word).last()?;
    let start = line.saturating_add(start);
    Some(start..start.saturating_add(word.len()))
}

/// Wraps a value, and the values nested in it, to record failed lookups.
pub(super) struct RecordingValue {
    pub value: Value,
    pub path: Arc<[Step]>,
    pub log: Arc<LookupLog>,
}

impl fmt::Debug for RecordingValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RecordingValue")
    }
}

impl Object for RecordingValue {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        match self.value.kind() {
            ValueKind::Seq => ObjectRepr::Seq,
            _ => ObjectRepr::Map,
        }
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let found = self.value.get_item(key).ok()?;
        if found.is_undefined() {
            let key = key.as_str()?;
            let mut failures = self.log.failures();
            if failures.len() >= MAX_RECORDED {
                failures.pop_front();
            }
            failures.push_back(FailedLookup {
                path: Arc::clone(&self.path),
                key: key.to_owned(),
                value: self.value.clone(),
            });
            return None;
        }
        if !matches!(found.kind(), ValueKind::Map | ValueKind::Seq) {
            return Some(found);
        }
        let step = key.as_str().map(|key| Step::Key(key.to_owned()));
        let step = std::iter::once(step.unwrap_or(Step::Index));
        Some(Value::from_object(Self {
            value: found,
            path: self.path.iter().cloned().chain(step).collect(),
            log: Arc::clone(&self.log),
        }))
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        match (self.value.kind(), self.value.len()) {
            (ValueKind::Seq, Some(length)) => Enumerator::Seq(length),
            _ => match self.value.try_iter() {
                Ok(keys) => Enumerator::Values(keys.collect()),
                Err(_) => Enumerator::NonEnumerable,
            },
        }
    }
}
