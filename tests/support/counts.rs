//! Reads one count of a daemon's metrics.

use grid::testing::signals::counts::Counts;

pub trait CountOf<R> {
    fn of(&self, reason: R) -> u64;
}

impl<R: Ord + Copy> CountOf<R> for Counts<R> {
    fn of(&self, reason: R) -> u64 {
        let found = self.iter().find(|(counted, _)| *counted == reason);
        found.map_or(0, |(_, count)| count)
    }
}
