//! Templates, files and secrets on the controller.

pub use crate::ops::sources::FsSources;
