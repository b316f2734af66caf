//! The Jinja2 template engine (minijinja), its resource limits and its diagnostics.

pub(crate) mod depth;
pub(crate) mod guards;
pub(crate) mod limits;
