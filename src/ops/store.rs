//! Operations for store.
