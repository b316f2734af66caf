//! The Jinja2 template engine (minijinja), its resource limits and its diagnostics.

pub(crate) mod blocks;
mod builtins;
mod delimiters;
pub(crate) mod depth;
pub(crate) mod engine;
pub(crate) mod error;
mod explain;
mod filters;
pub(crate) mod formatter;
mod guards;
pub(crate) mod header;
pub(crate) mod keys;
pub(crate) mod limits;
pub(crate) mod memory;
pub(crate) mod missing;
mod operands;
pub(crate) mod redact;
mod registry;
pub(crate) mod undeclared;
mod undefined;
