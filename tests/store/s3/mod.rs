//! The store on S3, beyond the behaviour that every backend shares.
//!
//! Each test starts a server, so about half of them run only in `tests/run all`.

mod credentials;
mod faults;
mod locking;
mod packs;
pub mod proxy;
pub mod server;
