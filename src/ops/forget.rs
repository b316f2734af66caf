//! Operations for forget.
