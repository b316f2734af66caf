//! Deserialization that continues after errors, so that one run reports them all.
//!
//! [`read`] retries without the invalid key or element until the rest succeeds, up to [`MAX_TRIES`] times per table to
//! bound the run time. Unknown keys are collected without a retry.

use serde::Deserialize;

use super::deserializer::{RetryState, TableReader, ValueReader};
use super::input::{Input, Table};
use super::read_error::Error;
use crate::mesh::diagnostics::span::{Problem, Span};

/// Maximum number of errors reported per table.
const MAX_TRIES: usize = 100;

/// Input that can be deserialized repeatedly.
pub(crate) trait Readable: Copy {
    /// Makes one attempt.
    fn once<T: Deserialize<'static>>(self, state: &RetryState) -> Result<T, Error>;
    /// The span for errors that have none.
    fn fallback(self) -> Span;
}

impl Readable for Input<'_> {
    fn once<T: Deserialize<'static>>(self, state: &RetryState) -> Result<T, Error> {
        T::deserialize(ValueReader { input: self, state }).map_err(|error| match self.name {
            "" => error,
            name => error.or_key(name),
        })
    }
    fn fallback(self) -> Span {
        self.span()
    }
}

impl Readable for Table<'_> {
    fn once<T: Deserialize<'static>>(self, state: &RetryState) -> Result<T, Error> {
        T::deserialize(TableReader { table: self, state })
    }
    fn fallback(self) -> Span {
        self.key
    }
}

/// Deserializes `input`, adding errors to `problems`. `None` if it fails even without the invalid items.
pub(crate) fn read<T: Deserialize<'static>>(
    input: impl Readable,
    problems: &mut Vec<Problem>,
) -> Option<T> {
    read_with(input, problems, |state| input.once(state))
}

/// Like [`read`], with a custom deserialization function such as a provider kind's.
pub(crate) fn read_table_with<T>(
    table: Table<'_>,
    problems: &mut Vec<Problem>,
    once: impl Fn(TableReader<'_>) -> Result<T, Error>,
) -> Option<T> {
    read_with(table, problems, |state| once(TableReader { table, state }))
}

fn read_with<T>(
    input: impl Readable,
    problems: &mut Vec<Problem>,
    once: impl Fn(&RetryState) -> Result<T, Error>,
) -> Option<T> {
    let state = RetryState::default();
    let mut read = None;
    for left in (0..MAX_TRIES).rev() {
        match once(&state) {
            Ok(value) => {
                read = Some(value);
                break;
            }
            Err(error) => {
                let fallback = input.fallback();
                let skipped = error
                    .skip
                    .is_some_and(|at| state.skip.borrow_mut().insert(at));
                if let Some(key) = error.is_missing() {
                    // Do not also report a skipped invalid key as missing.
                    if !state.invalid_keys.borrow().contains(key) {
                        problems.push(error.problem(fallback));
                    }
                } else {
                    let key = error.key.iter().map(|key| key.to_string());
                    state.invalid_keys.borrow_mut().extend(key);
                    problems.push(error.problem(fallback));
                }
                if !skipped {
                    break;
                }
                if left == 0 {
                    problems.push(Problem::bare(
                        fallback,
                        "too many errors here; the rest are not shown",
                    ));
                }
            }
        }
    }
    problems.append(&mut state.unknown.borrow_mut());
    read
}
