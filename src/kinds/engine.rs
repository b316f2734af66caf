//! Released paths.

#[doc(hidden)]
pub use crate::template::engine::engine;
