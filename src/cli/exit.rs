//! Exit codes, and the conversion of library errors into a [`CommandError`] with an exit code and hints.

use std::fmt;

use super::hints;
use crate::mesh::{Diagnostics, EditError, SelectError};
use crate::ops::push::Refusal;
use crate::push::{PushError, Verdict};
use crate::store::{BackendError, IdentityError, LockError, StoreError};

/// The process exit code. The numbers are stable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exit {
    /// Success. After a push, nothing that it covers is behind or waiting.
    Done,
    /// General error.
    Failed,
    /// Usage error: an unknown flag, machine or service, or a selector that matches nothing.
    Usage,
    /// The declaration is invalid or requires another version of grid.
    Declaration,
    /// A machine failed or is waiting for another.
    Incomplete,
    /// The push reached its round limit.
    OutOfRounds,
    /// With `--exit-code`: a machine is behind, waiting, failed or blocked by a hold, or evidence is not clean.
    Behind,
    /// Another process holds the lock, or a later push superseded this declaration.
    Locked,
    /// The store is corrupt, is encrypted for other recipients, or does not match a machine.
    Store,
    /// `site run` must be restarted.
    Restart,
    /// Interrupted.
    Interrupted,
    /// The exit code of the command that `grid run` or `grid connect` has run.
    Command(u8),
}

impl Exit {
    /// The exit status of a push. A template over its limits is a fault of the declaration, which no retry can fix.
    pub(crate) fn of_push(result: &crate::push::PushResult) -> Self {
        match result.verdict() {
            Verdict::Incomplete if result.is_declined => Self::Failed,
            Verdict::Incomplete if result.report.exceeds_template_limit() => Self::Declaration,
            verdict => verdict.into(),
        }
    }

    /// All exit codes of grid itself, in ascending order.
    pub const ALL: [Self; 11] = [
        Self::Done,
        Self::Failed,
        Self::Usage,
        Self::Declaration,
        Self::Incomplete,
        Self::OutOfRounds,
        Self::Behind,
        Self::Locked,
        Self::Store,
        Self::Restart,
        Self::Interrupted,
    ];

    /// The numeric exit code.
    pub const fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Declaration => 3,
            Self::Incomplete => 4,
            Self::OutOfRounds => 5,
            Self::Behind => 6,
            Self::Locked => 7,
            Self::Store => 8,
            Self::Restart => 75,
            Self::Interrupted => 130,
            Self::Command(code) => code,
        }
    }

    /// The description used in messages and the man page.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::Done => "success; after a push, nothing that it covers is behind or waiting",
            Self::Failed => "general error",
            Self::Usage => {
                "usage error: an unknown flag, machine or service, or a selector that matches nothing"
            }
            Self::Declaration => {
                "the declaration is invalid or requires another version of grid; site run: more than one network"
            }
            Self::Incomplete => "a machine failed or is waiting for another",
            Self::OutOfRounds => "round limit reached",
            Self::Behind => {
                "status --exit-code: a machine is behind, waiting, failed or left drained, a rollout is halted, a provider on hold has \
                 an outdated grant list, or --probe found drift or bad health; evidence --exit-code: evidence is not clean; diff or \
                 signals diff --exit-code: a push would change something"
            }
            Self::Locked => {
                "another process has locked the mesh or a reporter's state, or a later push superseded this declaration"
            }
            Self::Store => {
                "the store is corrupt, is encrypted for other recipients, belongs to another mesh or environment, or does not match a machine"
            }
            Self::Restart => {
                "site run: restart required because the mode, trust, identity or another start-up setting changed"
            }
            Self::Interrupted => "interrupted",
            Self::Command(_) => "the exit code of the command",
        }
    }
}

impl From<Exit> for std::process::ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

impl From<Verdict> for Exit {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Done => Self::Done,
            Verdict::Fenced => Self::Store,
            Verdict::Incomplete => Self::Incomplete,
            Verdict::Interrupted => Self::Interrupted,
            Verdict::OutOfRounds => Self::OutOfRounds,
        }
    }
}

/// A command failure.
#[derive(Debug)]
pub struct CommandError {
    /// The exit code.
    pub exit: Exit,
    /// The error and its causes.
    pub cause: anyhow::Error,
    /// Suggested next steps, one line each.
    pub hints: Vec<String>,
}

impl CommandError {
    /// An error with its exit code.
    pub fn new(exit: Exit, cause: impl Into<anyhow::Error>) -> Self {
        Self {
            exit,
            cause: cause.into(),
            hints: Vec::new(),
        }
    }

    /// A usage error.
    pub fn usage(message: impl fmt::Display) -> Self {
        Self::new(Exit::Usage, anyhow::anyhow!("{message}"))
    }

    /// A general error.
    pub fn failed(message: impl fmt::Display) -> Self {
        Self::new(Exit::Failed, anyhow::anyhow!("{message}"))
    }

    /// Prefixes the error with the operation that failed.
    pub fn context(mut self, doing: impl fmt::Display + Send + Sync + 'static) -> Self {
        self.cause = self.cause.context(doing);
        self
    }

    /// Adds a suggested next step.
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hints.push(hint.into());
        self
    }

    fn optional_hint(mut self, hint: Option<String>) -> Self {
        self.hints.extend(hint);
        self
    }
}

impl From<anyhow::Error> for CommandError {
    fn from(cause: anyhow::Error) -> Self {
        Self::new(Exit::Failed, cause)
    }
}

impl From<Diagnostics> for CommandError {
    fn from(error: Diagnostics) -> Self {
        Self::new(Exit::Declaration, error)
    }
}

impl From<EditError> for CommandError {
    fn from(error: EditError) -> Self {
        let exit = match &error {
            EditError::UnknownService { .. } | EditError::UnknownNode { .. } => Exit::Usage,
            EditError::Declaration(_) | EditError::Refused(_) => Exit::Declaration,
            _ => Exit::Failed,
        };
        Self::new(exit, error)
    }
}

impl From<SelectError> for CommandError {
    fn from(error: SelectError) -> Self {
        Self::new(Exit::Usage, error)
    }
}

impl From<Refusal> for CommandError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Renamed { old, message } => {
                let error = Self::new(Exit::Declaration, anyhow::anyhow!(message));
                super::hints::mesh::renamed(&old)
                    .into_iter()
                    .fold(error, Self::hint)
            }
            Refusal::WidenedAccount(found) => {
                let error = Self::new(Exit::Declaration, anyhow::anyhow!(found.message));
                found.remedy.into_iter().fold(error, Self::hint)
            }
            Refusal::Superseded(superseded) => {
                let remedy = super::context::superseded_hint(&superseded);
                let hint = format!("{remedy}; to deploy this version anyway, add `--older`");
                Self::new(Exit::Locked, *superseded).hint(hint)
            }
        }
    }
}

impl From<PushError> for CommandError {
    fn from(error: PushError) -> Self {
        match error {
            PushError::Store(error) => error.into(),
            error @ PushError::UnknownNode(_) => Self::new(Exit::Usage, error),
            error @ PushError::Certificate(_) => Self::new(Exit::Failed, error),
        }
    }
}

impl From<StoreError> for CommandError {
    fn from(error: StoreError) -> Self {
        let exit = match &error {
            StoreError::Damaged { .. }
            | StoreError::SealedForOthers { .. }
            | StoreError::Format { .. } => Exit::Store,
            StoreError::NotLocked => Exit::Locked,
            _ => match error.backend() {
                Some(BackendError::LockLost) => Exit::Locked,
                Some(
                    BackendError::Moved(_)
                    | BackendError::InvalidExport(_)
                    | BackendError::ForeignStore(_)
                    | BackendError::ForeignExport(_),
                ) => Exit::Store,
                _ => Exit::Failed,
            },
        };
        let hint = hints::store::store_error(&error);
        Self::new(exit, error).optional_hint(hint)
    }
}

impl From<LockError> for CommandError {
    fn from(error: LockError) -> Self {
        let exit = match &error {
            LockError::Held { .. } | LockError::HolderLives { .. } => Exit::Locked,
            LockError::NoStore { .. } => Exit::Usage,
            _ => Exit::Failed,
        };
        let hint = hints::store::lock_error(&error);
        Self::new(exit, error).optional_hint(hint)
    }
}

impl From<IdentityError> for CommandError {
    fn from(error: IdentityError) -> Self {
        let hint = hints::store::identity_error(&error);
        Self::new(Exit::Failed, error).optional_hint(hint)
    }
}

/// Converts an identity error for an existing store, which a newly created identity could not decrypt.
pub(super) fn identity_lost(error: IdentityError, store: &std::path::Path) -> CommandError {
    let IdentityError::Missing { path } = &error else {
        return error.into();
    };
    let hint = hints::store::restore_identity(path, store);
    CommandError::new(Exit::Failed, error).hint(hint)
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[test]
    fn exit_codes_and_meanings_are_stable() {
        let table: Vec<String> = Exit::ALL
            .iter()
            .map(|exit| format!("{} {}", exit.code(), exit.meaning()))
            .collect();
        insta::assert_snapshot!(table.join("\n"), @"
        0 success; after a push, nothing that it covers is behind or waiting
        1 general error
        2 usage error: an unknown flag, machine or service, or a selector that matches nothing
        3 the declaration is invalid or requires another version of grid; site run: more than one network
        4 a machine failed or is waiting for another
        5 round limit reached
        6 status --exit-code: a machine is behind, waiting, failed or left drained, a rollout is halted, a provider on hold has an outdated grant list, or --probe found drift or bad health; evidence --exit-code: evidence is not clean; diff or signals diff --exit-code: a push would change something
        7 another process has locked the mesh or a reporter's state, or a later push superseded this declaration
        8 the store is corrupt, is encrypted for other recipients, belongs to another mesh or environment, or does not match a machine
        75 site run: restart required because the mode, trust, identity or another start-up setting changed
        130 interrupted
        ");
    }

    #[test]
    fn push_verdict_maps_to_exit_code() {
        let code = |verdict| Exit::from(verdict).code();
        assert_eq!(code(Verdict::Done), 0);
        assert_eq!(code(Verdict::Incomplete), 4);
        assert_eq!(code(Verdict::OutOfRounds), 5);
        assert_eq!(code(Verdict::Fenced), 8);
        assert_eq!(code(Verdict::Interrupted), 130);
    }

    #[test]
    fn an_unwritable_store_has_a_hint_and_reports_the_cause_once() {
        let error = |kind: io::ErrorKind| {
            CommandError::from(StoreError::Io {
                doing: "cannot lock",
                path: ".grid".into(),
                source: kind.into(),
            })
        };
        for kind in [
            io::ErrorKind::PermissionDenied,
            io::ErrorKind::ReadOnlyFilesystem,
            io::ErrorKind::StorageFull,
            io::ErrorKind::NotADirectory, // $GRID_STORE names a file
            io::ErrorKind::AlreadyExists,
        ] {
            let error = error(kind);
            assert_eq!(error.hints.len(), 1, "{kind}");
            let message = crate::cli::ui::causes(&error.cause);
            assert_eq!(message, format!("cannot lock .grid: {kind}"));
        }
        assert!(error(io::ErrorKind::TimedOut).hints.is_empty());
    }

    #[test]
    fn store_and_lock_errors_map_to_exit_codes() {
        let code = |error: StoreError| CommandError::from(error).exit.code();
        let path = std::path::PathBuf::from("x");
        let damaged = StoreError::Damaged {
            path: path.clone(),
            why: "torn".into(),
        };
        let sealed = StoreError::SealedForOthers {
            path: path.clone(),
            recipients: vec![],
            identity: "age1".into(),
        };
        let format = StoreError::Format {
            record: "machine/atlas".into(),
            why: "2".into(),
        };
        assert_eq!([code(damaged), code(sealed), code(format)], [8, 8, 8]);
        assert_eq!(code(StoreError::NotLocked), 7);
        assert_eq!(code(StoreError::Missing { path }), 1);
        let held = LockError::Held { holder: None };
        assert_eq!(CommandError::from(held).exit.code(), 7);
    }
}
