//! What the store, its lock and an identity refuse: with which exit code it ends, and what to do about it.

use std::io;

use super::{CommandError, Exit};
use crate::cli::exported;
use crate::store::{IdentityError, LockError, StoreError, default_path};

impl From<StoreError> for CommandError {
    fn from(error: StoreError) -> Self {
        let exit = match &error {
            StoreError::Damaged { .. }
            | StoreError::SealedForOthers { .. }
            | StoreError::Format { .. } => Exit::Store,
            StoreError::NotLocked => Exit::Locked,
            _ => Exit::Failed,
        };
        let hints = match &error {
            StoreError::Io { source, .. } => of_the_store(source)
                .map(str::to_owned)
                .into_iter()
                .collect(),
            StoreError::SealedForOthers { .. } => vec![sealed()],
            _ => Vec::new(),
        };
        hints.into_iter().fold(Self::new(exit, error), Self::hint)
    }
}

impl From<LockError> for CommandError {
    fn from(error: LockError) -> Self {
        let exit = match &error {
            LockError::Held { .. } | LockError::HolderLives { .. } => Exit::Locked,
            LockError::NoStore { .. } => Exit::Usage,
            _ => Exit::Failed,
        };
        let hint = match &error {
            LockError::Io { source, .. } => of_the_store(source).map(str::to_owned),
            LockError::Held { .. } => Some(
                "try again once that is done. If that process is gone for good, `grid unlock` takes the lock away"
                    .to_owned(),
            ),
            LockError::HolderLives { holder } => Some(format!(
                "wait for it, or end it: `kill {}`, which finishes the sends under way",
                holder.pid
            )),
            LockError::NoStore { path } => Some(format!(
                "$GRID_STORE names the store's own folder, which may be new: {}, say",
                path.join(".grid").display()
            )),
            LockError::NoLocks { .. } => None,
        };
        hint.into_iter().fold(Self::new(exit, error), Self::hint)
    }
}

/// The hint for an identity that is not a recipient of the store.
fn sealed() -> String {
    let change = if exported::identity().is_some() {
        "change or unset"
    } else {
        "set"
    };
    format!(
        "{change} $GRID_IDENTITY to use a listed identity, or ask a listed operator to add your key to `recipients` in mesh.toml and push"
    )
}

/// No identity is there, for a store that is: another one than the store was sealed for opens nothing of it.
pub(in crate::cli) fn identity_lost(error: IdentityError, store: &std::path::Path) -> CommandError {
    let is_exported = match &error {
        IdentityError::Missing { path } => exported::identity().as_ref() == Some(path),
        _ => return error.into(),
    };
    let change = if is_exported {
        "change or unset"
    } else {
        "set"
    };
    CommandError::new(Exit::Failed, error).hint(format!("restore the identity that opens {}, or {change} $GRID_IDENTITY; new operators start with `grid init`", store.display()))
}

/// What to do where there is no identity to be had, as a clause; nothing for what is wrong with what an identity was to open.
pub(in crate::cli) fn for_an_identity(error: &IdentityError) -> Option<String> {
    let variable = |name| std::env::var_os(name);
    let usual = || {
        let path = default_path(
            variable("XDG_CONFIG_HOME").as_deref(),
            variable("HOME").as_deref(),
        );
        path.map_or_else(
            |_| "in a file".to_owned(),
            |path| format!("by default {}", path.display()),
        )
    };
    Some(match error {
        IdentityError::Missing { path } if exported::identity().as_ref() == Some(path) => {
            "$GRID_IDENTITY names that file: `unset GRID_IDENTITY` has grid take your own, or `grid init` makes one there".to_owned()
        }
        IdentityError::Missing { .. } => {
            "`grid init` makes one, or name yours with $GRID_IDENTITY".to_owned()
        }
        IdentityError::TooOpen { path, .. } => {
            format!("`chmod 600 {}` closes it to them", path.display())
        }
        IdentityError::NoHome => {
            "have $GRID_IDENTITY name your identity file; `grid init` makes it there if there is none".to_owned()
        }
        IdentityError::Exists { .. } => "`grid init` once more keeps it".to_owned(),
        IdentityError::NotAnIdentity { .. } => format!(
            "set $GRID_IDENTITY to the path or text of an age identity ({})",
            usual()
        ),
        IdentityError::Io { path, source, .. } => match source.kind() {
            io::ErrorKind::IsADirectory => format!(
                "have $GRID_IDENTITY name the file itself that `grid init` makes, {}, or unset it",
                usual()
            ),
            io::ErrorKind::InvalidData => format!(
                "have $GRID_IDENTITY name the identity file that `grid init` makes, {}, which is text, or unset it",
                usual()
            ),
            io::ErrorKind::PermissionDenied => format!(
                "run grid as whoever may read and write {}, or have $GRID_IDENTITY name an identity file that you may",
                path.display()
            ),
_ => return None,
        },
        IdentityError::NotForUs { .. }
        | IdentityError::Passphrase
        | IdentityError::NotAnAgeFile { .. }
        | IdentityError::TooLarge
        | IdentityError::NotText => return None,
    })
}

/// What to do where the system lets nobody write in the store's folder, or there is none.
fn of_the_store(error: &io::Error) -> Option<&'static str> {
    use io::ErrorKind::{
        AlreadyExists, NotADirectory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem,
        StorageFull,
    };
    match error.kind() {
        AlreadyExists | NotADirectory => Some(
            "a store is a folder, `.grid` beside mesh.toml or where $GRID_STORE says: move away what stands there, and put the store's \
             backup in its place; without one, the next push makes a new store",
        ),
        PermissionDenied => Some(
            "run grid as the user who owns the store (to read locks files in it too): people who share one all do, each with $GRID_IDENTITY \
             naming an identity of their own",
        ),
        ReadOnlyFilesystem => Some(
            "make its file system writable; a command that only reads locks files in the store too",
        ),
        StorageFull | QuotaExceeded => Some(
            "make room there. No account is lost: what was minted before is stored, and after a push that broke off \
             `grid push --behind` asks the machines and goes on",
        ),
        _ => None,
    }
}

impl From<IdentityError> for CommandError {
    fn from(error: IdentityError) -> Self {
        let remedy = for_an_identity(&error);
        remedy
            .into_iter()
            .fold(Self::new(Exit::Failed, error), Self::hint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_that_nobody_may_write_in_has_a_hint_and_says_the_cause_once() {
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
            let told = crate::cli::ui::causes(&error.cause);
            assert_eq!(told, format!("cannot lock .grid: {kind}"));
        }
        assert!(error(io::ErrorKind::TimedOut).hints.is_empty());
    }

    #[test]
    fn what_a_store_and_a_lock_refuse_has_its_code() {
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
