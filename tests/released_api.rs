//! The public API of every release. This module fails to compile if a released path or shape changes.

// Includes the APIs of de2d415 and 9ff5d30. 30900c1, 30c51789, ebcf245e and b2ef576b have the same API.
#[rustfmt::skip]
#[path = "released_api/7864271.rs"]
mod release_7864271;

// The output of generate.py for eb4ae43c, 095922ea, 6750782d and c34a39f1 adds only this implementation.
// For c34a39f1 it also lists the private module `push::whose`, which shares its name with a public function.
const _: fn() -> grid::cli::view::MachineState = Default::default;

// generate.py skips the types that have no public path, but a pattern can bind their values.
const _: fn(grid::site::CheckError) -> Option<Box<dyn std::error::Error + Send + Sync>> =
    |error| match error {
        grid::site::CheckError::Unfit(cause) => Some(Box::new(cause)),
        _ => None,
    };
