//! The data that composition, the store and delivery share: releases and the recorded state of each machine.

pub mod bundle;
mod callees;
pub(crate) mod chunk_list;
pub(crate) mod data;
pub(crate) mod deployed;
pub(crate) mod deployment;
pub(crate) mod drains;
mod earlier_addresses;
pub(crate) mod edits;
mod file_list;
pub(crate) mod former_inputs;
pub(crate) mod handovers;
pub(crate) mod health;
pub(crate) mod images;
pub(crate) mod location;
pub(crate) mod maintenance;
pub(crate) mod manifest;
pub(crate) mod masks;
pub(crate) mod notes;
mod packed_files;
pub(crate) mod persist;
pub(crate) mod processes;
pub(crate) mod release;
pub(crate) mod sent;
pub(crate) mod step_inputs;
pub(crate) mod steps;
pub(crate) mod version;

pub(crate) use file_list::FileList;
pub(crate) use release::Release;
