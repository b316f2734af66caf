//! Counts by reason, which feed the daemon's metrics. Reasons are enums, so a peer's text never ends up in a label.

use std::collections::BTreeMap;

/// Number of occurrences of each reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Counts<R>(BTreeMap<R, u64>);

impl<R> Default for Counts<R> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<R: Ord + Copy> Counts<R> {
    /// Counts one occurrence.
    pub fn add(&mut self, reason: R) {
        self.add_many(reason, 1);
    }

    /// Counts `times` occurrences.
    pub fn add_many(&mut self, reason: R, times: u64) {
        if times > 0 {
            let count = self.0.entry(reason).or_default();
            *count = count.saturating_add(times);
        }
    }

    /// The sum of all counts.
    pub fn total(&self) -> u64 {
        self.0.values().copied().fold(0, u64::saturating_add)
    }

    /// The non-zero counts, sorted by reason.
    pub fn iter(&self) -> impl Iterator<Item = (R, u64)> + '_ {
        self.0.iter().map(|(reason, count)| (*reason, *count))
    }
}

impl<R: Ord> FromIterator<(R, u64)> for Counts<R> {
    fn from_iter<I: IntoIterator<Item = (R, u64)>>(counts: I) -> Self {
        Self(counts.into_iter().filter(|(_, n)| *n > 0).collect())
    }
}
