//! Timestamps of samples (Unix milliseconds), the HTTP `Date` format, and monotonic time.
//!
//! A timestamp from another machine can be any `i64`, so all arithmetic saturates.

use jiff::Timestamp;
use jiff::fmt::rfc2822::{DateTimeParser, DateTimePrinter};
use serde::{Deserialize, Serialize};

/// Milliseconds since 1970-01-01T00:00:00Z. Negative for earlier times.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
)]
#[serde(transparent)]
pub struct EpochMs(i64);

/// The latest time that `jiff` can represent.
const MAX_DATE_MS: i64 = 253_402_207_200_000;

/// Length of `Sun, 06 Nov 1994 08:49:37 GMT`, the only format that RFC 9110 (section 5.6.7) allows senders to use.
const HTTP_DATE_LEN: usize = 29;

impl EpochMs {
    /// Creates a timestamp from milliseconds since the epoch.
    pub const fn new(milliseconds: i64) -> Self {
        Self(milliseconds)
    }

    /// Milliseconds since the epoch.
    pub const fn get(self) -> i64 {
        self.0
    }

    /// Milliseconds since `earlier`. Negative if `earlier` is after `self`.
    pub const fn since(self, earlier: Self) -> i64 {
        self.0.saturating_sub(earlier.0)
    }

    /// Age at `now` in milliseconds, or 0 for a timestamp in the future.
    pub fn age_at(self, now: Self) -> u64 {
        u64::try_from(now.since(self)).unwrap_or(0)
    }

    /// Subtracts `milliseconds`.
    pub const fn before(self, milliseconds: i64) -> Self {
        Self(self.0.saturating_sub(milliseconds))
    }

    /// Formats an HTTP `Date` (RFC 9110, section 5.6.7) in whole seconds, clamped to the years 1970 to 9999.
    pub fn http_date(self) -> String {
        Timestamp::from_millisecond(self.0.clamp(0, MAX_DATE_MS))
            .and_then(|moment| DateTimePrinter::new().timestamp_to_rfc9110_string(&moment))
            .unwrap_or_default() // the clamped moment has a year of four digits
    }

    /// Parses an HTTP `Date`. The two obsolete formats are rejected.
    pub fn from_http_date(text: &str) -> Option<Self> {
        if text.len() != HTTP_DATE_LEN || !text.ends_with(" GMT") {
            return None;
        }
        let moment = DateTimeParser::new().parse_timestamp(text).ok()?;
        Some(Self(moment.as_millisecond()))
    }
}

/// A reading of a monotonic clock, in milliseconds since an arbitrary origin such as boot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct MonotonicMs(u64);

impl MonotonicMs {
    /// Creates a reading from milliseconds since the clock's origin.
    pub const fn new(milliseconds: u64) -> Self {
        Self(milliseconds)
    }

    /// Milliseconds elapsed between this reading and `now`.
    pub const fn age_at(self, now: Self) -> u64 {
        now.0.saturating_sub(self.0)
    }
}

/// Simultaneous readings of the wall clock and the monotonic clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    /// Wall-clock time, used for timestamps and `Date`.
    pub wall: EpochMs,
    /// Monotonic time, used for durations.
    pub steady: MonotonicMs,
}

impl Moment {
    /// How far the wall clock was stepped since `earlier`, in milliseconds. Negative if it was set back.
    pub fn set_since(self, earlier: Self) -> i64 {
        let elapsed = i128::from(self.steady.0) - i128::from(earlier.steady.0);
        let wall_elapsed = i128::from(self.wall.0) - i128::from(earlier.wall.0);
        let step = wall_elapsed - elapsed;
        i64::try_from(step).unwrap_or(if step < 0 { i64::MIN } else { i64::MAX })
    }
}

impl From<Timestamp> for EpochMs {
    fn from(moment: Timestamp) -> Self {
        Self(moment.as_millisecond())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn http_date_round_trips_in_whole_seconds() {
        let moment = EpochMs::new(784_111_777_999);
        assert_eq!(moment.http_date(), "Sun, 06 Nov 1994 08:49:37 GMT");
        assert_eq!(
            EpochMs::from_http_date("Sun, 06 Nov 1994 08:49:37 GMT"),
            Some(EpochMs::new(784_111_777_000))
        );
    }

    #[test]
    fn other_date_formats_are_rejected() {
        for invalid in [
            "",
            "Sunday, 06-Nov-94 08:49:37 GMT",
            "Sun Nov  6 08:49:37 1994",
            "Mon, 06 Nov 1994 08:49:37 GMT",
            "Sun, 06 Nov 1994 08:49:37 UTC",
            "Sun, 31 Feb 1994 08:49:37 GMT",
            "Sun, 06 Nov 1994 08:49:37 GMT ",
            "Sun, 06 Nov 1994 08:49:3\u{e9} GMT",
        ] {
            assert_eq!(EpochMs::from_http_date(invalid), None, "{invalid:?}");
        }
    }

    #[test]
    fn clock_step_is_distinguished_from_elapsed_time() {
        let at = |wall, steady| Moment {
            wall: EpochMs::new(wall),
            steady: MonotonicMs::new(steady),
        };
        assert_eq!(at(2_000, 1_500).set_since(at(1_000, 500)), 0);
        assert_eq!(at(-9_000, 1_500).set_since(at(1_000, 500)), -11_000);
        assert_eq!(at(9_000, 1_500).set_since(at(1_000, 500)), 7_000);
        assert_eq!(at(i64::MAX, 0).set_since(at(i64::MIN, 0)), i64::MAX);
        assert_eq!(at(i64::MIN, u64::MAX).set_since(at(0, 0)), i64::MIN);
        assert_eq!(MonotonicMs::new(5).age_at(MonotonicMs::new(3)), 0);
    }

    #[test]
    fn extreme_timestamps_saturate_and_format() {
        let (first, last) = (EpochMs::new(i64::MIN), EpochMs::new(i64::MAX));
        assert_eq!(last.since(first), i64::MAX);
        assert_eq!(first.since(last), i64::MIN);
        assert_eq!(last.age_at(first), 0);
        assert_eq!(first.before(1), first);
        assert_eq!(first.http_date(), "Thu, 01 Jan 1970 00:00:00 GMT");
        assert_eq!(last.http_date().len(), HTTP_DATE_LEN);
    }
}
