//! Provisions (the accounts that consumers have on providers) and site identities.
//!
//! This module is pure: randomness, the date and the store's era are passed in. The caller must persist anything minted
//! here before sending it.

pub mod certificate;
mod generation;
mod identity;
mod mint;
pub(crate) mod secrets;
pub(crate) mod swim_keys;

pub use generation::{
    Credential, Issued, Provision, ProvisionError, ProvisionId, Provisions, State,
};
pub use identity::{
    Authorities, Authority, Identities, Identity, Need, RENEWAL_WINDOW_DAYS, SiteIdentity,
    days_left, forced_renewal_date,
};
pub use mint::{mint, missing, wanted_by};
