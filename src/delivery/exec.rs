//! Runs an operator's command on several machines and streams its output in blocks of whole lines.

mod input;
mod relay;
mod terminal;

use std::cell::RefCell;
use std::io;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use self::input::InputLink;
pub(crate) use self::input::{Input, InputEvent, WindowSize};
use self::relay::{Unbuffered, relay};
pub(crate) use self::terminal::Terminal;
use super::courier::Target;
use super::dispatch::Couriers;
use super::link::{Link, upload};
use super::protocol::message::sanitize;
use super::receipt::{Failure, StepKind, failure};
use super::remote::disconnected;
use super::script::{Launch, READY, resumable_script};
use super::worker::Worker;
use crate::shell_library;
use crate::types::{Command, NodeName, ServiceName};

/// Longer lines are truncated. Splitting them could hide a secret from redaction.
const MAX_LINE_BYTES: usize = 64 * 1024;
/// The end of an overlong line that is kept, because the result marker may follow output that has no newline.
const MARKER_BYTES: usize = 64;
/// Blocks buffered for a slow reader.
const MAX_PENDING_BLOCKS: usize = 64;
/// The bytes and lines at the end of a raw command's standard error. A long stack trace may follow the cause.
const KEPT_ERRORS: (usize, usize) = (1024 * 1024, 10_000);
const KEPT_INTERNAL_ERRORS: (usize, usize) = (16 * 1024, 200);
/// The first byte of the result marker. No typed text has it, so a terminal's output is seldom held back.
const MARKER_START: u8 = 0x1e;
/// The time for the login to start the script, and for a command to die after its timeout.
const GRACE: Duration = Duration::from_secs(30);

#[derive(Debug, Clone)]
pub(crate) struct ExecRequest {
    pub command: Command,
    /// The service whose directory and environment the command gets.
    pub service: Option<ServiceName>,
    pub timeout: Duration,
}

#[derive(Debug)]
pub(crate) enum ExecEvent {
    /// Whole lines of standard output or standard error, without the last newline. A truncated line comes alone.
    Output {
        lines: String,
        truncated: bool,
        /// Whether bytes that are not UTF-8 were replaced.
        is_binary: bool,
    },
    /// The service's next version will wait for files that the command has left.
    Warning(String),
    /// The exit code. This is a machine's last event.
    Finished(Result<u8, Failure>),
}

impl Couriers {
    /// Runs the command on each target, with its input. `on_event` runs on the caller's thread.
    pub(crate) fn exec_with_input(
        &self,
        jobs: Vec<(Target, Option<Box<dyn Input>>)>,
        request: &ExecRequest,
        on_event: &mut dyn FnMut(NodeName, ExecEvent),
    ) -> io::Result<()> {
        let pool = tokio::runtime::Builder::new_current_thread()
            .max_blocking_threads(self.worker().parallel().max(1))
            .build()?;
        let (sender, events) = mpsc::sync_channel(MAX_PENDING_BLOCKS);
        for (target, input) in jobs {
            let (worker, sender, request) = (self.worker(), sender.clone(), request.clone());
            pool.spawn_blocking(move || {
                let emit = |event| drop(sender.send((target.node.name.clone(), event)));
                let job = Job {
                    target: &target,
                    request: &request,
                    input,
                    terminal: None,
                    is_internal: false,
                    is_durable: false,
                    raw: None,
                };
                emit(ExecEvent::Finished(job.run(&worker, &emit)));
            });
        }
        drop(sender);
        for (node, event) in events {
            on_event(node, event);
        }
        Ok(())
    }

    /// Copies the command's standard output to `output`. Returns the exit code and the end of standard error.
    pub(crate) fn exec_raw(
        &self,
        target: &Target,
        request: &ExecRequest,
        input: Box<dyn Input>,
        output: &mut dyn io::Write,
    ) -> Result<(u8, Vec<String>), Failure> {
        let job = Job {
            target,
            request,
            input: Some(input),
            terminal: None,
            raw: Some(output),
            is_internal: false,
            is_durable: false,
        };
        let errors = RefCell::new(Vec::new());
        let code = job.run(&self.worker(), &|event| {
            let mut errors = errors.borrow_mut();
            match event {
                ExecEvent::Output { lines, .. } => {
                    errors.extend(lines.split('\n').map(str::to_owned));
                    errors.truncate(KEPT_ERRORS.1);
                }
                ExecEvent::Warning(text) => errors.push(format!("warning: {text}")),
                ExecEvent::Finished(_) => {}
            }
        })?;
        Ok((code, errors.into_inner()))
    }

    /// Runs the command on a terminal of the machine, and returns its exit code.
    pub(crate) fn exec_on_terminal(
        &self,
        target: &Target,
        request: &ExecRequest,
        input: Box<dyn Input>,
        terminal: Terminal<'_>,
    ) -> Result<u8, Failure> {
        let job = Job {
            target,
            request,
            input: Some(input),
            terminal: Some(terminal),
            is_internal: false,
            is_durable: false,
            raw: None,
        };
        // Lines arrive only if the terminal could not be created.
        let errors = RefCell::new(Vec::new());
        let result = job.run(&self.worker(), &|event| {
            if let ExecEvent::Output { lines, .. } = event {
                errors.borrow_mut().extend(lines.split('\n').map(sanitize));
            }
        });
        match errors.into_inner() {
            output if output.is_empty() || result == Ok(0) => result,
            output => Err(Failure {
                output,
                ..failure(StepKind::Start, "failed to start the command on a terminal")
            }),
        }
    }
}

/// The command on one machine.
pub(super) struct Job<'a, 't> {
    pub target: &'a Target,
    pub request: &'a ExecRequest,
    pub input: Option<Box<dyn Input>>,
    pub terminal: Option<Terminal<'t>>,
    /// Only grid's own scripts share sessions. Another command may leave a process that writes to the session.
    pub is_internal: bool,
    /// Whether the machine syncs its disks after a success.
    pub is_durable: bool,
    /// Takes standard output as it is. The events then have the end of standard error.
    pub raw: Option<&'t mut dyn io::Write>,
}

impl Job<'_, '_> {
    pub fn run(mut self, worker: &Worker, emit: &dyn Fn(ExecEvent)) -> Result<u8, Failure> {
        let launch = Launch {
            become_root: self.target.node.become_root,
            arguments: Vec::new(),
        };
        let is_reusable: fn(&Result<u8, Failure>) -> bool = match self.raw {
            // A failed command may have left its input in mid-frame.
            Some(_) => |result| matches!(result, Ok(0)),
            None => Result::is_ok,
        };
        let reuse = self.is_internal.then_some(is_reusable);
        worker.with_link(self.target, &launch, reuse, |link, _| {
            self.stream(link, emit)
        })?
    }

    fn script(&self, mark: &str) -> String {
        let request = self.request;
        let (function, words) = match (&self.terminal, &self.input) {
            (Some(terminal), _) => ("run_on_terminal", terminal.wrap(mark, &request.command)),
            _ if self.raw.is_some() => ("run_raw", request.command.to_shell()),
            (None, Some(_)) => ("run_with_input", request.command.to_shell()),
            (None, None) => ("run", request.command.to_shell()),
        };
        let mut script = resumable_script();
        let reports_files = request.service.is_some() && !self.is_internal;
        if reports_files {
            for fragment in shell_library::FILE_REVIEW {
                script.include(fragment);
            }
        }
        let (error_bytes, error_lines) = if self.is_internal {
            KEPT_INTERNAL_ERRORS
        } else {
            KEPT_ERRORS
        };
        script
            .set("mark", mark)
            .set("error_bytes", &error_bytes.to_string())
            .set("error_lines", &error_lines.to_string())
            .set("limit", &request.timeout.as_secs().max(1).to_string())
            .set("root", self.target.node.root.as_str())
            .set(
                "service",
                request.service.as_ref().map_or("", ServiceName::as_str),
            )
            .set("is_durable", if self.is_durable { "1" } else { "" })
            .set("reports_files", if reports_files { "1" } else { "" })
            .include(shell_library::DISKS)
            .include(include_str!("exec.sh"));
        script
            .line(format!("{function} {words}"))
            .line(if self.is_internal {
                "await_next_script"
            } else {
                ""
            })
            .finish()
    }

    fn stream(&mut self, link: &mut dyn Link, emit: &dyn Fn(ExecEvent)) -> Result<u8, Failure> {
        let start = char::from(MARKER_START);
        let mark = format!("{start}grid-{:016x}", rand::random::<u64>());
        let (script, timeout) = (self.script(&mark), self.request.timeout);
        let input = self
            .input
            .as_mut()
            .map(|input| &mut **input as &mut dyn Input);
        let link = &mut InputLink::new(link, input);
        let failed = |cause: String| failure(StepKind::Receipt, cause);
        let lost = |error: io::Error| failed(format!("connection lost: {error}"));
        let mut lines = LineReader {
            pending: Vec::new(),
            buffer: vec![0; MAX_LINE_BYTES],
        };
        let mut started = Instant::now();
        loop {
            match lines.next(link, 0, started + GRACE).map_err(lost)? {
                None => return Err(disconnected(link, false)),
                Some((line, _)) if line == READY => {
                    started = Instant::now();
                    upload(link, &script, started + GRACE).map_err(lost)?;
                }
                Some((line, _)) if line.starts_with(&mark) => break,
                // Printed by the login's start-up files.
                Some(_) => {}
            }
        }
        let deadline = started + timeout + GRACE;
        while let Some((line, is_binary)) =
            lines.next(link, MAX_LINE_BYTES, deadline).map_err(lost)?
        {
            if line.contains('\n') {
                emit(ExecEvent::Output {
                    lines: line,
                    truncated: false,
                    is_binary,
                });
                continue;
            }
            let (output, result) = line.split_once(&mark).unwrap_or((&line, ""));
            if !output.is_empty() || result.is_empty() {
                let (kept, dropped) = output.split_at(output.floor_char_boundary(MAX_LINE_BYTES));
                emit(ExecEvent::Output {
                    lines: kept.to_owned(),
                    truncated: !dropped.is_empty(),
                    is_binary,
                });
            }
            match (result.trim().split_once(' '), &mut self.terminal) {
                (Some(("refused", cause)), _) => {
                    return Err(failure(StepKind::Start, sanitize(cause)));
                }
                (Some(("process", id)), terminal) => {
                    link.write(format!("{id}\n").as_bytes(), deadline)
                        .map_err(lost)?;
                    if terminal.is_none() {
                        link.start("");
                    }
                    if let Some(output) = &mut self.raw {
                        relay(link, output, &mut lines.pending, &mark, deadline).map_err(failed)?;
                    }
                }
                (Some(("terminal", device)), Some(terminal)) => {
                    link.start(device);
                    let output = &mut Unbuffered(terminal.output);
                    relay(link, output, &mut lines.pending, &mark, deadline).map_err(failed)?;
                }
                // The command's status matters more than a warning that cannot be shown.
                (Some(("warning", text)), Some(terminal)) => {
                    let output = &mut Unbuffered(terminal.output);
                    _ = io::Write::write_all(
                        output,
                        format!("warning: {}\r\n", sanitize(text)).as_bytes(),
                    );
                }
                (Some(("warning", text)), None) => emit(ExecEvent::Warning(sanitize(text))),
                (Some(("end", code)), _) => match code.parse() {
                    // The exit codes of `timeout`, which a command can also return by itself.
                    Ok(124 | 137 | 143) if started.elapsed() >= timeout => {
                        return Err(failed(format!(
                            "timed out after {} s (--timeout)",
                            timeout.as_secs()
                        )));
                    }
                    Ok(code) => return Ok(code),
                    Err(_) => {}
                },
                _ => {}
            }
        }
        Err(disconnected(link, true))
    }
}

struct LineReader {
    pending: Vec<u8>,
    buffer: Vec<u8>,
}

impl LineReader {
    /// The lines that have arrived, within `block_bytes` and before any marker, or else the next line. An overlong one
    /// lacks its middle. The flag tells that they are not UTF-8. `None` at the end of the stream.
    fn next(
        &mut self,
        link: &mut dyn Link,
        block_bytes: usize,
        deadline: Instant,
    ) -> io::Result<Option<(String, bool)>> {
        loop {
            let block = self.pending.get(..block_bytes).unwrap_or(&self.pending);
            let marker = memchr::memchr(MARKER_START, block);
            let block = marker.and_then(|at| block.get(..at)).unwrap_or(block);
            let end = memchr::memrchr(b'\n', block);
            if let Some(end) = end.or_else(|| memchr::memchr(b'\n', &self.pending)) {
                let bytes = self.pending.get(..end).unwrap_or_default();
                // The strict conversion is much faster.
                let text = str::from_utf8(bytes).map_or_else(
                    |_| (String::from_utf8_lossy(bytes).into_owned(), true),
                    |text| (text.to_owned(), false),
                );
                self.pending.drain(..=end);
                return Ok(Some(text));
            }
            if self.pending.len() > MAX_LINE_BYTES + MARKER_BYTES {
                self.pending
                    .drain(MAX_LINE_BYTES..self.pending.len() - MARKER_BYTES);
            }
            if Instant::now() >= deadline {
                return Err(io::ErrorKind::TimedOut.into());
            }
            match link.read(&mut self.buffer, deadline)? {
                0 => return Ok(None),
                count => self
                    .pending
                    .extend_from_slice(self.buffer.get(..count).unwrap_or_default()),
            }
        }
    }
}
