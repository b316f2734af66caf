//! The operator's side of a push: credentials, prompts and output.

use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};
use jiff::civil::Date;

use super::{PushRequest, Refusal};
use crate::data::event::DataEvent;
use crate::delivery::{CourierSettings, Couriers, Failure, Gate};
use crate::mesh::{Loaded, Recipient, SelectError};
use crate::ops::git::GitCheckout;
use crate::ops::sources::FsSources;
use crate::ops::store::{Reading, Writing};
use crate::push::{Event, Problem, PushError, PushResult};
use crate::store::{AccessChanges, Entry, LockError, MeshStore, StoreError};
use crate::types::{Finding, ServiceName};

/// A declaration with its directory.
pub(crate) type Declaration = (Utf8PathBuf, Loaded);

pub(crate) trait Frontend {
    type Error: From<StoreError>
        + From<LockError>
        + From<PushError>
        + From<SelectError>
        + From<Refusal>;

    fn today(&self) -> Date;

    /// The operator, as `user@host`.
    fn author(&self) -> String;

    fn is_ci_job(&self) -> bool {
        false
    }

    /// The operator and the command, for the machines' logs.
    fn sender(&self, git: Option<&GitCheckout>) -> String;

    /// Opens the store under the mesh lock, with the operator's identity.
    fn lock(
        &mut self,
        declaration: Declaration,
        request: &PushRequest,
    ) -> Result<Writing, Self::Error>;

    /// Opens the store, if it exists, without the lock.
    fn read(&self, declaration: Declaration) -> Result<(Reading, Option<MeshStore>), Self::Error>;

    /// The gate that an interruption closes.
    fn gate(&mut self) -> Result<Gate, Self::Error>;

    /// Asks, until `gate` closes, whether the writers of a service are stopped.
    fn stop_prompt(&self, gate: Gate) -> Box<dyn Fn(&ServiceName) -> bool>;

    /// Asks a question that `--yes` does not answer. Without a terminal, the answer is no.
    fn question_prompt(&self, gate: Gate) -> Box<dyn Fn(&str) -> bool>;

    fn couriers(&self, settings: CourierSettings, loaded: &Loaded) -> Couriers;

    fn sources(
        &self,
        directory: &Utf8Path,
        loaded: &Loaded,
        recipients: &[Recipient],
    ) -> Arc<FsSources>;

    /// The command's journal entry. `outcome` is `None` before the push.
    fn entry(&self, writing: &Writing, outcome: Option<&Result<PushResult, Self::Error>>) -> Entry;

    /// A problem's message and underlying failure, for the journal.
    fn describe(problem: &Problem) -> (String, Option<&Failure>);

    fn notify(&mut self, notice: Notice);

    /// Whether [`Self::present`] prints the findings among the events.
    fn shows_findings_inline(&self) -> bool;

    /// Runs `push`, and shows its progress.
    fn present(
        &mut self,
        presentation: Presentation<'_>,
        push: impl FnOnce(Observer<'_>) -> Result<PushResult, PushError>,
    ) -> Result<PushResult, Self::Error>;
}

pub(crate) enum Notice {
    Finding(Finding),
    /// A message that needs no action.
    Remark(String),
    /// The changes of recipients that the next push makes.
    PendingAccess(AccessChanges),
}

/// The facts that the progress output needs besides the events.
pub(crate) struct Presentation<'a> {
    pub loaded: &'a Loaded,
    pub git: Option<&'a GitCheckout>,
    pub is_dry_run: bool,
}

pub(crate) struct Observer<'a> {
    pub event: &'a mut dyn FnMut(&Event),
    pub note: &'a dyn Fn(Finding),
    pub remark: &'a dyn Fn(String),
    pub progress: &'a dyn Fn(DataEvent),
}
