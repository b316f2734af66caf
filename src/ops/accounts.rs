//! Operations for accounts.
