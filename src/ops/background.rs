//! Work that a command need not wait for.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

const HEAD_START: Duration = Duration::from_millis(20);
/// The main thread's usual size.
const STACK_BYTES: usize = 8 * 1024 * 1024;

/// Runs `first`, then `second` unless `first` failed. If `first` is slow, `second` starts without waiting for its result.
/// An error of `first` takes precedence either way.
pub(crate) fn overlap<A: Send, B, E: Send>(
    first: impl Fn() -> Result<A, E> + Sync,
    second: impl FnOnce() -> Result<B, E>,
) -> Result<(A, B), E> {
    let ((sender, receiver), first) = (mpsc::channel(), &first);
    thread::scope(|scope| {
        let builder = thread::Builder::new().stack_size(STACK_BYTES);
        let _ = builder.spawn_scoped(scope, move || sender.send(first()).is_ok());
        match receiver.recv_timeout(HEAD_START) {
            Ok(result) => Ok((result?, second()?)),
            // The thread failed to start.
            Err(RecvTimeoutError::Disconnected) => Ok((first()?, second()?)),
            Err(RecvTimeoutError::Timeout) => {
                let second = second();
                Ok((receiver.recv().unwrap_or_else(|_| first())?, second?))
            }
        }
    })
}

/// Frees `value` on another thread, because that takes a tenth of a command's time on a large mesh. The process may exit
/// first, so `value` must hold no secret, lock or buffered output.
pub(crate) fn drop_later(value: impl Send + 'static) {
    let _ = thread::Builder::new().spawn(move || drop(value));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_error_wins_even_if_it_comes_last() {
        let both_started = std::sync::Barrier::new(2);
        let fail = |error| -> Result<(), &str> {
            both_started.wait();
            Err(error)
        };
        assert_eq!(overlap(|| fail("first"), || fail("second")), Err("first"));
    }
}
