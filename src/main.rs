//! The program: everything is in the library, see `grid::cli`.
#![forbid(unsafe_code)]

#[cfg(not(feature = "jemalloc"))]
use std::alloc::System as Allocator;
use std::process::ExitCode;

use thresher::Thresher;
// A push allocates many small strings from many threads, which glibc's allocator is slow at.
#[cfg(feature = "jemalloc")]
use tikv_jemallocator::Jemalloc as Allocator;

#[global_allocator]
static ALLOCATOR: Thresher<Allocator> = Thresher::new(Allocator);

fn main() -> ExitCode {
    grid::cli::memory::limit_templates(&ALLOCATOR);
    grid::cli::run(std::env::args_os().collect()).into()
}
