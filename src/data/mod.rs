//! The data of services: where its live copy is, and backups, restores and moves.

pub(crate) mod archive;
pub(crate) mod backup;
mod control;
pub(crate) mod moving;
pub(crate) mod restore;
pub(crate) mod tracking;
mod transfer;

pub(crate) use self::control::{DataControl, Sighting};
pub(crate) use self::transfer::Ledger;

/// The error says what failed, where and why.
pub(crate) type Result<T> = std::result::Result<T, String>;
