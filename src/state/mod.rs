//! The data that composition, the store and delivery share: releases and the recorded state of each machine.

pub mod bundle;
mod callees;
pub(crate) mod chunk_list;
pub(crate) mod data;
pub mod deployment;
pub(crate) mod drains;
mod earlier_addresses;
mod file_list;
pub(crate) mod handovers;
pub mod health;
pub(crate) mod images;
pub mod location;
pub mod manifest;
pub(crate) mod masks;
mod packed_files;
pub(crate) mod persist;
mod processes;
pub mod release;
pub mod sent;
pub(crate) mod steps;
pub(crate) mod version;

pub use file_list::FileList;
pub use release::Release;
