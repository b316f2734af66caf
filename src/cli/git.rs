//! The declaration's git branch and commit.

pub use crate::ops::git::{GitCheckout, checkout, commit_relation};

// Paths released in 0.1.0.
#[doc(hidden)]
pub use self::{GitCheckout as GitPlace, checkout as place, commit_relation as kinship};
