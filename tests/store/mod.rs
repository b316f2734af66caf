//! The store.

mod ci_examples;
mod contract;
pub mod etcd;
mod interrupted;
mod lost_secrets;
mod ownership;
mod recipients;
mod restore;
pub mod s3;
mod sled;
