//! Runs a single command on a machine, with empty standard input and limits on time and output.
//!
//! Random markers separate the command's output from that of the login's start-up files.

use std::io;
use std::time::{Duration, Instant};

use super::courier::Target;
use super::dispatch::Couriers;
use super::link::{Link, upload};
use super::protocol::message::sanitize;
use super::protocol::reader::not_started;
use super::receipt::{Failure, StepKind, failure};
use super::script::{Launch, READY};

/// Wraps the command. It extends `PATH` because a non-interactive login may not find `grid`.
const SCRIPT: &str = r#"m=$1
shift
PATH=$PATH:/usr/local/bin:/usr/bin
export PATH
printf "\n%s begin\n" "$m"
"$@" </dev/null
printf "\n%s end %d\n" "$m" "$?"
"#;

/// The limit on a login shell's output before the command.
const MAX_LOGIN_OUTPUT_BYTES: usize = 64 * 1024;
/// The wait for the connection to close after the command exits.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The length of an exit code with its newline.
const MAX_CODE_BYTES: usize = 4;
const MAX_STDERR_LINES: usize = 20;

/// A command to run once.
#[derive(Debug, Clone)]
pub struct RemoteCommand {
    /// The program and its arguments. They appear in the machine's process list, so they must not be secret.
    pub words: Vec<String>,
    /// The output limit, in bytes.
    pub most: usize,
    /// The timeout, counted from when the connection is established.
    pub limit: Duration,
}

/// The result of a finished command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandOutput {
    /// The exit code; 127 if the command was not found.
    pub code: u8,
    /// Standard output.
    pub output: Vec<u8>,
    /// The last lines of its standard error, without control characters.
    pub said: Vec<String>,
}

impl Couriers {
    /// Runs `command` on a machine.
    /// Fails if the command cannot start or exceeds a limit. It may have run only if the step is
    /// [`StepKind::Receipt`].
    pub fn command(
        &self,
        target: &Target,
        command: &RemoteCommand,
    ) -> Result<CommandOutput, Failure> {
        let mark = format!("grid-{:016x}", rand::random::<u64>());
        let mut arguments = vec![mark.clone()];
        arguments.extend(command.words.iter().cloned());
        let launch = Launch {
            become_root: target.node.become_root,
            arguments,
        };
        self.worker().with_link(target, &launch, None, |link, _| {
            read_output(link, &mark, command)
        })?
    }
}

fn read_output(
    link: &mut dyn Link,
    mark: &str,
    command: &RemoteCommand,
) -> Result<CommandOutput, Failure> {
    let until = Instant::now() + command.limit;
    let begin = format!("\n{mark} begin\n");
    let mut received = vec![b'\n'];
    let mut buffer = vec![0; 32 * 1024];
    // The offset of the command's output, once known.
    let mut from = None;
    let ready = format!("\n{READY}\n");
    let mut is_uploaded = false;
    loop {
        let mut written = Ok(());
        if !is_uploaded && from.is_none() && find(&received, ready.as_bytes()).is_some() {
            is_uploaded = true;
            written = upload(link, SCRIPT, until);
        }
        let n = match written.and_then(|()| link.read(&mut buffer, until)) {
            Ok(0) => return Err(disconnected(link, from.is_some())),
            Ok(n) => n,
            Err(error) if error.kind() == io::ErrorKind::TimedOut => {
                let cause = format!("timed out after {} s", command.limit.as_secs());
                return Err(failure(StepKind::Receipt, cause));
            }
            Err(error) => {
                let cause = format!("connection lost: {error}");
                return Err(failure(StepKind::Receipt, cause));
            }
        };
        received.extend_from_slice(buffer.get(..n).unwrap_or_default());
        if from.is_none() {
            from = find(&received, begin.as_bytes()).map(|at| at.saturating_add(begin.len()));
        }
        let printed = received.get(from.unwrap_or(0)..).unwrap_or_default();
        if from.is_some()
            && let Some((output, code)) = parse_end(printed, n, mark)
        {
            let output = output.to_vec();
            if output.len() > command.most {
                return Err(output_too_large(command.most));
            }
            // Standard error may arrive slightly later.
            let _ = link.read(&mut buffer, Instant::now() + CLOSE_TIMEOUT);
            let stderr = stderr(link);
            return Ok(CommandOutput {
                code,
                output,
                said: stderr,
            });
        }
        let most = match from {
            Some(_) => command.most.saturating_add(begin.len()).saturating_add(64),
            None => MAX_LOGIN_OUTPUT_BYTES,
        };
        if printed.len() > most {
            return Err(match from {
                Some(_) => output_too_large(command.most),
                None => not_started(
                    format!(
                        "the login printed more than {MAX_LOGIN_OUTPUT_BYTES} bytes before the command started"
                    ),
                    Vec::new(),
                ),
            });
        }
    }
}

fn output_too_large(most: usize) -> Failure {
    let cause = format!("the command printed more than {most} bytes");
    failure(StepKind::Receipt, cause)
}

/// The output and exit code, if the last `new` bytes complete the end marker.
fn parse_end<'a>(printed: &'a [u8], new: usize, mark: &str) -> Option<(&'a [u8], u8)> {
    let end = format!("\n{mark} end ");
    let before = new.saturating_add(end.len()).saturating_add(MAX_CODE_BYTES);
    let tail = printed.len().saturating_sub(before);
    let at = tail.saturating_add(find(printed.get(tail..)?, end.as_bytes())?);
    let code = printed.get(at.saturating_add(end.len())..)?;
    let length = code
        .iter()
        .take(MAX_CODE_BYTES)
        .position(|byte| *byte == b'\n')?;
    let code = std::str::from_utf8(code.get(..length)?).ok()?;
    Some((printed.get(..at)?, code.parse().ok()?))
}

fn find(bytes: &[u8], part: &[u8]) -> Option<usize> {
    bytes.windows(part.len()).position(|window| window == part)
}

fn stderr(link: &dyn Link) -> Vec<String> {
    let text = String::from_utf8_lossy(link.stderr()).into_owned();
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let lines: Vec<String> = lines.map(sanitize).collect();
    let surplus = lines.len().saturating_sub(MAX_STDERR_LINES);
    lines.into_iter().skip(surplus).collect()
}

/// The failure for a stream that ended before the end marker.
pub(super) fn disconnected(link: &mut dyn Link, has_started: bool) -> Failure {
    let exit_status = link.exit_status(Instant::now() + CLOSE_TIMEOUT);
    if let Some(own) = link.transport_failure() {
        return own;
    }
    let status = exit_status.unwrap_or_else(|| "the connection was closed".to_owned());
    let stderr = stderr(link);
    if has_started {
        return Failure {
            output: stderr,
            ..failure(
                StepKind::Receipt,
                format!("the command was interrupted: {status}"),
            )
        };
    }
    not_started(format!("the remote script did not start: {status}"), stderr)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A link that returns fixed output in chunks, then closes.
    struct Says {
        bytes: Vec<u8>,
        at_once: usize,
        error: Vec<u8>,
    }

    impl Link for Says {
        fn read(&mut self, buffer: &mut [u8], _: Instant) -> io::Result<usize> {
            let n = self.at_once.min(self.bytes.len()).min(buffer.len());
            buffer[..n].copy_from_slice(&self.bytes[..n]);
            self.bytes.drain(..n);
            Ok(n)
        }
        fn stderr(&self) -> &[u8] {
            &self.error
        }
        fn write(&mut self, _: &[u8], _: Instant) -> io::Result<()> {
            Ok(())
        }
        fn exit_status(&mut self, _: Instant) -> Option<String> {
            Some("exit status: 1".to_owned())
        }
    }

    fn received(bytes: &[u8], at_once: usize, most: usize) -> Result<CommandOutput, Failure> {
        let mut link = Says {
            bytes: bytes.to_vec(),
            at_once,
            error: b"a\x1b[2J\n\nb\n".to_vec(),
        };
        let command = RemoteCommand {
            words: Vec::new(),
            most,
            limit: Duration::from_secs(60),
        };
        read_output(&mut link, "m", &command)
    }

    #[test]
    fn output_between_markers_is_extracted_for_any_chunk_size() {
        let all = b"motd\n\nm begin\none\n\nm end 42\nlogout\n";
        for at_once in [1, 2, 7, 1000] {
            let ran = received(all, at_once, 100).unwrap();
            assert_eq!((ran.code, ran.output), (42, b"one\n".to_vec()), "{at_once}");
            assert_eq!(ran.said, ["a\u{fffd}[2J", "b"]);
        }
        let ran = received(b"\nm begin\n\nm end 0\n", 3, 0).unwrap();
        assert_eq!((ran.code, ran.output), (0, Vec::new()));
    }

    #[test]
    fn missing_markers_or_excess_output_fail() {
        let step = |bytes: &[u8], most| received(bytes, 512, most).unwrap_err().step.kind;
        assert_eq!(step(b"", 10), StepKind::Start);
        assert_eq!(step(b"sh: not here\n", 10), StepKind::Start);
        assert_eq!(
            step(&vec![b'x'; 2 * MAX_LOGIN_OUTPUT_BYTES], 10),
            StepKind::Start
        );
        assert_eq!(step(b"\nm begin\nab", 10), StepKind::Receipt);
        assert_eq!(step(b"\nm begin\nab\nm end 0\n", 1), StepKind::Receipt);
        assert_eq!(step(b"\nm begin\nab\nm end 300\n", 10), StepKind::Receipt);
        let endless = [b"\nm begin\n".to_vec(), vec![b'x'; 1_000_000]].concat();
        let failure = received(&endless, 512, 1000).unwrap_err();
        assert_eq!(failure.cause, "the command printed more than 1000 bytes");
    }
}
