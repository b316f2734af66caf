//! Composition errors.

use std::collections::BTreeSet;
use std::fmt;

use super::environment;
use super::sources::SourceError;
use crate::kinds;
use crate::types::{NodeName, PathError, ServiceName};

/// Why a machine cannot be composed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ComposeError {
    #[error("unknown machine {0}")]
    NoNode(NodeName),
    /// The manifest exceeds [`Manifest::MAX_BYTES`](crate::state::manifest::Manifest::MAX_BYTES).
    #[error("{0} has too many files or accounts: its manifest exceeds 64 MiB")]
    TooLong(NodeName),
    #[error("{service}: {source}")]
    Source {
        service: ServiceName,
        source: SourceError,
    },
    #[error("{service}: {source}")]
    Template {
        service: ServiceName,
        source: Box<crate::template::error::TemplateError>,
    },
    /// A grant list or binding failed to render.
    #[error("{service}: {source}")]
    Kind {
        service: ServiceName,
        source: kinds::KindError,
    },
    /// A provider's kind changed while it has accounts.
    #[error("{0}")]
    OtherKind(KindChange),
    /// The grant list of a provider that is being removed, but is still in use, failed to render.
    #[error(
        "failed to render the grant list of {service}, which is still deployed: {why}; restore its template \
         until {service} has been removed"
    )]
    Leaving { service: ServiceName, why: String },
    #[error("failed to compose the site of {node}: {why}")]
    Site {
        /// The machine's name, or `every machine`.
        node: String,
        why: String,
    },
    /// A path is not valid in a release.
    #[error("{service}: {path}: {source}")]
    Path {
        service: ServiceName,
        path: String,
        source: PathError,
    },
    #[error("{service}: {source}")]
    Environment {
        service: ServiceName,
        source: environment::EnvironmentError,
    },
}

impl ComposeError {
    /// The suggested fix, as an imperative clause. It always concerns the controller, never the machine.
    pub fn remedy(&self) -> String {
        let place = match self {
            Self::NoNode(node) => format!("[nodes.{node}]"),
            Self::TooLong(_) => return "combine related files into an archive".to_owned(),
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
        format!("fix {place}")
    }

    /// The service that fails to render, unless the error makes the declaration invalid.
    pub(crate) fn service(&self) -> Option<&ServiceName> {
        match self {
            _ if self.is_template_limit() => None,
            Self::Source { service, .. }
            | Self::Template { service, .. }
            | Self::Kind { service, .. }
            | Self::Environment { service, .. } => Some(service),
            _ => None,
        }
    }

    pub(crate) fn is_template_limit(&self) -> bool {
        match self {
            Self::Template { source, .. }
            | Self::Kind {
                source: kinds::KindError::Template(source),
                ..
            } => source.is_limit(),
            _ => false,
        }
    }

    /// Adds the context that `service` is being removed.
    pub(super) fn during_removal(self, service: &ServiceName) -> Self {
        match self {
            Self::Kind { source, .. } => Self::Leaving {
                service: service.clone(),
                why: source.to_string(),
            },
            other => other,
        }
    }
}

/// A provider that still has accounts of its previous kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KindChange {
    pub provider: ServiceName,
    /// The previous kind.
    pub was: &'static str,
    /// The declared kind.
    pub now: &'static str,
    /// The consumers with accounts of the previous kind.
    pub consumers: BTreeSet<ServiceName>,
    /// The machine that still grants these accounts, if they are unused. `None` if they are in use.
    pub unused_on: Option<NodeName>,
}

impl KindChange {
    /// The suggested fix, as an imperative clause.
    pub fn remedy(&self) -> String {
        let Self {
            provider, was, now, ..
        } = self;
        let back = format!("restore `kind = \"{was}\"` for {provider}");
        let (consumers, accounts) = (names(&self.consumers), self.accounts());
        match &self.unused_on {
            Some(node) => format!(
                "{back} until a push has closed the {accounts} of {consumers}, or, if the {was} provider no \
                 longer exists, run `grid forget {node} --service {provider}`"
            ),
            None => format!(
                "{back}, declare the {now} provider under a new name, and remove {provider} after a push has \
                 switched {consumers} to the new one"
            ),
        }
    }

    fn accounts(&self) -> &'static str {
        match self.consumers.len() {
            1 => "account",
            _ => "accounts",
        }
    }
}

impl fmt::Display for KindChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            provider, was, now, ..
        } = self;
        let (consumers, accounts) = (names(&self.consumers), self.accounts());
        write!(
            f,
            "{provider} changed kind from {was} to {now} but still has the {accounts} of {consumers}: "
        )?;
        match (&self.unused_on, self.consumers.len()) {
            (Some(_), 1) => f.write_str("that account would never be closed"),
            (Some(_), _) => f.write_str("those accounts would never be closed"),
            (None, _) => f.write_str("accounts cannot migrate between kinds"),
        }
    }
}

fn names(consumers: &BTreeSet<ServiceName>) -> String {
    let names: Vec<&str> = consumers.iter().map(ServiceName::as_str).collect();
    names.join(", ")
}
