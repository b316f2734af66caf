//! Released paths.

#[doc(hidden)]
pub use crate::template::formatter::{Names, no_text};
