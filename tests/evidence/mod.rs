//! Gateway ingest evidence.

pub mod commands;
mod file_storage;
pub mod ledger;
mod remote;
mod reporter;
