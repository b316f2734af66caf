//! Terminal output: streams, styling, shared message fragments, and the narration and summary of a push.

pub(super) mod advice;
mod confirmation;
mod excerpt;
pub(super) mod fitted_table;
pub(super) mod line;
pub(super) mod narrator;
pub(super) mod phrases;
pub(super) mod progress;
pub(super) mod redact;
pub(super) mod rollouts;
mod services;
pub(super) mod set_aside;
pub(super) mod summary;
pub mod ui;
pub(super) mod unified_diff;
