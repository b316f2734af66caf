//! The composition rules, described in `docs/internals/composition.md`: [`grants`] (rule 1), [`bindings`] (rule 2),
//! [`services`] (rules 3 to 5), `rollouts` (rule 6), `leaders` (rule 7) and `serving` (rule 8).

pub mod bindings;
pub mod closed_accounts;
pub(crate) mod data;
pub mod grants;
pub mod identities;
pub(crate) mod jobs;
pub mod kind_change;
pub(crate) mod leaders;
pub(crate) mod migrations;
mod outline;
pub(crate) mod predecessors;
pub(crate) mod provider_departure;
pub(crate) mod rollouts;
pub mod services;
pub(crate) mod serving;
pub(crate) mod singletons;
pub(crate) mod swim_keys;
pub mod uses;
pub(crate) mod waves;
