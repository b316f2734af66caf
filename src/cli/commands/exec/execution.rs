//! Runs a command on machines, with the operator's input and output, for `exec`, `logs`, `run` and `connect`.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::io::Write;
use std::rc::Rc;
use std::time::Duration;

use super::printer::EventPrinter;
use super::redactor::Redactor;
use super::redis_replies::{RedisReplies, is_connection_error};
use super::{handshake, stdin};
use crate::cli::context::{Context, Reading};
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::count;
use crate::cli::ui::Line;
use crate::delivery::exec::{ExecEvent, ExecRequest, Input, Terminal};
use crate::delivery::{CourierSettings, Couriers, Gate, Secrets, Target};
use crate::ops::exec;
use crate::types::{Command, NodeName, Secret};

pub(in crate::cli) const TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// For a command that the operator ends.
pub(in crate::cli) const LONG_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// The way that the output travels. Only lines can come from several machines, and only [`Mode::Raw`] keeps standard
/// error apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) enum Mode {
    Lines,
    Raw,
    Terminal,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) enum Caller {
    Exec,
    /// Another subcommand, with the output and the exit codes of `exec` but not its options.
    Generated,
    /// A subcommand that stands in for the command: lines have no prefix, and the exit code is passed on.
    Transparent,
}

pub(in crate::cli) struct Execution {
    pub caller: Caller,
    pub nodes: BTreeSet<NodeName>,
    pub request: ExecRequest,
    pub mode: Mode,
    pub has_input: bool,
    pub parallel: u16,
    /// A run with an entry in the journal redacts nothing, unless it has `redacts_errors`.
    pub journal_entry: Option<String>,
    /// Only with [`Mode::Raw`].
    pub redacts_errors: bool,
    /// For a command that asks for it, as [`handshake`] describes. Not with [`Mode::Lines`].
    pub password: Option<Secret>,
    /// Whether the command is `redis-cli --csv`. Only with [`Mode::Raw`].
    pub has_redis_replies: bool,
}

impl Execution {
    /// Redacted lines, without input. An endless command runs on all machines at once.
    pub fn new(
        caller: Caller,
        nodes: BTreeSet<NodeName>,
        command: Command,
        timeout: Duration,
    ) -> Self {
        Self {
            caller,
            nodes,
            request: ExecRequest {
                command,
                service: None,
                timeout,
            },
            mode: Mode::Lines,
            has_input: false,
            parallel: if timeout < LONG_TIMEOUT { 16 } else { 1024 },
            journal_entry: None,
            redacts_errors: false,
            password: None,
            has_redis_replies: false,
        }
    }

    pub fn couriers(&self, context: &Context, reading: &Reading) -> Couriers {
        let mut settings = CourierSettings::new(reading.folder.clone());
        settings.parallel = usize::from(self.parallel);
        settings.passphrases = context.ui.passphrase_prompt(&Gate::default());
        context.couriers(settings, &reading.loaded)
    }

    pub fn run(&self, context: &mut Context, reading: &Reading) -> crate::cli::Result {
        let couriers = self.couriers(context, reading);
        self.run_with(context, reading, &couriers)
    }

    pub fn run_with(
        &self,
        context: &mut Context,
        reading: &Reading,
        couriers: &Couriers,
    ) -> crate::cli::Result {
        let secrets = self.secrets_to_redact(context, reading)?;
        let mut printer = EventPrinter::new(&mut context.ui, self, secrets);
        match exec::targets(&reading.loaded.mesh, &self.nodes).as_slice() {
            [target] if self.mode != Mode::Lines => {
                self.pass_through(couriers, target, &mut printer)?;
            }
            targets => {
                let jobs = jobs(targets, self.has_input)?;
                couriers
                    .exec_with_input(jobs, &self.request, &mut |node, event| {
                        printer.record(node, event)
                    })
                    .map_err(|error| {
                        CommandError::failed(format!("failed to start worker threads: {error}"))
                    })?;
            }
        }
        printer.finish()
    }

    fn secrets_to_redact(
        &self,
        context: &mut Context,
        reading: &Reading,
    ) -> Result<Secrets, CommandError> {
        if let Some(entry) = &self.journal_entry {
            match record(context, entry) {
                // A terminal is needed most while a push is stuck, and that push holds the lock.
                Err(error) if self.mode != Mode::Lines => context.ui.note(&Line::note(format!(
                    "the session is not recorded in the history: {}",
                    error.cause
                ))),
                result => result?,
            }
            if !self.redacts_errors {
                return Ok(Secrets::default());
            }
        }
        let sources = context.sources_of(&reading.folder, &reading.loaded, &reading.sealed_for);
        let (secrets, unreadable) =
            exec::secrets(&reading.loaded.mesh, &reading.state, sources.as_ref());
        for name in unreadable {
            context.ui.note(&Line::note(format!(
                "secret {name} cannot be read, so it is not redacted"
            )));
        }
        Ok(secrets)
    }

    fn pass_through(
        &self,
        couriers: &Couriers,
        target: &Target,
        printer: &mut EventPrinter<'_>,
    ) -> Result<(), CommandError> {
        let size = stdin::window_size();
        let mut input: Box<dyn Input> = match self.mode {
            Mode::Terminal => Box::new(stdin::Keyboard::new(size)),
            _ if self.has_input => Box::new(stdin::Stream::default()),
            _ => Box::new(stdin::Recording::default()),
        };
        let mut output: Box<dyn Write> = Box::new(binary_output().map_err(CommandError::failed)?);
        let (rejected, mut is_disconnected) = (Rc::new(Cell::new(0)), false);
        if self.has_redis_replies {
            output = Box::new(RedisReplies::new(output, Rc::clone(&rejected)));
        }
        if let Some(password) = &self.password {
            (input, output) = handshake::wrap(password.clone(), input, output);
        }
        let result = if self.mode == Mode::Terminal {
            let terminal = Terminal {
                kind: std::env::var("TERM").unwrap_or_else(|_| "dumb".to_owned()),
                size,
                output: &mut output,
            };
            couriers.exec_on_terminal(target, &self.request, input, terminal)
        } else {
            let result = if self.journal_entry.is_some() {
                couriers.exec_raw(target, &self.request, input, &mut output)
            } else {
                let mut output = Redactor::new(printer.secrets.clone(), output);
                let result = couriers.exec_raw(target, &self.request, input, &mut output);
                // After a failure, the last line may end within a secret.
                if result.is_ok() {
                    printer.is_altered = output.finish().map_err(|error| {
                        CommandError::failed(format!("failed to write the output: {error}"))
                    })?;
                }
                result
            };
            result.map(|(code, errors)| {
                printer.print_errors(&errors);
                is_disconnected = errors.iter().any(|line| is_connection_error(line));
                code
            })
        };
        let is_unchecked = self.has_redis_replies && result == Ok(0);
        printer.record(target.node.name.clone(), ExecEvent::Finished(result));
        match rejected.get() {
            _ if !is_unchecked => Ok(()),
            _ if is_disconnected => Err(CommandError::failed(
                "the connection to Redis failed, so some commands may not have run",
            )),
            0 => Ok(()),
            failures => Err(CommandError::failed(format!(
                "{} failed; redis-cli does not stop at an error, so it has sent all others",
                count(failures, "command")
            ))),
        }
    }
}

/// Standard output without the line buffer.
pub(in crate::cli) fn binary_output() -> std::io::Result<std::fs::File> {
    std::os::fd::AsFd::as_fd(&std::io::stdout())
        .try_clone_to_owned()
        .map(Into::into)
}

/// Records access to secrets in the journal, without the command, which may contain one.
fn record(context: &mut Context, entry: &str) -> Result<(), CommandError> {
    context.begin(entry);
    let mut writing = context.writing(entry, Duration::ZERO)?;
    context.commit(&mut writing, Vec::new(), [])?;
    Ok(())
}

type Job = (Target, Option<Box<dyn Input>>);

/// Pairs each target with its input. Machines may start at different times, so several of them share a recording.
fn jobs(targets: &[Target], has_input: bool) -> Result<Vec<Job>, CommandError> {
    let recording = (has_input && targets.len() > 1)
        .then(stdin::Recording::read)
        .transpose();
    let recording = recording
        .map_err(|error| CommandError::failed(format!("failed to read standard input: {error}")))?;
    let input = || -> Box<dyn Input> {
        match &recording {
            Some(recording) => Box::new(recording.clone()),
            None => Box::new(stdin::Stream::default()),
        }
    };
    Ok(targets
        .iter()
        .map(|target| (target.clone(), has_input.then(input)))
        .collect())
}
