//! The failures of backups, restores and moves. Each message includes its cause.

use std::io;
use std::path::{Path, PathBuf};

use super::action::Action;
use crate::compose::sources::SourceError;
use crate::delivery::invocation::ScriptError;
use crate::state::data::Place;
use crate::store::{BackendError, S3Error, StoreError};
use crate::types::{NodeName, ServiceName};

#[derive(Debug, thiserror::Error)]
pub(crate) enum DataError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Secret(#[from] SourceError),
    #[error("failed to {verb} {}: {source}", path.display())]
    File {
        verb: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error("failed to {operation}: {source}")]
    Stream {
        operation: &'static str,
        source: io::Error,
    },
    /// The caller names the operation.
    #[error(transparent)]
    Io(io::Error),
    /// A script gave no exit code.
    #[error("{}", .0.cause)]
    Connection(ScriptError),
    /// A script failed, or its answer is unusable.
    #[error("{0}")]
    Script(String),
    #[error("it is truncated, corrupt or no backup ({0})")]
    DamagedArchive(String),
    /// `older` is the newest complete backup before it.
    #[error("the newest backup, {}, is damaged: {cause}", path.display())]
    DamagedBackup {
        path: PathBuf,
        cause: String,
        older: Option<PathBuf>,
    },
    /// Has the failure of the stream that was running, if any.
    #[error("{}", .0.as_ref().map_or("interrupted".to_owned(), ToString::to_string))]
    Interrupted(Option<Box<DataError>>),
    /// The request does not fit the declaration, the records or the archive.
    #[error("{0}")]
    Refused(String),
    #[error("{0} was not moved, because its writers were not confirmed as stopped")]
    Declined(ServiceName),
    /// Data, or the record of it, is absent.
    #[error("{0}")]
    Missing(String),
    /// A new copy differs from its source.
    #[error("{0}")]
    Mismatch(String),

    #[error("failed to {} the data of {service} on {place}: {source}", action.verb())]
    Action {
        action: Action,
        service: ServiceName,
        place: Box<Place>,
        source: Box<DataError>,
    },
    #[error("cannot restore {}: {source}", path.display())]
    Archive {
        path: PathBuf,
        source: Box<DataError>,
    },
    /// The causes for the datasets that a backup cannot read.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Unreadable(Vec<DataError>),
    #[error("{0}; the data is as it was")]
    Undone(#[source] Box<DataError>),
    #[error(
        "{source}; then {service} failed to resume, and is down until `grid push --all` starts it"
    )]
    NotResumed {
        source: Box<DataError>,
        service: ServiceName,
    },
    /// A transfer failed, and so did the attempt to end it.
    #[error("{source}; then {settling}")]
    Unsettled {
        source: Box<DataError>,
        settling: Box<DataError>,
    },
}

impl DataError {
    /// Whether the machine could not even start a script.
    pub(crate) fn is_unreachable(&self) -> bool {
        match self {
            Self::Connection(error) => !error.has_started,
            Self::Action { source, .. } => source.is_unreachable(),
            _ => false,
        }
    }

    pub fn file(verb: &'static str, path: &Path) -> impl Fn(io::Error) -> Self + Copy {
        move |source| Self::File {
            verb,
            path: path.to_owned(),
            source,
        }
    }

    /// The failed request, if the cause is the bucket of a backup.
    pub fn bucket_failure(&self) -> Option<&S3Error> {
        match self {
            Self::File { source, .. } | Self::Io(source) => match BackendError::of(source)? {
                BackendError::S3(failure) => Some(failure),
                _ => None,
            },
            Self::Archive { source, .. } | Self::Unsettled { source, .. } => {
                source.bucket_failure()
            }
            _ => None,
        }
    }

    /// The machine on which an action failed first.
    pub fn node(&self) -> Option<&NodeName> {
        match self {
            Self::Action { place, .. } => Some(&place.node),
            Self::Interrupted(Some(source))
            | Self::Undone(source)
            | Self::NotResumed { source, .. }
            | Self::Unsettled { source, .. } => source.node(),
            _ => None,
        }
    }

    pub(super) fn stream(operation: &'static str) -> impl Fn(io::Error) -> Self + Copy {
        move |source| Self::Stream { operation, source }
    }
}
