//! Hints for store, lock and identity errors.

use std::io;
use std::path::Path;

use crate::cli::mesh_dir;
use crate::store::{BackendError, IdentityError, LockError, S3Error, StoreError, default_path};

pub(crate) fn store_error(error: &StoreError) -> Option<String> {
    match error {
        StoreError::Io { path, source, .. } => file_error(path, source),
        StoreError::SealedForOthers { .. } => Some(format!(
            "{} $GRID_IDENTITY to use a listed identity, or ask a listed operator to add your key to `recipients` in \
             mesh.toml and push",
            set_or_change(mesh_dir::identity().is_some())
        )),
        _ => None,
    }
}

pub(crate) fn lock_error(error: &LockError) -> Option<String> {
    match error {
        LockError::Io { path, source, .. } => file_error(path, source),
        LockError::Held { .. } => Some(
            "retry when that process finishes; if it no longer exists, run `grid unlock`"
                .to_owned(),
        ),
        LockError::HolderLives { holder } => Some(format!(
            "wait for that process, or run `kill {}` to stop it after the sends in progress",
            holder.pid
        )),
        LockError::NoStore { path } => Some(format!(
            "set $GRID_STORE to an existing store or a new directory, such as {}",
            path.join(".grid").display()
        )),
        LockError::NoLocks { .. } => None,
    }
}

fn set_or_change(is_set: bool) -> &'static str {
    if is_set { "change or unset" } else { "set" }
}

/// The hint for a missing identity file when the store already exists.
pub(crate) fn restore_identity(identity: &Path, store: &Path) -> String {
    format!(
        "restore the identity that opens {}, or {} $GRID_IDENTITY; new operators start with `grid init`",
        store.display(),
        set_or_change(mesh_dir::identity().as_deref() == Some(identity))
    )
}

/// The hint for an identity that failed to load. `None` for errors in the file being decrypted.
pub(crate) fn identity_error(error: &IdentityError) -> Option<String> {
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
        IdentityError::Missing { path } if mesh_dir::identity().as_ref() == Some(path) => {
            "run `unset GRID_IDENTITY` to use your default identity, or `grid init` to create that file".to_owned()
        }
        IdentityError::Missing { .. } => {
            "run `grid init` to create an identity, or set $GRID_IDENTITY".to_owned()
        }
        IdentityError::TooOpen { path, .. } => {
            format!("run `chmod 600 {}`", path.display())
        }
        IdentityError::NoHome => {
            "set $GRID_IDENTITY to your identity file; `grid init` creates it if missing".to_owned()
        }
        IdentityError::Exists { .. } => "run `grid init` again to use the existing identity".to_owned(),
        IdentityError::NotAnIdentity { .. } => format!(
            "set $GRID_IDENTITY to the path or text of an age identity ({})",
            usual()
        ),
        IdentityError::Io { path, source, .. } => match source.kind() {
            io::ErrorKind::IsADirectory => format!(
                "set $GRID_IDENTITY to the identity file ({}) instead of a directory, or unset it",
                usual()
            ),
            io::ErrorKind::InvalidData => format!(
                "set $GRID_IDENTITY to the text file that `grid init` creates ({}), or unset it",
                usual()
            ),
            io::ErrorKind::PermissionDenied => format!(
                "run grid as a user with access to {}, or set $GRID_IDENTITY to your own identity file",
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

fn file_error(path: &Path, error: &io::Error) -> Option<String> {
    let is_denied = error.kind() == io::ErrorKind::PermissionDenied;
    let chown = is_denied.then(|| super::store_owner::chown_hint(path));
    chown
        .flatten()
        .or_else(|| io_error(error).map(str::to_owned))
}

/// The hint for a store directory that is unusable or not writable.
fn io_error(error: &io::Error) -> Option<&'static str> {
    use io::ErrorKind::{
        AlreadyExists, NotADirectory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem,
        StorageFull,
    };
    if let Some(error) = BackendError::of(error) {
        return backend_error(error);
    }
    match error.kind() {
        AlreadyExists | NotADirectory => Some(
            "the store (`.grid` or $GRID_STORE) must be a directory: move the file away and restore the store's \
             backup; without one, the next push creates a new store",
        ),
        PermissionDenied => Some(
            "run grid as the user who owns the store, with $GRID_IDENTITY set to your own identity; read-only \
             commands also need write access for locking",
        ),
        ReadOnlyFilesystem => Some(
            "make the store's file system writable; read-only commands also need write access for locking",
        ),
        StorageFull | QuotaExceeded => Some(
            "free disk space, then resume any interrupted push with `grid push --behind`; no minted account is lost",
        ),
        _ => None,
    }
}

fn backend_error(error: &BackendError) -> Option<&'static str> {
    Some(match error {
        BackendError::NoQuorum(_) => "start a majority of etcd's members, then retry",
        BackendError::ServerCertificate(_) => {
            "set $GRID_ETCD_CACERT to the CA of etcd's certificate, and use a host name that the certificate lists"
        }
        BackendError::TlsRejected(_) => {
            "check that etcd serves TLS and trusts the client certificate in $GRID_ETCD_CERT and $GRID_ETCD_KEY"
        }
        BackendError::Authentication(_) => {
            "set $GRID_ETCD_USER and $GRID_ETCD_PASSWORD to a valid etcd login"
        }
        BackendError::PermissionDenied => {
            "the etcd user needs read and write access to the prefix, and the root role for `grid store compact`"
        }
        BackendError::NoSpace => {
            "run `grid store compact` (with etcd's root role, if it has users), then resume any interrupted push with \
             `grid push --behind`; etcd's `--auto-compaction-retention=1h` prevents a recurrence"
        }
        BackendError::PartlyCompacted(_) => {
            "run `grid store compact` again when those members are back"
        }
        BackendError::ForeignStore(_) => {
            "check `--env`, `store` in mesh.toml and $GRID_STORE; after a rename, run `grid store adopt`"
        }
        BackendError::ForeignExport(_) => {
            "check `--env` and the file; after a rename, add `--adopt`"
        }
        BackendError::LockLost => {
            "retry, or resume an interrupted push with `grid push --behind`; no minted account is lost"
        }
        BackendError::S3(error) => return s3_error(error),
        BackendError::Moved(_) => "update `store` in mesh.toml or $GRID_STORE",
        _ => return None,
    })
}

/// The hint for the bucket of a backup, which needs no right to delete.
pub(crate) fn backup_bucket(error: &S3Error) -> Option<&'static str> {
    match error {
        S3Error::AccessDenied(_) => {
            Some("a restore needs s3:GetObject and s3:ListBucket; a backup also needs s3:PutObject")
        }
        other => s3_error(other),
    }
}

fn s3_error(error: &S3Error) -> Option<&'static str> {
    Some(match error {
        S3Error::Authentication(_) => {
            "check $AWS_ACCESS_KEY_ID, $AWS_SECRET_ACCESS_KEY and $AWS_SESSION_TOKEN"
        }
        S3Error::AccessDenied(_) => {
            "reading needs s3:GetObject and s3:ListBucket; writing also needs s3:PutObject and s3:DeleteObject"
        }
        S3Error::NoBucket => "create the bucket, or check the URL and $AWS_ENDPOINT_URL",
        S3Error::BucketInEndpoint => {
            "remove the bucket from the host name or path in $AWS_ENDPOINT_URL"
        }
        S3Error::ChecksumRequired(_) => "set AWS_CHECKSUM_ALGORITHM=sha256",
        S3Error::Throttled(_) => "retry later, or raise $GRID_S3_TIMEOUT",
        S3Error::Unsuitable(_) => {
            "use a server that supports If-Match and If-None-Match on PUT, or etcd; `grid store export` still reads an existing store"
        }
        _ => return None,
    })
}
