//! Derives a provider's readiness from consecutive scrapes.
//!
//! An endpoint picker counts only endpoints with fresh metrics, so a saturated pool can report zero while it serves.

use super::clock::MonotonicMs;
use super::reading::TTL_MS;

/// Consecutive scrapes needed to mark a provider as not ready.
const CONFIRMATIONS: u32 = 2;

/// How long a completed request shows that a pool is serving.
const COMPLETION_WINDOW_MS: u64 = 30_000;

/// How long scrapes may fail. Shorter than a reading's life, so a dead provider never becomes neutral.
const MAX_FAILING_MS: u64 = TTL_MS / 2;

/// The scrape history of one provider.
#[derive(Debug)]
pub(crate) struct Readiness {
    /// `None` if the provider has been down since an earlier run of the daemon.
    last_success: Option<MonotonicMs>,
    failures: u32,
    without_endpoints: u32,
    completed: Option<f64>,
    last_completion: Option<MonotonicMs>,
}

impl Readiness {
    pub fn new(now: MonotonicMs) -> Self {
        Self {
            last_success: Some(now),
            failures: 0,
            without_endpoints: 0,
            completed: None,
            last_completion: None,
        }
    }

    /// The history of a provider that is already known not to be ready.
    pub fn not_ready() -> Self {
        Self {
            last_success: None,
            failures: CONFIRMATIONS,
            without_endpoints: CONFIRMATIONS,
            completed: None,
            last_completion: None,
        }
    }

    /// Records the ready endpoints and completed requests of a scrape. Returns `None` if readiness is unknown.
    pub fn scraped(
        &mut self,
        endpoints: Option<f64>,
        completed: Option<f64>,
        now: MonotonicMs,
    ) -> Option<bool> {
        self.last_success = Some(now);
        self.failures = 0;
        if completed
            .zip(self.completed)
            .is_some_and(|(new, old)| new > old)
        {
            self.last_completion = Some(now);
        }
        self.completed = completed;
        if endpoints != Some(0.0) {
            self.without_endpoints = 0;
            return endpoints.map(|_| true);
        }
        self.without_endpoints = self.without_endpoints.saturating_add(1);
        if self
            .last_completion
            .is_some_and(|at| at.age_at(now) < COMPLETION_WINDOW_MS)
        {
            return Some(true);
        }
        (self.without_endpoints >= CONFIRMATIONS).then_some(false)
    }

    /// Records a failed scrape, and returns whether the provider now counts as down.
    pub fn failed(&mut self, now: MonotonicMs) -> bool {
        self.failures = self.failures.saturating_add(1);
        self.failures >= CONFIRMATIONS
            && self
                .last_success
                .is_none_or(|at| at.age_at(now) >= MAX_FAILING_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(n: u64) -> MonotonicMs {
        MonotonicMs::new(n * 1000)
    }

    #[test]
    fn an_empty_pool_is_ready_only_while_requests_complete() {
        let mut readiness = Readiness::new(second(0));
        for (at, endpoints, completed, expected) in [
            (0, Some(0.0), 7.0, None),
            (5, Some(0.0), 7.0, Some(false)),
            (10, Some(0.0), 8.0, Some(true)),
            (39, Some(0.0), 8.0, Some(true)),
            (40, Some(0.0), 8.0, Some(false)),
            (45, Some(0.0), 0.0, Some(false)), // the counter was reset
            (50, Some(2.0), 0.0, Some(true)),
            (55, Some(0.0), 0.0, None),
            (60, None, 0.0, None),
        ] {
            let ready = readiness.scraped(endpoints, Some(completed), second(at));
            assert_eq!(ready, expected, "at {at} s");
        }
    }

    #[test]
    fn a_known_outage_needs_no_confirmation() {
        assert!(Readiness::not_ready().failed(second(0)));
        for (endpoints, expected) in [
            (Some(0.0), Some(false)),
            (Some(1.0), Some(true)),
            (None, None),
        ] {
            let mut readiness = Readiness::not_ready();
            assert_eq!(readiness.scraped(endpoints, None, second(0)), expected);
            assert!(!readiness.failed(second(5)));
        }
    }

    #[test]
    fn a_provider_is_down_after_a_minute_and_two_failures() {
        let mut readiness = Readiness::new(second(0));
        assert_eq!(
            [5, 59, 60].map(|at| readiness.failed(second(at))),
            [false, false, true]
        );
        readiness.scraped(None, None, second(65));
        assert_eq!(
            [165, 265].map(|at| readiness.failed(second(at))),
            [false, true]
        );
    }
}
