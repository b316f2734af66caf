//! Released paths.

#[doc(hidden)]
pub use crate::template::missing::{Found, Missing, Sort, innermost, missing};
