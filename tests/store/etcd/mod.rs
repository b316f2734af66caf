//! The store on a real etcd.

mod commits;
mod faults;
pub mod server;
mod space;
