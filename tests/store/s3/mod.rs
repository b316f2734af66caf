//! The store on S3, beyond the behaviour that every backend shares.

mod credentials;
mod faults;
mod locking;
mod packs;
mod proxy;
pub mod server;
