//! Released paths.

#[doc(hidden)]
pub use crate::template::blocks::of_blocks;
