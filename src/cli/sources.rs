//! Templates, files and secrets on the controller.

pub use crate::ops::sources::{FindIdentity, FsSources, StderrHandler};

// Paths released in 0.1.0.
#[doc(hidden)]
pub use self::StderrHandler as Hear;
