//! The declaration's git branch and commit.

pub use crate::ops::git::{GitCheckout, checkout, commit_relation};
