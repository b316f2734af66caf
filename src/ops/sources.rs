//! Operations for sources.
