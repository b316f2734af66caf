//! Gateway ingest evidence.

mod commands;
mod file_storage;
pub mod ledger;
mod remote;
mod reporter;
