//! Refuses to push a declaration that a later push superseded, unless `--older` says that it is meant.

use crate::cli::context::newer_one;
use crate::cli::exit::{CommandError, Exit};
use crate::push::Superseded;

/// Refuses if a push superseded what is declared.
///
/// # Errors
/// Exit 7 then.
pub(super) fn refuse(found: Option<Superseded>) -> Result<(), CommandError> {
    let Some(found) = found else {
        return Ok(());
    };
    let remedy = newer_one(&found);
    Err(CommandError::new(Exit::Locked, found).hint(format!(
        "{remedy}; to deploy this version anyway, add `--older`"
    )))
}
