//! Runs an operator's command on several machines and streams its output line by line.

use std::io;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use super::courier::Target;
use super::dispatch::Couriers;
use super::link::{Link, upload};
use super::protocol::message::sanitize;
use super::receipt::{FailedStep, Failure, failure};
use super::remote::disconnected;
use super::script::{Launch, READY};
use crate::types::shell::quote;
use crate::types::{Command, NodeName, ServiceName};

/// Longer lines are truncated. Splitting them could hide a secret from redaction.
const MAX_LINE_BYTES: usize = 64 * 1024;
/// The end of an overlong line that is kept, because the result marker may follow output that has no newline.
const MARKER_BYTES: usize = 64;
/// Lines buffered for a slow reader.
const MAX_PENDING_LINES: usize = 256;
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
    /// A line of standard output or standard error.
    Output { line: String, truncated: bool },
    /// The exit code. This is a machine's last event.
    Finished(Result<u8, Failure>),
}

impl Couriers {
    /// Runs the command on each target. `on_event` runs on the caller's thread.
    pub(crate) fn exec(
        &self,
        targets: Vec<Target>,
        request: &ExecRequest,
        on_event: &mut dyn FnMut(NodeName, ExecEvent),
    ) -> io::Result<()> {
        let pool = tokio::runtime::Builder::new_current_thread()
            .max_blocking_threads(self.worker().parallel().max(1))
            .build()?;
        let (sender, events) = mpsc::sync_channel(MAX_PENDING_LINES);
        for target in targets {
            let (worker, request, sender) = (self.worker(), request.clone(), sender.clone());
            pool.spawn_blocking(move || {
                let emit = |event| drop(sender.send((target.node.name.clone(), event)));
                let launch = Launch {
                    become_root: target.node.become_root,
                    arguments: Vec::new(),
                };
                let result = worker.with_link(&target, &launch, None, &mut |_| {}, |link, _| {
                    stream(link, &target, &request, &emit)
                });
                emit(ExecEvent::Finished(result.flatten()));
            });
        }
        drop(sender);
        for (node, event) in events {
            on_event(node, event);
        }
        Ok(())
    }
}

fn script(mark: &str, target: &Target, request: &ExecRequest) -> String {
    format!(
        "mark={mark} limit={} root={} service={}\n{}run {}",
        request.timeout.as_secs().max(1),
        quote(target.node.root.as_str()),
        quote(request.service.as_ref().map_or("", ServiceName::as_str)),
        include_str!("exec.sh"),
        request.command.to_shell(),
    )
}

fn stream(
    link: &mut dyn Link,
    target: &Target,
    request: &ExecRequest,
    emit: &dyn Fn(ExecEvent),
) -> Result<u8, Failure> {
    let mark = format!("grid-{:016x}", rand::random::<u64>());
    let failed = |cause: String| failure(FailedStep::Receipt, cause);
    let lost = |error: io::Error| failed(format!("connection lost: {error}"));
    let mut lines = LineReader::default();
    let mut started = Instant::now();
    loop {
        match lines.next(link, started + GRACE).map_err(lost)? {
            None => return Err(disconnected(link, false)),
            Some(line) if line == READY => {
                started = Instant::now();
                upload(link, &script(&mark, target, request), started + GRACE).map_err(lost)?;
            }
            Some(line) if line.starts_with(&mark) => break,
            // Printed by the login's start-up files.
            Some(_) => {}
        }
    }
    let deadline = started + request.timeout + GRACE;
    while let Some(line) = lines.next(link, deadline).map_err(lost)? {
        let (output, result) = line.split_once(&mark).unwrap_or((&line, ""));
        if !output.is_empty() || result.is_empty() {
            let (kept, dropped) = output.split_at(output.floor_char_boundary(MAX_LINE_BYTES));
            emit(ExecEvent::Output {
                line: kept.to_owned(),
                truncated: !dropped.is_empty(),
            });
        }
        if let Some(cause) = result.strip_prefix(" refused ") {
            return Err(failure(FailedStep::Start, sanitize(cause)));
        }
        match result
            .strip_prefix(" end ")
            .and_then(|code| code.parse().ok())
        {
            // The exit codes of `timeout`, which a command can also return by itself.
            Some(124 | 137 | 143) if started.elapsed() >= request.timeout => {
                return Err(failed(format!(
                    "timed out after {} s (--timeout)",
                    request.timeout.as_secs()
                )));
            }
            Some(code) => return Ok(code),
            None => {}
        }
    }
    Err(disconnected(link, true))
}

#[derive(Default)]
struct LineReader {
    pending: Vec<u8>,
}

impl LineReader {
    /// The next line; an overlong one lacks its middle. `None` at the end of the stream.
    fn next(&mut self, link: &mut dyn Link, deadline: Instant) -> io::Result<Option<String>> {
        loop {
            if let Some(end) = memchr::memchr(b'\n', &self.pending) {
                let line: Vec<u8> = self.pending.drain(..=end).take(end).collect();
                return Ok(Some(String::from_utf8_lossy(&line).into_owned()));
            }
            if self.pending.len() > MAX_LINE_BYTES + MARKER_BYTES {
                self.pending
                    .drain(MAX_LINE_BYTES..self.pending.len() - MARKER_BYTES);
            }
            if Instant::now() >= deadline {
                return Err(io::ErrorKind::TimedOut.into());
            }
            let mut buffer = [0; 8192];
            match link.read(&mut buffer, deadline)? {
                0 => return Ok(None),
                count => self
                    .pending
                    .extend_from_slice(buffer.get(..count).unwrap_or_default()),
            }
        }
    }
}
