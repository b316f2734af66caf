//! Released paths.

#[doc(hidden)]
pub use crate::template::blocks::describe_block_error as of_blocks;
