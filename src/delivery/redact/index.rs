//! Finds many texts in one pass. Unlike a library's automaton, it keeps them only in memory that is zeroed on drop.

use std::ops::Range;

use super::{MIN_PREFIX_LEN, MIN_SECRET_LEN};
use crate::types::Secret;

const SLOT_BITS: u32 = 16;

/// The first bytes of a text.
type Head = [u8; MIN_SECRET_LEN];

pub(super) struct Index {
    /// Sorted.
    texts: Vec<Secret>,
    /// Whether any text has a head with this hash. That rules out most offsets of a line without a search.
    slots: Vec<bool>,
}

fn slot(head: Head) -> usize {
    // Fibonacci hashing.
    (u32::from_be_bytes(head).wrapping_mul(0x9e37_79b9) >> (u32::BITS - SLOT_BITS)) as usize
}

impl Index {
    pub fn new(mut texts: Vec<Secret>) -> Self {
        texts.sort_unstable_by(|a, b| a.expose().cmp(b.expose()));
        let mut slots = vec![false; 1 << SLOT_BITS];
        for text in &texts {
            let head = text.expose().as_bytes().first_chunk();
            if let Some(is_used) = head.and_then(|head| slots.get_mut(slot(*head))) {
                *is_used = true;
            }
        }
        Self { texts, slots }
    }

    /// The ranges of the texts in `line`, in order. Ranges that overlap are merged.
    pub fn find(&self, line: &[u8]) -> Vec<Range<usize>> {
        let (mut found, mut rest) = (Vec::<Range<usize>>::new(), line);
        while let [a, b, c, d, ..] = *rest {
            let head = [a, b, c, d];
            if let Some(true) = self.slots.get(slot(head))
                && let Some(length) = self.match_length(head, rest)
            {
                let start = line.len() - rest.len();
                match found.last_mut() {
                    Some(last) if start < last.end => last.end = last.end.max(start + length),
                    _ => found.push(start..start + length),
                }
            }
            if let [_, tail @ ..] = rest {
                rest = tail;
            }
        }
        found
    }

    /// The length of the longest text at the start of `rest`, or else that of `rest` if it is a truncated text.
    fn match_length(&self, head: Head, rest: &[u8]) -> Option<usize> {
        let first = self
            .texts
            .partition_point(|text| text.expose().as_bytes() < head.as_slice());
        let texts = self.texts.get(first..)?.iter();
        let mut candidates = texts
            .map(|text| text.expose().as_bytes())
            .take_while(|text| text.starts_with(&head));
        let whole = candidates.clone().filter(|text| rest.starts_with(text));
        whole.map(<[u8]>::len).max().or_else(|| {
            (rest.len() >= MIN_PREFIX_LEN && candidates.any(|text| text.starts_with(rest)))
                .then_some(rest.len())
        })
    }
}
