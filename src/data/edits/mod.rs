//! The edits that would hide, split or drop data, and so wait for `--accept-data`. No I/O.
//!
//! [`find`] lists the suspect edits, and a push inspects their data. The service of an edit that waits keeps its
//! deployed entry, or the push withholds the placement.

mod copying;
mod deployed_values;
mod detection;
pub(crate) mod messages;
mod paths;
mod withholding;

pub(crate) use self::deployed_values::with_deployed_values;
pub(crate) use self::detection::{Suspect, find, is_declared};
pub(crate) use self::paths::{DeployedPaths, is_within, merged};
pub(crate) use self::withholding::{add_awaited_paths, add_dropped_paths, withhold_placement};
