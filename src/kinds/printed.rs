//! Released paths.

#[doc(hidden)]
pub use crate::template::formatter::{KeyLister as Names, describe_unprintable as no_text};
