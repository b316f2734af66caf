//! The Jinja2 template engine (minijinja), its resource limits and its diagnostics.

pub(crate) mod blocks;
pub(crate) mod depth;
pub(crate) mod engine;
pub(crate) mod error;
mod explain;
mod filters;
pub(crate) mod formatter;
mod guards;
pub(crate) mod header;
pub(crate) mod limits;
pub(crate) mod missing;
pub(crate) mod redact;
pub(crate) mod undeclared;
