//! Released paths.

#[doc(hidden)]
pub use crate::template::error::TemplateError;
