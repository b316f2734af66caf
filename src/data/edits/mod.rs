//! The edits that would hide, split or drop data, and so wait for `--accept-data`. No I/O.
//!
//! [`find`] lists the suspect edits, a push inspects their data, and [`withhold`] takes those that wait out of the
//! declaration. The rest of the push then works with the deployed values.

mod detection;
pub(crate) mod messages;
mod paths;
mod withholding;

pub(crate) use self::detection::{Suspect, established, find, is_declared, revoked_paths};
pub(crate) use self::paths::{DeployedPaths, is_within};
pub(crate) use self::withholding::{
    add_dropped_paths, with_deployed_providers, withhold, withhold_recorded,
};
