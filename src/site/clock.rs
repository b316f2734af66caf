//! Reads the wall clock and the monotonic clock.

use jiff::Timestamp;
use rustix::time::{ClockId, clock_gettime};

use crate::signals::clock::{EpochMs, Moment, MonotonicMs};

/// A clock that also runs while the machine is suspended, so that rows age.
#[cfg(target_os = "linux")]
const STEADY_CLOCK: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const STEADY_CLOCK: ClockId = ClockId::Monotonic;

/// The current time.
pub fn now() -> Moment {
    let uptime = clock_gettime(STEADY_CLOCK);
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
