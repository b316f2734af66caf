//! A reader for each format in which a project states its needs. None of them decides anything.

pub(super) mod code;
pub(super) mod compose;
pub(super) mod composer;
pub(super) mod django_settings;
pub(crate) mod dockerfile;
pub(super) mod document;
pub(super) mod dotenv;
mod erb;
pub(super) mod gemfile;
pub(super) mod go_module;
pub(super) mod hosting;
pub(super) mod kamal;
pub(super) mod package_json;
pub(super) mod prisma;
mod python_paths;
pub(super) mod requirements;
mod scope;
pub(super) mod variable_reads;
pub(super) mod versions;
