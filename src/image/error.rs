//! The failures of building, reading and copying images. Each message includes its cause.

use std::io;

use camino::Utf8PathBuf;

use crate::compose::sources::SourceError;
use crate::delivery::invocation::ScriptError;
use crate::types::Digest;
use crate::types::child::ChildError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ImageError {
    /// Has the failure of each program that was tried.
    #[error(
        "this computer has no container engine: {}",
        .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
    )]
    NoEngine(Vec<ImageError>),
    #[error("{}", .0.lines().join("\n"))]
    Engine(EngineFailure),
    #[error("`{command}` has no log file: {source}")]
    CreateLog { command: String, source: io::Error },
    #[error("`{command}` {source}")]
    ShareLog { command: String, source: io::Error },
    #[error(transparent)]
    Secret(#[from] SourceError),
    /// A declared archive or directory is absent or damaged.
    #[error("failed to read {path}: {source}")]
    Archive {
        path: Utf8PathBuf,
        source: io::Error,
    },
    #[error("failed to {operation}: {source}")]
    Io {
        operation: String,
        source: io::Error,
    },
    /// The image is for another platform.
    #[error("{0}")]
    Platform(String),
    #[error("{}", .0.cause)]
    Script(ScriptError),
    #[error("the machine's answer is incomplete")]
    IncompleteAnswer,
    #[error("the machine did not confirm the load")]
    UnconfirmedLoad,
    #[error(
        "neither this computer nor a reachable machine has the image {}; if it is the declared one, \
         `grid push --all` on a computer with an engine replaces it once every machine of the service answers",
        .0.short()
    )]
    NotFound(Digest),
}

/// A failed command of the controller's engine.
#[derive(Debug)]
pub(crate) struct EngineFailure {
    pub command: String,
    pub cause: ChildError,
    /// The last lines, without secrets.
    pub log: Vec<String>,
}

impl EngineFailure {
    pub(super) fn mentions(&self, text: &str) -> bool {
        self.log.iter().any(|line| line.contains(text))
    }

    fn lines(&self) -> Vec<String> {
        let mut log = self.log.iter().cloned();
        let first = log.next().unwrap_or_default();
        let first = format!("`{}` {}: {first}", self.command, self.cause);
        std::iter::once(first).chain(log).collect()
    }
}

impl ImageError {
    pub fn io(operation: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            operation: operation.into(),
            source,
        }
    }

    /// The message by line. The last line has the cause, and the others have the log before it.
    pub fn lines(&self) -> Vec<String> {
        match self {
            Self::Engine(failure) => failure.lines(),
            other => other.to_string().split('\n').map(str::to_owned).collect(),
        }
    }
}

impl From<ImageError> for ScriptError {
    fn from(error: ImageError) -> Self {
        match error {
            ImageError::Script(error) => error,
            other => other.to_string().into(),
        }
    }
}
