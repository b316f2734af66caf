//! Keeps versions of services in the store, for halted rollouts and for rollbacks.

mod catalog;
mod chunks;
mod deployed;
mod files;
mod limit;
mod record;

pub use catalog::retained_contents;
pub(crate) use catalog::{Catalog, CatalogEntry};
pub(crate) use deployed::{Record, Versions};
pub(super) use files::{load_large_files, missing_file, store_files};
pub(super) use limit::SizeLimit;
pub(super) use record::{announce_versions, record_versions};
