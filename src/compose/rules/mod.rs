//! The composition rules, described in `docs/architecture.md`: [`grants`] (rule 1), [`bindings`] (rule 2) and
//! [`services`] (rules 3 to 5).

pub mod bindings;
pub mod closed_accounts;
pub mod grants;
pub mod identities;
pub mod kind_change;
mod outline;
pub mod provider_handover;
pub mod services;
pub(crate) mod swim_keys;
pub mod uses;
