//! Work that a command need not wait for.

use std::thread;

/// Frees `value` on another thread, because that takes a tenth of a command's time on a large mesh. The process may exit
/// first, so `value` must hold no secret, lock or buffered output.
pub(crate) fn drop_later(value: impl Send + 'static) {
    let _ = thread::Builder::new().spawn(move || drop(value));
}
