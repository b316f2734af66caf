//! Reads the receiving script's messages with deadlines, and turns timeouts and disconnects into failures.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::{Duration, Instant};

use zeroize::Zeroizing;

use super::encoder::WRITE_BYTES;
use super::hints::{
    failure_hint, generated_service_hint, login_hint, private_directory_hint, process_hint,
    removal_hint,
};
use super::message::{ErrorCode, Message, sanitize};
use super::parser::Parser;
use super::step_output::{StepOutput, is_report};
use super::tar::Tar;
use super::verdict::{self, Verdict};
use super::withholding::{Disclosure, Withholding};
use crate::delivery::compression::Codec;
use crate::delivery::courier::Progress;
use crate::delivery::link::{Link, upload_framed};
use crate::delivery::receipt::{ExactStep, FailedStep, Failure, StepKind, failure};
use crate::delivery::redact::Secrets;
use crate::delivery::script::{READS, READY, framed_receiver};
use crate::mesh::is_generated_service;
use crate::state::Release;
use crate::state::steps::{CERTIFICATE, STOP};
use crate::types::ServiceName;
use crate::types::excerpt::{self, excerpt};

/// The maximum number of output lines in a failure.
pub const MAX_OUTPUT_LINES: usize = excerpt::MAX_LINES;
/// The time limit for recovering from an interrupted send, regardless of the services' limits.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(3600);
/// Caps the duration that a step announces, in seconds. The reader waits for twice the announced time.
const MAX_STEP_SECONDS: u64 = 7 * 24 * 3600;

/// The reason that no message was read.
pub(super) enum ReadError {
    /// The stream ended without a result.
    Ended,
    TimedOut,
    Link(io::Error),
    Protocol(String),
}

/// Reads the messages of a send or query.
pub(super) struct MessageReader<'a> {
    pub link: &'a mut dyn Link,
    /// The request, until the machine has asked for the script.
    script: Option<&'a str>,
    /// The format that the machine decompresses.
    pub codec: Option<Codec>,
    /// The archive to write directly after a compressed script.
    pub early: Option<&'a Tar<'a>>,
    /// The part of that archive for which the link had no room, once the rest is written.
    pub unsent: Option<Zeroizing<Vec<u8>>>,
    /// The codes of the failure that is reported next.
    codes: BTreeSet<ErrorCode>,
    parser: Parser,
    buffer: Vec<u8>,
    idle_timeout: Duration,
    /// The overall deadline.
    pub end: Instant,
    /// The time allowed for the current step.
    step: Duration,
    /// The output of each service's last step.
    output: BTreeMap<ServiceName, StepOutput>,
    /// Other output, such as the login shell's.
    pub login_output: Vec<String>,
    begun: bool,
    /// Whether the machine has begun to store the send's token, after which it may change services.
    pub has_committed: bool,
    secrets: &'a Secrets,
    withholding: Withholding,
    pub on_progress: &'a mut dyn FnMut(Progress),
    /// The manifest being sent; `None` for a query.
    pub wanted: Option<&'a Release>,
}

impl<'a> MessageReader<'a> {
    pub(super) fn new(
        link: &'a mut dyn Link,
        script: &'a str,
        idle_timeout: Duration,
        end: Instant,
        secrets: &'a Secrets,
        on_progress: &'a mut dyn FnMut(Progress),
    ) -> Self {
        Self {
            link,
            script: Some(script),
            codec: None,
            early: None,
            unsent: None,
            codes: BTreeSet::new(),
            parser: Parser::default(),
            buffer: vec![0; 32 * 1024],
            idle_timeout,
            end,
            step: Duration::ZERO,
            output: BTreeMap::new(),
            login_output: Vec::new(),
            begun: false,
            has_committed: false,
            secrets,
            withholding: Withholding::default(),
            on_progress,
            wanted: None,
        }
    }

    /// Forwards progress messages and returns the next other message.
    pub(super) fn next(&mut self) -> Result<Message, ReadError> {
        loop {
            let message = self.message()?;
            if let (Message::Noise(line), Some(request)) = (&message, self.script) {
                if let Some(program) = line.strip_prefix(READS) {
                    self.codec = Codec::of_program(program);
                    continue;
                }
                if line == READY {
                    self.script = None;
                    self.upload(request)?;
                    continue;
                }
            }
            match message.redacted(self.secrets) {
                Message::Code(code) => {
                    self.codes.insert(code);
                }
                Message::Hello => self.begun = true,
                Message::Noise(line) if line.is_empty() => {}
                Message::Noise(line) => self.login_output.push(line),
                Message::Recovering => {
                    self.end = self.end.max(Instant::now() + RECOVERY_TIMEOUT);
                }
                Message::Step {
                    step,
                    service,
                    seconds,
                } => {
                    let seconds = seconds.min(MAX_STEP_SECONDS).saturating_mul(2);
                    self.step = Duration::from_secs(seconds);
                    self.has_committed |= step == "sync";
                    // Only the machine knows the limits of its units.
                    if step == STOP.name {
                        self.end += self.step;
                    }
                    self.withholding.begin(&step, service.as_ref());
                    match &service {
                        Some(name) => self.output.entry(name.clone()).or_default().begin(&step),
                        None => self.login_output.clear(),
                    }
                    if !is_report(&step) {
                        (self.on_progress)(Progress::Step { step, service });
                    }
                }
                Message::Out { service, line, .. } => {
                    let output = self.output.entry(service.clone()).or_default();
                    if let Some(keywords) = line.strip_prefix(verdict::PREFIX) {
                        output.keywords = Some(keywords.to_owned());
                        continue;
                    }
                    let verdict = output.keywords.as_deref().and_then(Verdict::parse);
                    match self
                        .withholding
                        .disclose(self.secrets, &service, line, verdict)
                    {
                        Disclosure::Show(line) => {
                            if output.push(&line) {
                                (self.on_progress)(Progress::Output { service, line });
                            }
                        }
                        Disclosure::Record(line) => _ = output.push(&line),
                        Disclosure::Drop => output.keywords = None,
                    }
                }
                other => return Ok(other),
            }
        }
    }

    fn upload(&mut self, request: &str) -> Result<(), ReadError> {
        let deadline = self.end.min(Instant::now() + self.idle_timeout);
        let script =
            framed_receiver(request, self.wanted.is_some(), self.codec).map_err(ReadError::Link)?;
        upload_framed(self.link, &script, deadline).map_err(|_| ReadError::TimedOut)?;
        let Some(tar) = self.early.filter(|_| self.codec.is_some()) else {
            return Ok(());
        };
        let capacity = usize::try_from(tar.size).unwrap_or(0) + WRITE_BYTES;
        let mut wire = Zeroizing::new(Vec::with_capacity(capacity));
        let encoded = tar.stream(self.codec, None, &mut |bytes, _| {
            wire.extend_from_slice(bytes);
            Ok(())
        });
        // An error recurs, and is reported, when the machine requests the archive.
        if encoded.is_ok() {
            // The script may print before it reads, so this must not wait for room.
            while !wire.is_empty()
                && let Ok(count @ 1..) = self.link.write_some(&wire, deadline)
            {
                wire.drain(..count);
            }
            self.unsent = Some(wire);
        }
        Ok(())
    }

    fn message(&mut self) -> Result<Message, ReadError> {
        loop {
            match self.parser.next() {
                Ok(Some(message)) => return Ok(message),
                Ok(None) => {}
                Err(error) => {
                    let cause = self.secrets.redact(error.to_string());
                    return Err(ReadError::Protocol(cause));
                }
            }
            let wait = self.idle_timeout.saturating_add(self.step);
            let deadline = self.end.min(Instant::now() + wait);
            match self.link.read(&mut self.buffer, deadline) {
                Ok(0) => return Err(ReadError::Ended),
                Ok(n) => self.parser.push(self.buffer.get(..n).unwrap_or_default()),
                Err(error) if error.kind() == io::ErrorKind::TimedOut => {
                    return Err(ReadError::TimedOut);
                }
                Err(error) => return Err(ReadError::Link(error)),
            }
        }
    }

    /// The failure that the machine reports.
    pub(super) fn reported(
        &mut self,
        step: &str,
        service: Option<ServiceName>,
        cause: String,
    ) -> Failure {
        let printed = service.as_ref().and_then(|name| self.output.remove(name));
        let printed = printed.unwrap_or_default();
        let (output, run) = printed.shown(step);
        let since = printed.since(step);
        let last_lines = printed.last_lines();
        let (step_name, step) = (step, FailedStep::named(step));
        let removed = service.as_ref().filter(|service| {
            let wanted = self.wanted;
            step.kind == StepKind::Load
                && wanted.is_some_and(|w| !w.services.contains_key(*service))
        });
        let codes: Vec<_> = std::mem::take(&mut self.codes).into_iter().collect();
        let provider = service
            .as_ref()
            .and_then(|service| self.wanted?.services.get(service)?.provides.as_ref());
        let has_command = |command| {
            service.as_ref().is_some_and(|name| {
                let held = self.wanted.and_then(|wanted| wanted.services.get(name));
                held.is_some_and(|held| held.command(name, command).is_some())
            })
        };
        let is_generated =
            service.as_ref().is_some_and(is_generated_service) || has_command(CERTIFICATE.name);
        let hint = match removed {
            Some(service) => Some(removal_hint(service)),
            None if is_generated => {
                generated_service_hint(service.as_ref(), step_name, &codes, &cause, last_lines)
            }
            None => failure_hint(
                provider,
                step_name,
                service.as_ref(),
                &codes,
                &cause,
                last_lines,
            ),
        };
        let hint = hint.or_else(|| private_directory_hint(&self.wanted?.directories, &output));
        let hint = match &service {
            Some(service) => process_hint(hint, &printed, run.as_ref(), service),
            None => hint,
        };
        let failure = Failure {
            step: FailedStep {
                exact: if codes.contains(&ErrorCode::WrittenFiles) {
                    Some(ExactStep::WrittenFiles)
                } else {
                    step.exact
                },
                has_timed_out: codes.contains(&ErrorCode::Timeout),
                is_crash: since.is_some() && run.is_some_and(|run| run.has_ended()),
                process_start: since,
                ..step
            },
            service,
            hint,
            cause,
            output,
        };
        if codes.contains(&ErrorCode::DiskFull) {
            failure.on_full_disk()
        } else {
            failure
        }
    }

    /// Describes a read error, with the exit status and standard error.
    pub(super) fn read_failure(&mut self, read_error: ReadError) -> Failure {
        let exit_status = match read_error {
            ReadError::Ended => self
                .link
                .exit_status(self.end.min(Instant::now() + self.idle_timeout)),
            _ => None,
        };
        let stderr = String::from_utf8_lossy(self.link.stderr()).into_owned();
        for line in self
            .secrets
            .redact_cut_start(&stderr)
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty())
        {
            let line = self.secrets.redact(sanitize(line));
            self.login_output.push(line);
        }
        let login_output = excerpt(&std::mem::take(&mut self.login_output), MAX_OUTPUT_LINES);
        let cause = match (&read_error, &exit_status) {
            _ if self.begun => None,
            (ReadError::Ended, Some(status)) => {
                Some(format!("the remote script did not start: {status}"))
            }
            (ReadError::Protocol(cause), _) => Some(cause.clone()),
            _ => None,
        };
        if let Some(cause) = cause {
            if matches!(read_error, ReadError::Protocol(_)) {
                let hint = "make the login shell's start-up files print only in interactive shells";
                return Failure {
                    output: login_output,
                    hint: Some(hint.to_owned()),
                    ..failure(StepKind::Start, cause)
                };
            }
            return not_started(cause, login_output);
        }
        let cause = match read_error {
            ReadError::Ended => match exit_status {
                Some(status) => format!("the remote script ended without a result: {status}"),
                None => "the connection was closed without a result".to_owned(),
            },
            ReadError::TimedOut => format!(
                "timed out: no response for {} seconds",
                self.idle_timeout.saturating_add(self.step).as_secs()
            ),
            ReadError::Link(error) => format!("connection lost: {error}"),
            ReadError::Protocol(cause) => cause,
        };
        Failure {
            output: login_output,
            ..failure(StepKind::Receipt, cause)
        }
    }
}

/// The failure of a script that never started. `login_output` is preferred to `cause`.
pub(in crate::delivery) fn not_started(cause: String, login_output: Vec<String>) -> Failure {
    let hint = login_hint(&login_output);
    let cause = relevant_line(&login_output).map_or(cause, Clone::clone);
    Failure {
        output: login_output,
        hint,
        ..failure(StepKind::Start, cause)
    }
}

/// The last line of a login's output, skipping sshd's harmless warning about a missing home directory.
fn relevant_line(lines: &[String]) -> Option<&String> {
    let is_relevant = |line: &&String| !line.starts_with("Could not chdir to home directory");
    lines.iter().rev().find(is_relevant).or(lines.last())
}
