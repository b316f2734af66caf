//! The `next:` hints that suggest how to continue or recover.

pub(super) mod fences;
pub(super) mod intended_command;
pub(super) mod logs;
pub(super) mod mesh;
pub(super) mod push;
pub(super) mod rollout;
pub(super) mod store;
mod store_owner;
pub(super) mod usage;
