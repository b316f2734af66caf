//! The push as an operation. A command gives a [`PushRequest`], and its [`Frontend`] for the operator's side.

mod backup_key;
mod dry_run;
mod dry_run_store;
mod fallback;
mod frontend;
mod journal;
mod journaling_store;
mod large_change;
mod locked;
mod new_hosts;
mod preview;
mod refusal;
mod request;
mod take_over_preview;

pub(crate) use self::dry_run::DryRun;
pub(crate) use self::dry_run_store::DryRunStore;
pub(crate) use self::fallback::prepare_fallback;
pub(crate) use self::frontend::{Declaration, Frontend, Notice, Observer, Presentation};
pub(super) use self::journal::forgotten_in;
pub(crate) use self::journal::{forgotten, other_projects};
pub(crate) use self::locked::{Preparation, no_preparation, run_push};
pub(crate) use self::preview::preview;
pub(crate) use self::refusal::{Refusal, previous_name, refuse_renamed, rename_warning};
pub(crate) use self::request::{DEFAULT_PARALLEL, Purpose, PushRequest, Targets};
