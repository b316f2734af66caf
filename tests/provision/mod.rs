//! Site identities and their renewal.

mod identities;
mod identity_faults;
mod swim_keys;
