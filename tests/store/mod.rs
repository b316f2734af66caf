//! The store.

mod recipients;
mod sled;
