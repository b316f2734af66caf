//! Operations for status.
