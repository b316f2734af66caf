//! The store.

mod ci_examples;
mod contract;
mod etcd;
mod recipients;
mod restore;
mod sled;
