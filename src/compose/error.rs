//! Composition errors.

use super::environment;
use super::other_kind::OtherKind;
use super::sources::SourceError;
use crate::kinds;
use crate::words::{NodeName, PathError, ServiceName};

/// Why a machine cannot be composed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ComposeError {
    /// The declaration has no such machine.
    #[error("there is no machine {0} in the declaration")]
    NoNode(NodeName),
    /// The manifest exceeds [`Manifest::MAX_BYTES`](crate::state::manifest::Manifest::MAX_BYTES).
    #[error(
        "{0} has too many files or accounts: what is written down of them is longer than 64 MiB"
    )]
    TooLong(NodeName),
    /// A source cannot be read.
    #[error("{service}: {source}")]
    Source {
        /// The service.
        service: ServiceName,
        /// The cause.
        source: SourceError,
    },
    /// A template failed to render.
    #[error("{service}: {source}")]
    Template {
        /// The service.
        service: ServiceName,
        /// The cause.
        source: Box<kinds::TemplateError>,
    },
    /// A grant list or binding failed to render.
    #[error("{service}: {source}")]
    Kind {
        /// The service.
        service: ServiceName,
        /// The cause.
        source: kinds::KindError,
    },
    /// A provider's kind changed while it has accounts.
    #[error("{0}")]
    OtherKind(OtherKind),
    /// The grant list of a provider that is being removed, but is still in use, failed to render.
    #[error(
        "{service} stays as it is for now, and its list, which changes, cannot be written any more: {why}; put back what is missing, at \
         least until {service} has left"
    )]
    Leaving {
        /// The service.
        service: ServiceName,
        /// The cause.
        why: String,
    },
    /// The site's files cannot be written.
    #[error("the site of {node}: {why}")]
    Site {
        /// The machine's name, or `every machine`.
        node: String,
        /// The cause.
        why: String,
    },
    /// A path is not valid in a release.
    #[error("{service}: {path}: {source}")]
    Path {
        /// The service.
        service: ServiceName,
        /// The path.
        path: String,
        /// The cause.
        source: PathError,
    },
    /// An environment variable cannot be written.
    #[error("{service}: {source}")]
    Environment {
        /// The service.
        service: ServiceName,
        /// The cause.
        source: environment::EnvironmentError,
    },
}

impl ComposeError {
    /// The suggested fix, as an imperative clause. It always concerns the controller, never the machine.
    #[must_use]
    pub fn remedy(&self) -> String {
        let place = match self {
            Self::NoNode(node) => format!("[nodes.{node}]"),
            Self::TooLong(_) => return "pack files that belong together into one".to_owned(),
            Self::Source { source, .. } => return source.remedy(),
            Self::Template { source: wrong, .. }
            | Self::Kind {
                source: kinds::KindError::Template(wrong),
                ..
            } => match &wrong.remedy {
                Some(remedy) => return remedy.clone(),
                None => wrong.place(),
            },
            Self::OtherKind(other) => return other.remedy(),
            Self::Site { .. } => "[signals]".to_owned(),
            Self::Kind { service, .. }
            | Self::Leaving { service, .. }
            | Self::Path { service, .. }
            | Self::Environment { service, .. } => format!("[services.{service}]"),
        };
        format!("mend {place}")
    }

    /// Adds the context that `service` is being removed.
    pub(super) fn while_it_leaves(self, service: &ServiceName) -> Self {
        match self {
            Self::Kind { source, .. } => Self::Leaving {
                service: service.clone(),
                why: source.to_string(),
            },
            other => other,
        }
    }
}
