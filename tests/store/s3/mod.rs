//! The store on S3, beyond the behaviour that every backend shares.

mod credentials;
mod faults;
mod locking;
mod packs;
pub mod proxy;
pub mod server;
