//! Finds many texts in one pass. Unlike a library's automaton, it keeps them only in memory that is zeroed on drop.

use std::ops::Range;

use super::MIN_SECRET_LEN;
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
    (u32::from_le_bytes(head).wrapping_mul(0x9e37_79b9) >> (u32::BITS - SLOT_BITS)) as usize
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

    /// The ranges of the texts in `line`, in order. Ranges that overlap are merged. At the end of the line, the first
    /// `min_prefix` bytes of a text suffice.
    pub fn find(&self, line: &str, min_prefix: usize) -> Vec<Range<usize>> {
        // A cut within a character leaves a replacement character.
        let damaged = line.len() - line.trim_end_matches(char::REPLACEMENT_CHARACTER).len();
        let line = line.as_bytes();
        let mut found = Vec::<Range<usize>>::new();
        let mut next = 0;
        while let Some(start) = self.find_head(line, next) {
            next = start + 1;
            if let Some(rest) = line.get(start..)
                && let Some(&head) = rest.first_chunk()
                && let Some(intact) = rest.get(..rest.len().saturating_sub(damaged))
                && let Some(length) = self.match_length(head, rest, intact, min_prefix)
            {
                match found.last_mut() {
                    Some(last) if start < last.end => last.end = last.end.max(start + length),
                    _ => found.push(start..start + length),
                }
            }
        }
        found
    }

    /// The first offset from `start` on at which a text may begin. This loop sees every byte of the output.
    fn find_head(&self, line: &[u8], start: usize) -> Option<usize> {
        let slots = self.slots.first_chunk::<{ 1 << SLOT_BITS }>()?;
        let mut rest = line.get(start..)?;
        while let [a, b, c, d, ..] = *rest {
            if let Some(true) = slots.get(slot([a, b, c, d])) {
                return Some(line.len() - rest.len());
            }
            if let [_, tail @ ..] = rest {
                rest = tail;
            }
        }
        None
    }

    /// The length of the longest text at the start of `rest`, or else that of `rest` if its `intact` part is a
    /// truncated text.
    fn match_length(
        &self,
        head: Head,
        rest: &[u8],
        intact: &[u8],
        min_prefix: usize,
    ) -> Option<usize> {
        let first = self
            .texts
            .partition_point(|text| text.expose().as_bytes() < head.as_slice());
        let texts = self.texts.get(first..)?.iter();
        let candidates = texts
            .map(|text| text.expose().as_bytes())
            .take_while(|text| text.starts_with(&head));
        let is_truncated = |text: &[u8]| text.len() > intact.len() && text.starts_with(intact);
        if intact.len() >= min_prefix && candidates.clone().any(is_truncated) {
            return Some(rest.len());
        }
        let whole = candidates.filter(|text| rest.starts_with(text));
        whole.map(<[u8]>::len).max()
    }

    /// The longest end of a text with which `line` starts, after the remains of a cut character.
    pub fn find_end(&self, line: &str) -> Option<Range<usize>> {
        let intact = line.trim_start_matches(char::REPLACEMENT_CHARACTER);
        let ends = self.texts.iter().flat_map(|text| {
            let text = text.expose();
            text.char_indices().filter_map(|(at, _)| text.get(at..))
        });
        let length = ends
            .filter(|end| intact.starts_with(end))
            .map(str::len)
            .max()?;
        let end = line.len() - intact.len() + length;
        (end >= MIN_SECRET_LEN).then_some(0..end)
    }
}
