//! Derives a provider's readiness from consecutive scrapes.
//!
//! An endpoint picker counts only endpoints with fresh metrics, so a saturated pool can report zero while it serves.

use super::clock::MonotonicMs;
use super::reading::TTL_MS;

/// Consecutive scrapes needed to mark a provider as not ready, or to withdraw its readings.
const CONFIRMATIONS: u32 = 2;

/// How long a completed request shows that a pool is serving.
const COMPLETION_WINDOW_MS: u64 = 30_000;

/// How long a provider that was not ready stays so while its scrapes fail.
const OUTAGE_RETENTION_MS: u64 = TTL_MS / 2;

/// The scrape history of one provider.
#[derive(Debug, Default)]
pub(crate) struct Readiness {
    /// The time of the last successful scrape, if the provider was not ready then.
    last_outage: Option<MonotonicMs>,
    failures: u32,
    without_endpoints: u32,
    completed: Option<f64>,
    last_completion: Option<MonotonicMs>,
}

impl Readiness {
    /// The history of a provider that is already known not to be ready.
    pub fn not_ready(now: MonotonicMs) -> Self {
        Self {
            last_outage: Some(now),
            without_endpoints: CONFIRMATIONS,
            ..Self::default()
        }
    }

    /// Records the ready endpoints and completed requests of a scrape. Returns `None` if readiness is unknown.
    pub fn scraped(
        &mut self,
        endpoints: Option<f64>,
        completed: Option<f64>,
        now: MonotonicMs,
    ) -> Option<bool> {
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

    /// Records whether a successful scrape showed that the provider is not ready.
    pub fn record_outage(&mut self, is_down: bool, now: MonotonicMs) {
        self.last_outage = is_down.then_some(now);
    }

    /// Records a failed scrape, and returns whether to withdraw the provider's readings.
    ///
    /// A provider can serve while its metrics fail, so a failure never makes it not ready.
    pub fn failed(&mut self, is_unreachable: bool, now: MonotonicMs) -> bool {
        self.failures = self.failures.saturating_add(1);
        (is_unreachable || self.failures >= CONFIRMATIONS)
            && self
                .last_outage
                .is_none_or(|at| at.age_at(now) >= OUTAGE_RETENTION_MS)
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
        let mut readiness = Readiness::default();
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
        for (endpoints, expected) in [
            (Some(0.0), Some(false)),
            (Some(1.0), Some(true)),
            (None, None),
        ] {
            let mut readiness = Readiness::not_ready(second(0));
            assert_eq!(readiness.scraped(endpoints, None, second(0)), expected);
        }
    }

    #[test]
    fn readings_are_withdrawn_after_a_failed_connection_or_two_failed_scrapes() {
        let mut readiness = Readiness::default();
        assert!(!readiness.failed(false, second(5)));
        assert!(readiness.failed(false, second(10)));
        readiness.scraped(None, None, second(15));
        assert!(!readiness.failed(false, second(20)));
        assert!(Readiness::default().failed(true, second(5)));
    }

    #[test]
    fn a_reported_outage_outlasts_failed_scrapes_for_a_minute() {
        let mut readiness = Readiness::not_ready(second(0));
        assert_eq!(
            [5, 59, 60].map(|at| readiness.failed(true, second(at))),
            [false, false, true]
        );
        readiness.record_outage(true, second(65));
        assert!(!readiness.failed(true, second(70)));
        readiness.record_outage(false, second(75));
        assert!(readiness.failed(true, second(80)));
    }
}
