//! Keeps the deployed record up to date during a push.
//!
//! The push proposes its entries, and notes the origin of each release before the send. An entry becomes deployed when
//! the first machine acknowledges such a release, or is found to have it already.

mod ending;
pub(super) mod entries;
pub(super) mod notes;
mod sends;
