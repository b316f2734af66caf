//! Answers sudo's password prompt.
//!
//! The loader starts unprivileged and replaces itself with sudo, which runs a second loader. The password is written to
//! standard input only after sudo has asked for it, so no other program reads it.

mod passwords;

use std::io;
use std::time::{Duration, Instant};

use memchr::memmem;
use zeroize::Zeroizing;

pub(crate) use self::passwords::SudoPasswords;
use super::link::{Link, upload};
use super::receipt::{Failure, StepKind, failure};
use super::script::{LOADER, READY};
use super::ssh::Forwarder;
use crate::types::NodeName;
use crate::types::shell::quote;

/// sudo prints `%%` as `%`, so a trace of the command does not look like the prompt.
const PROMPT_ARGUMENT: &str = "[grid%%password]";
const PROMPT: &[u8] = b"[grid%password]";
/// The prompt arrives on standard error, which does not end a read.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const MAX_LOGIN_OUTPUT_BYTES: usize = 64 * 1024;

/// A link whose loader runs as root, or has exited.
pub(super) struct SudoLink<'a> {
    link: &'a mut dyn Link,
    /// Output that the next reads return.
    pending: Vec<u8>,
}

#[derive(PartialEq, Eq)]
enum Event {
    Ready,
    Prompted,
    Closed,
}

impl<'a> SudoLink<'a> {
    /// Takes a link with an unprivileged loader through sudo. `timeout` applies to each response of the machine.
    pub(super) fn open(
        link: &'a mut dyn Link,
        node: &NodeName,
        passwords: &SudoPasswords,
        timeout: Duration,
    ) -> Result<Self, Failure> {
        let failed = |error: io::Error| {
            let cause = match error.kind() {
                io::ErrorKind::TimedOut => "timed out".to_owned(),
                _ => error.to_string(),
            };
            failure(StepKind::Start, format!("failed to run sudo: {cause}"))
        };
        let pending = Vec::new();
        let mut this = Self { link, pending };
        if this.wait(usize::MAX, timeout).map_err(failed)? == Event::Closed {
            return Ok(this);
        }
        this.pending.clear();
        let (prompt, loader) = (quote(PROMPT_ARGUMENT), quote(LOADER));
        let script = format!("exec sudo -S -k -p {prompt} sh -c {loader} grid \"$@\"");
        upload(this.link, &script, Instant::now() + timeout).map_err(failed)?;
        let mut answered = 0;
        loop {
            let event = this.wait(answered, timeout).map_err(failed)?;
            let has_given_up = event == Event::Closed && reports_wrong_password(this.stderr());
            if answered > 0 && (event == Event::Prompted || has_given_up) {
                passwords.reject(node, has_given_up)?;
            }
            if event != Event::Prompted {
                return Ok(this);
            }
            let line = Zeroizing::new([passwords.get(node)?.expose(), "\n"].concat());
            let deadline = Instant::now() + timeout;
            this.link.write(line.as_bytes(), deadline).map_err(failed)?;
            answered += 1;
        }
    }

    /// Reads until a loader is ready, the stream ends, or sudo has printed more than `answered` prompts.
    fn wait(&mut self, answered: usize, timeout: Duration) -> io::Result<Event> {
        let deadline = Instant::now() + timeout;
        let ready = format!("\n{READY}\n");
        let mut buffer = [0; 4096];
        while Instant::now() < deadline {
            let started = Instant::now();
            match self.link.read(&mut buffer, started + POLL_INTERVAL) {
                Ok(0) => return Ok(Event::Closed),
                Ok(count) => self.pending.extend(buffer.iter().take(count)),
                // An early timeout is that of the whole delivery.
                Err(error)
                    if error.kind() == io::ErrorKind::TimedOut
                        && started.elapsed() >= POLL_INTERVAL => {}
                Err(error) => return Err(error),
            }
            if memmem::find(&self.pending, ready.as_bytes()).is_some() {
                return Ok(Event::Ready);
            }
            if memmem::find_iter(self.link.stderr(), PROMPT).count() > answered {
                return Ok(Event::Prompted);
            }
            if self.pending.len() > MAX_LOGIN_OUTPUT_BYTES {
                return Err(io::Error::other(format!(
                    "the login printed more than {MAX_LOGIN_OUTPUT_BYTES} bytes"
                )));
            }
        }
        Err(io::ErrorKind::TimedOut.into())
    }
}

/// Matches the last message of sudo and of sudo-rs.
fn reports_wrong_password(stderr: &[u8]) -> bool {
    ["incorrect password", "incorrect authentication"]
        .iter()
        .any(|text| memmem::find(stderr, text.as_bytes()).is_some())
}

impl Link for SudoLink<'_> {
    fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        if self.pending.is_empty() {
            return self.link.read(buffer, deadline);
        }
        let count = io::Read::read(&mut self.pending.as_slice(), buffer)?;
        self.pending.drain(..count);
        Ok(count)
    }

    /// Omits the prompts and sudo's lecture before them.
    fn stderr(&self) -> &[u8] {
        let all = self.link.stderr();
        let start = memmem::rfind(all, PROMPT).map_or(0, |at| at + PROMPT.len());
        all.get(start..).unwrap_or_default()
    }

    fn write(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<()> {
        self.link.write(bytes, deadline)
    }

    fn write_some(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<usize> {
        self.link.write_some(bytes, deadline)
    }

    fn exit_status(&mut self, deadline: Instant) -> Option<String> {
        self.link.exit_status(deadline)
    }

    fn transport_failure(&mut self) -> Option<Failure> {
        self.link.transport_failure()
    }

    fn forwarder(&self) -> Option<Forwarder<'_>> {
        self.link.forwarder()
    }
}
