//! Lets the simulation compare each cached value with a recomputed one. Only debug builds have this module.

use std::fmt::Debug;

use super::PushOptions;

/// The sender of a real push is `USER@HOST`.
const SIMULATION: &str = "simulation";

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct CacheCheck {
    is_on: bool,
}

impl CacheCheck {
    pub fn of(options: &PushOptions) -> Self {
        Self {
            is_on: options.sender == SIMULATION,
        }
    }

    /// Compares the debug output, because a survey has no `PartialEq`.
    pub fn compare<T: Debug>(self, name: &str, cached: &T, compute: impl FnOnce() -> T) {
        if self.is_on {
            let (cached, current) = (format!("{cached:?}"), format!("{:?}", compute()));
            debug_assert!(
                cached == current,
                "stale {name}:\n cached: {cached}\ncurrent: {current}"
            );
        }
    }
}
