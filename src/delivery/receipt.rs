//! The results of sends and queries. Data from a machine is size-limited, sanitized and validated.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use super::released_scripts::{failed_unit, process_of};
use crate::state::Release;
use crate::state::manifest::Grants;
use crate::state::steps::{DeployStep, Phase, SETUP};
use crate::types::{Digest, ServiceName, Token};

/// The step at which a send failed. The JSON labels are stable.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "FailedStep")]
pub enum StepKind {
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

impl StepKind {
    /// Whether the step runs a command from the current declaration. `remove` comes from an earlier release.
    pub fn runs_what_is_declared(self) -> bool {
        matches!(
            self,
            Self::Test | Self::Migrate | Self::Load | Self::Apply | Self::Check
        )
    }
}

/// A step for which its [`StepKind`] is only the nearest one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExactStep {
    /// A script of a service, such as `build`.
    Script(&'static DeployStep),
    Persist,
    /// The refusal of a version that would lack written files, which is no fault of that version.
    WrittenFiles,
    Sync,
    /// A health test.
    Health,
    /// The test of a binding which the service has not got.
    Login,
    /// The build, pull or export of an image, on the controller.
    Image,
}

impl ExactStep {
    pub fn name(self) -> &'static str {
        match self {
            Self::Script(step) => step.name,
            Self::Persist | Self::WrittenFiles => "persist",
            Self::Sync => "sync",
            Self::Health => "health",
            Self::Login => "login",
            Self::Image => "image",
        }
    }
}

/// The step at which a send failed, with the facts about its end. A courier names one by a constant, such as
/// [`FailedStep::Connect`]. `==` compares only [`Self::kind`].
#[derive(Debug, Clone, Copy, Eq)]
pub struct FailedStep {
    /// The step, or the nearest one.
    pub kind: StepKind,
    pub(crate) exact: Option<ExactStep>,
    pub(crate) has_timed_out: bool,
    /// Whether a grant list is loaded except for some accounts.
    pub(crate) is_partial_load: bool,
    /// Whether a process of the service has exited.
    pub(crate) is_crash: bool,
    /// If the output has that of a process: a time before its start, in seconds since 1970.
    pub(crate) process_start: Option<NonZeroU32>,
}

impl FailedStep {
    pub(crate) fn protects_files(self) -> bool {
        self.exact == Some(ExactStep::WrittenFiles)
    }
}

impl PartialEq for FailedStep {
    fn eq(&self, other: &Self) -> bool {
        self.kind == other.kind
    }
}

macro_rules! constants {
    ($($kind:ident),*) => {$(
        #[doc = concat!("[`StepKind::", stringify!($kind), "`] without further facts.")]
        #[allow(non_upper_case_globals, reason = "named after the variant")]
        pub const $kind: Self = Self::of(StepKind::$kind);
    )*};
}

impl FailedStep {
    constants!(
        Resolve,
        Connect,
        HostKey,
        Authenticate,
        Start,
        Lock,
        Source,
        Unpack,
        Verify,
        Test,
        Switch,
        Install,
        Load,
        Apply,
        Check,
        Remove,
        Receipt,
        Migrate
    );

    pub(crate) const fn of(kind: StepKind) -> Self {
        Self {
            kind,
            exact: None,
            has_timed_out: false,
            is_partial_load: false,
            is_crash: false,
            process_start: None,
        }
    }

    /// Parses the receiver's name for a step.
    pub(crate) fn named(name: &str) -> Self {
        let (kind, exact) = match name {
            "start" => (StepKind::Start, None),
            "lock" => (StepKind::Lock, None),
            "unpack" => (StepKind::Unpack, None),
            "verify" => (StepKind::Verify, None),
            "test" => (StepKind::Test, None),
            "migrate" => (StepKind::Migrate, None),
            "switch" => (StepKind::Switch, None),
            "sync" => (StepKind::Switch, Some(ExactStep::Sync)),
            "install" => (StepKind::Install, None),
            "persist" => (StepKind::Install, Some(ExactStep::Persist)),
            "load" => (StepKind::Load, None),
            "apply" => (StepKind::Apply, None),
            "check" => (StepKind::Check, None),
            "remove" => (StepKind::Remove, None),
            _ => {
                let script = DeployStep::named(name);
                let kind = match script.map(|script| script.phase) {
                    Some(Phase::Prepare) => StepKind::Test,
                    Some(Phase::Activate) => StepKind::Apply,
                    None => StepKind::Receipt,
                };
                (kind, script.map(ExactStep::Script))
            }
        };
        Self {
            exact,
            ..Self::of(kind)
        }
    }
}

/// A failure with only a step and a cause.
pub(crate) fn failure(step: StepKind, cause: impl Into<String>) -> Failure {
    Failure {
        step: FailedStep::of(step),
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
    /// The cause, one line.
    pub cause: String,
    /// An excerpt of the output of the step and its processes; at most 25 lines of at most 2,000 characters.
    pub output: Vec<String>,
    /// A suggested fix.
    pub hint: Option<String>,
}

impl Failure {
    /// The name of the failed step, such as `build`, if its [`StepKind`] is only the nearest one.
    pub fn exact_step(&self) -> Option<&'static str> {
        self.step.exact.map(ExactStep::name)
    }

    /// Whether a service's command timed out.
    pub fn is_out_of_time(&self) -> bool {
        self.service.is_some() && self.step.has_timed_out
    }

    pub(crate) fn of_health_test(mut self) -> Self {
        self.step.exact = Some(ExactStep::Health);
        self
    }

    pub(crate) fn is_of_health_test(&self) -> bool {
        self.step.exact == Some(ExactStep::Health)
    }

    pub(crate) fn of_image(mut self) -> Self {
        self.step.exact = Some(ExactStep::Image);
        self
    }

    pub(crate) fn is_of_image(&self) -> bool {
        self.step.exact == Some(ExactStep::Image)
    }

    pub(crate) fn of_new_binding(mut self) -> Self {
        self.step.exact = Some(ExactStep::Login);
        self
    }

    pub(crate) fn is_of_new_binding(&self) -> bool {
        self.step.exact == Some(ExactStep::Login)
    }

    pub(crate) fn is_of_setup(&self) -> bool {
        self.step.exact == Some(ExactStep::Script(&SETUP))
    }

    /// The process or job that a health test found at fault.
    pub(crate) fn failed_process(&self) -> Option<&str> {
        process_of(failed_unit(&self.cause)?)
    }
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
    /// Services that have only started or stopped some processes.
    pub scaled: Vec<ServiceName>,
    /// Repaired drift, one line each.
    pub mended: Vec<String>,
    /// Services that were removed.
    pub removed: Vec<ServiceName>,
    /// Notes for the operator, one line each.
    pub notes: Vec<String>,
    /// For each service whose directory has kept its mode: whether it is closed to other users.
    pub is_private: BTreeMap<ServiceName, bool>,
    /// The ports that the firewall has left open, because something listened there before.
    pub earlier_listeners: BTreeSet<u16>,
    /// The duration of the send, without its wait in the queue.
    pub took: Option<Duration>,
}

impl Applied {
    /// Whether resending an unchanged release repaired, reloaded or reapplied anything.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_has_an_exact_name_only_if_its_kind_has_another() {
        for (name, kind, exact) in [
            ("test", StepKind::Test, None),
            ("verify", StepKind::Verify, None),
            ("build", StepKind::Test, Some("build")),
            ("stop", StepKind::Apply, Some("stop")),
            ("persist", StepKind::Install, Some("persist")),
            ("sync", StepKind::Switch, Some("sync")),
            ("unknown", StepKind::Receipt, None),
        ] {
            let step = FailedStep::named(name);
            assert_eq!((step.kind, step.exact.map(ExactStep::name)), (kind, exact));
            assert_eq!(step, FailedStep::of(kind));
        }
    }
}
