//! Reads the wall clock and the monotonic clock.

use jiff::Timestamp;
use rustix::time::{ClockId, clock_gettime};

use crate::signals::clock::{EpochMs, Moment, MonotonicMs};

/// The current time. Uses `CLOCK_BOOTTIME` so that rows also age while the machine is suspended.
#[must_use]
pub fn now() -> Moment {
    let uptime = clock_gettime(ClockId::Boottime);
    let seconds = u64::try_from(uptime.tv_sec).unwrap_or(0);
    let nanoseconds = u64::try_from(uptime.tv_nsec).unwrap_or(0);
    Moment {
        wall: EpochMs::from(Timestamp::now()),
        steady: MonotonicMs::new(
            seconds
                .saturating_mul(1_000)
                .saturating_add(nanoseconds / 1_000_000),
        ),
    }
}
