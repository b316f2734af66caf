//! Work that a command need not wait for.

use std::thread;

/// Frees `value` on another thread, because a large mesh consists of many small allocations. The process may exit
/// first, so `value` must hold no secret, lock or buffered output.
pub(crate) fn drop_later(value: impl Send + 'static) {
    let _ = thread::Builder::new().spawn(move || drop(value));
}
