//! The results of sends and queries. Data from a machine is size-limited, sanitized and validated.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::state::Release;
use crate::state::manifest::Grants;
use crate::types::{Digest, ServiceName, Token};

/// The step at which a send failed. The JSON labels are stable.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum FailedStep {
    /// The name does not resolve.
    Resolve,
    /// No connection: refused, unreachable, timed out.
    Connect,
    /// The host key is unknown, changed or revoked.
    HostKey,
    /// SSH authentication failed.
    Authenticate,
    /// The remote script did not start: a POSIX shell or a tool is missing, or sudo requires a password.
    Start,
    /// Another send holds the machine's lock.
    Lock,
    /// A source file changed or vanished while it was sent.
    Source,
    /// The transfer was incomplete: the connection was lost or the disk is full.
    Unpack,
    /// A checksum does not match.
    Verify,
    /// A service's `test`.
    Test,
    /// `current` could not be switched.
    Switch,
    /// A file could not be installed.
    Install,
    /// A provider failed to load its grant list.
    Load,
    /// A service's `apply`.
    Apply,
    /// A service's `check`, or the verification of a loaded grant list.
    Check,
    /// A service's `remove`.
    Remove,
    /// The connection was lost, or the response was invalid, after the remote script started.
    Receipt,
    /// A service's `migrate`.
    Migrate,
}

impl FailedStep {
    /// Whether the step runs a command from the current declaration. `remove` comes from an earlier release.
    #[must_use]
    pub fn runs_what_is_declared(self) -> bool {
        matches!(
            self,
            Self::Test | Self::Migrate | Self::Load | Self::Apply | Self::Check
        )
    }
}

/// A failure with only a step and a cause.
pub(crate) fn failure(step: FailedStep, cause: impl Into<String>) -> Failure {
    Failure {
        step,
        service: None,
        cause: cause.into(),
        output: Vec::new(),
        hint: None,
    }
}

/// Why a send failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The failed step.
    pub step: FailedStep,
    /// The service that the step belongs to, if any.
    pub service: Option<ServiceName>,
    /// The cause, one line. To display it, use [`Failure::message`].
    pub cause: String,
    /// An excerpt of the output of the step and its processes; at most 25 lines of at most 500 characters.
    pub output: Vec<String>,
    /// A suggested fix.
    pub hint: Option<String>,
}

/// A send that the machine acknowledged.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Applied {
    /// Bytes of file content that were sent.
    pub bytes: u64,
    /// Files that were sent.
    pub files: u64,
    /// Providers whose grant list was loaded, in order.
    pub loaded: Vec<ServiceName>,
    /// Services that were applied, in order.
    pub applied: Vec<ServiceName>,
    /// Repaired drift, one line each.
    pub mended: Vec<String>,
    /// Services that were removed.
    pub removed: Vec<ServiceName>,
    /// Notes for the operator, one line each.
    pub notes: Vec<String>,
}

impl Applied {
    /// Whether resending an unchanged release repaired, reloaded or reapplied anything.
    #[must_use]
    pub fn has_mended(&self) -> bool {
        !(self.mended.is_empty() && self.loaded.is_empty() && self.applied.is_empty())
    }
}

/// The result of a send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The release is active, its grant lists are loaded and its checks passed.
    Applied(Applied),
    /// Skipped because the [`Gate`](super::Gate) closed first.
    KeptBack,
    /// No connection was made: the machine received nothing.
    NotReached(Failure),
    /// The send failed before the machine's release changed.
    Refused(Failure),
    /// The machine rolled back to the previous release. Existing providers keep grant lists that loaded successfully.
    RolledBack {
        /// The cause of the rollback.
        failure: Failure,
        /// The providers whose newer grant list stayed loaded.
        lists: BTreeSet<ServiceName>,
    },
    /// The machine's state is unknown: the connection was lost or the rollback failed.
    Uncertain(Failure),
    /// The fence: the machine holds the token of another send. Nothing was changed.
    Fenced {
        /// The machine's token; `None` if it is missing or invalid.
        held: Option<Token>,
        /// The last lines of the machine's log, which name the senders.
        log: Vec<String>,
    },
}

/// The deployed state that a machine reports.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RemoteState {
    /// The token of the last accepted send, if any.
    pub token: Option<Token>,
    /// The current release; `None` if it is missing or its manifest is corrupt.
    pub manifest: Option<Arc<Release>>,
    /// The digest of the current release, if its manifest is corrupt or a rollback to it failed.
    pub damaged: Option<Digest>,
    /// Grant lists newer than the manifest's, kept from a send that was rolled back.
    pub lists: BTreeMap<ServiceName, Grants>,
    /// The last lines of the machine's own log.
    pub log: Vec<String>,
}

/// The result of a read-only inspection of a machine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProbeResult {
    /// The token of the last accepted send, if any.
    pub token: Option<Token>,
    /// The digest of the current release, if any.
    pub current: Option<Digest>,
    /// Describes the problem if `current` is not a link to a release.
    pub odd: Option<String>,
    /// A send is in progress, so file differences are not reported.
    pub busy: bool,
    /// The number of modified or missing files in the expected release.
    pub differing: u64,
    /// The first 20 of their paths. Installed files have absolute paths.
    pub differs: Vec<String>,
}

impl ProbeResult {
    pub(super) const MAX_LISTED_FILES: usize = 20;
}

/// The result of a query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The machine's deployed state.
    Holds(RemoteState),
    /// The result of a read-only inspection.
    Seen(ProbeResult),
    /// Skipped because the [`Gate`](super::Gate) closed first.
    KeptBack,
    /// The query failed.
    Unknown(Failure),
}
