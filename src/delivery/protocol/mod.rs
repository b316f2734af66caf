//! The controller's side of the exchange with the receiver, over any courier.

mod directories;
mod encoder;
mod hints;
mod layout;
pub(super) mod message;
mod parser;
mod patch;
pub(super) mod plan;
pub(super) mod prepared;
pub(super) mod query;
pub(crate) mod reader;
mod request;
pub(super) mod send;
mod step_output;
mod tar;
mod verdict;
mod withholding;

// The fuzz target also compiles `message.rs`, and supplies its own `super::redact`.
use super::redact;
