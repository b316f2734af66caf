//! The store.

mod ci_examples;
mod contract;
pub mod etcd;
mod recipients;
mod restore;
mod sled;
