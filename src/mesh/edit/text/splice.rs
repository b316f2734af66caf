//! Byte-range replacements in a string.

use std::ops::Range;

/// Replaces the bytes `at` with `new`.
#[derive(Debug)]
pub(super) struct Splice {
    pub at: Range<usize>,
    pub new: String,
}

impl Splice {
    /// Deletes a range.
    pub fn without(at: Range<usize>) -> Self {
        let new = String::new();
        Self { at, new }
    }

    pub fn insert(at: usize, new: String) -> Self {
        Self { at: at..at, new }
    }
}

/// Applies all splices to `text`.
pub(super) fn apply(text: &str, mut splices: Vec<Splice>) -> String {
    splices.sort_by_key(|splice| splice.at.start);
    let mut changed = String::with_capacity(text.len());
    let mut done = 0;
    for splice in splices {
        // Empty if this splice overlaps the previous one.
        changed.push_str(text.get(done..splice.at.start).unwrap_or(""));
        changed.push_str(&splice.new);
        done = splice.at.end.max(done);
    }
    changed.push_str(text.get(done..).unwrap_or(""));
    changed
}
