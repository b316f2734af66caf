//! The data of services: where its live copy is, and backups, restores and moves.
//!
//! Each database, and each machine's set of persistent paths, has one live copy. The store names it before any writer
//! can reach it.

pub(crate) mod action;
pub(crate) mod archive;
pub(crate) mod backup;
mod compression;
pub(crate) mod consumers;
mod control;
pub(crate) mod decision;
pub(crate) mod edits;
pub(crate) mod empty_databases;
mod error;
pub(crate) mod event;
pub(crate) mod inventory;
pub(crate) mod left_behind;
mod listing;
mod merging;
pub(crate) mod moving;
pub(crate) mod problems;
mod rehearsal;
pub(crate) mod relocations;
mod renames;
pub(crate) mod restore;
pub(crate) mod schema;
mod script;
mod series;
pub(crate) mod sessions;
pub(crate) mod stamps;
mod streams;
pub(crate) mod tracking;
mod transfer;

pub(crate) use self::control::{DataControl, Observations};
pub(crate) use self::error::DataError;
pub(crate) use self::transfer::Ledger;

pub(crate) type Result<T> = std::result::Result<T, DataError>;
