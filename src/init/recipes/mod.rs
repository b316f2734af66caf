//! The parts of a declaration that depend on the project's language or framework.

pub(super) mod django;
pub(super) mod example;
mod generators;
pub(super) mod go;
pub(super) mod image;
pub(super) mod laravel;
pub(super) mod node;
pub(super) mod python;
pub(super) mod rails;
mod ruby_version;
pub(super) mod static_site;
mod virtualenv;
