//! The system's random source.

use rand::rand_core::UnwrapErr;
use rand::rngs::SysRng;
use rand::{Rng as _, TryRng as _};

use crate::types::RandomSource;

/// The operating system's random source, used for keys, secrets and tokens.
///
/// Panics if the system provides no random bytes, because continuing would mint all-zero secrets.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemRandom;

impl RandomSource for SystemRandom {
    fn fill(&mut self, bytes: &mut [u8]) {
        // Retry once, because the call may have been interrupted.
        if SysRng.try_fill_bytes(bytes).is_err() {
            UnwrapErr(SysRng).fill_bytes(bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn system_random_fills_buffer_with_distinct_bytes() {
        let (mut a, mut b) = ([0; 64], [0; 64]);
        SystemRandom.fill(&mut a);
        SystemRandom.fill(&mut b);
        assert_ne!(a, b);
        assert_ne!(a[32..], [0; 32]);
    }
}
