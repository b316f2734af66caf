//! The data of services: where its live copy is, and backups, restores and moves.
//!
//! Each database, and each machine's set of persistent paths, has one live copy. The store names it before any writer
//! can reach it.
//!
//! A server may have been reinstalled or restored since the last push. So a push inspects it before a service starts to
//! use it, and before its accounts change. A server that does not answer keeps its consumers, and gets no new one.
//!
//! | Outdated copy | Detection |
//! |---|---|
//! | Left by a move or a restore | Each new copy gets a higher number, which the server and the store both keep ([`decision`]) |
//! | A clone, at a machine's new address | A clone has every earlier marker. So the push writes a fresh value at the old address, and looks for it at the new one |
//! | A machine that was reset to a snapshot | Its fence token is older than the store's |
//! | The same, after a migration from another machine | Such a migration leaves no token, so the push writes its number on the database's machine |
//!
//! A move or a restore is a [`transfer`]. One commit to the store makes the new copies live, for all the data of a
//! consumer, which cannot run with half of it moved. After a crash, the next push, move, restore or backup finishes the
//! transfer if that commit exists, and otherwise undoes it. Until then, nothing is sent to the machines involved.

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
