//! Ends the program when a template exhausts its memory.

use std::io::Write as _;

use signal_hook::consts::SIGABRT;
use thresher::Thresher;

use super::exit::Exit;
use crate::template::memory;

/// Enforces the memory limit of templates through the program's global allocator.
pub fn limit_templates<A: Sync>(allocator: &'static Thresher<A>) {
    let is_rendering = memory::enforce(allocator, |error| {
        let _ = writeln!(std::io::stderr(), "error: {error}");
        signal_hook::low_level::exit(i32::from(Exit::Declaration.code()));
    });
    // If the system refuses an allocation before the limit is reached, Rust prints its size and aborts.
    let status = i32::from(Exit::Declaration.code());
    let _ = signal_hook::flag::register_conditional_shutdown(SIGABRT, status, is_rendering);
}
