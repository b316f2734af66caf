//! `grid push` for programs that use the library.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use camino::Utf8PathBuf;

use super::push::targets;
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::frontend::Terminal;
use crate::ops::push::{PushRequest, no_preparation, run_push};
use crate::ops::text::quoted;
use crate::push::{Event, Report};
use crate::types::EnvironmentName;

/// A push that honours the whole declaration. It runs the code of `grid push`, with the same store, lock, journal and
/// safety checks, and reads the same `GRID_STORE` and `GRID_IDENTITY`.
///
/// Progress goes to a callback, and warnings to standard error. No signal handler is installed.
///
/// ```no_run
/// use grid::push::Verdict;
///
/// # fn main() -> Result<(), grid::cli::exit::CommandError> {
/// let report = grid::Push::new("ops/prod")
///     .machines(["@web"])
///     .run(|event| println!("{event:?}"))?;
/// assert_eq!(report.verdict(), Verdict::Done);
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct Push {
    directory: Utf8PathBuf,
    environment: Option<EnvironmentName>,
    identity: Option<Utf8PathBuf>,
    machines: Vec<String>,
    stop: Arc<AtomicBool>,
}

impl Push {
    /// A push of the declaration in `directory` to every machine that is behind.
    pub fn new(directory: impl Into<Utf8PathBuf>) -> Self {
        Self {
            directory: directory.into(),
            environment: None,
            identity: None,
            machines: Vec::new(),
            stop: Arc::default(),
        }
    }

    /// Also sends to these machines, or verifies them if they are current. Each is a name or `@TAG`.
    pub fn machines(mut self, machines: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.machines.extend(machines.into_iter().map(Into::into));
        self
    }

    /// Selects an environment, like `--env`.
    pub fn environment(mut self, environment: EnvironmentName) -> Self {
        self.environment = Some(environment);
        self
    }

    /// Reads the operator's identity from this file.
    pub fn identity(mut self, file: impl Into<Utf8PathBuf>) -> Self {
        self.identity = Some(file.into());
        self
    }

    /// Starts no more sends once `stop` is true, like a first Ctrl-C.
    pub fn stop_on(mut self, stop: Arc<AtomicBool>) -> Self {
        self.stop = stop;
        self
    }

    /// Runs the push. It blocks, so call it outside an async runtime.
    ///
    /// # Errors
    /// If the declaration is invalid or stale, the mesh is locked, or the store fails. Machine failures are not errors;
    /// the report lists them.
    pub fn run(self, mut on_event: impl FnMut(&Event)) -> Result<Report, CommandError> {
        let names: Vec<String> = self.machines.iter().map(|name| quoted(name)).collect();
        let typed = if names.is_empty() {
            "push --behind".to_owned()
        } else {
            format!("push {}", names.join(" "))
        };
        let mut context = Context::for_library(self.directory, self.identity, self.stop, typed);
        context.select_environment(self.environment);
        let (directory, loaded) = context.load()?;
        let targets = targets(&context, (&directory, &loaded), &self.machines, false)?;
        let request = PushRequest::new(targets, context.today);
        let mut terminal = Terminal {
            context: &mut context,
            listener: Some(&mut on_event),
        };
        let pushed = run_push(
            &mut terminal,
            (directory, loaded),
            &request,
            &no_preparation,
        );
        pushed.map(|(_, result)| result.report)
    }
}
