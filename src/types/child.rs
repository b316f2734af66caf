//! Runs git, secret commands and credential plugins, without a shell and with time and output limits.

use std::io::{self, Read as _};
use std::process::{Child, ChildStderr, Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use zeroize::Zeroizing;

/// The longest interval for checking whether a program has exited after closing its output.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The time to wait for the rest of standard error after the program exits.
const STDERR_TIMEOUT: Duration = Duration::from_millis(250);
/// Limits on the standard error that is forwarded.
const MAX_LINES: usize = 20;
const MAX_LINE_BYTES: usize = 500;

/// A program's failure, worded to follow its name.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChildError {
    #[error("failed to start: {0}")]
    Start(io::Error),
    #[error("timed out after {} s", .0.as_secs())]
    Timeout(Duration),
    #[error("printed more than {0} bytes")]
    OutputTooLarge(u64),
    #[error("failed ({0})")]
    Failed(std::process::ExitStatus),
    #[error("failed with an I/O error: {0}")]
    Io(io::Error),
}

/// Runs `command` without standard input or `$GRID_IDENTITY`, and returns at most `max` bytes of output. Lines of
/// standard error go to `on_stderr`, limited in number and length but not sanitized.
pub(crate) fn output(
    command: &mut Command,
    timeout: Duration,
    max: u64,
    on_stderr: impl FnMut(String) + Send + 'static,
) -> Result<Zeroizing<Vec<u8>>, ChildError> {
    command.stdin(Stdio::null()).stderr(Stdio::piped());
    run(command, timeout, max, on_stderr)
}

/// Like [`output`], but the caller chooses standard input and standard error.
pub(crate) fn run(
    command: &mut Command,
    timeout: Duration,
    max: u64,
    on_stderr: impl FnMut(String) + Send + 'static,
) -> Result<Zeroizing<Vec<u8>>, ChildError> {
    let started = Instant::now();
    let mut child = command
        .env_remove("GRID_IDENTITY")
        .env_remove("GRID_ETCD_PASSWORD")
        .env_remove("GRID_ETCD_KEY")
        .stdout(Stdio::piped())
        .spawn()
        .map_err(ChildError::Start)?;
    let stderr_done = child
        .stderr
        .take()
        .map(|stderr| forward_stderr(stderr, on_stderr));
    let result = read(&mut child, started, timeout, max).and_then(|bytes| {
        let status = wait(&mut child, started, timeout)?;
        if status.success() {
            Ok(bytes)
        } else {
            Err(ChildError::Failed(status))
        }
    });
    if result.is_err() {
        // The program may already have exited.
        let _ = child.kill();
        let _ = child.wait();
    }
    // Forward standard error before the caller reports the result. The wait is short because a grandchild may keep the
    // pipe open.
    let _ = stderr_done.map(|stderr_done| stderr_done.recv_timeout(STDERR_TIMEOUT));
    result
}

/// Forwards lines from a background thread. The returned channel signals the end of the stream.
fn forward_stderr(
    stderr: ChildStderr,
    mut on_stderr: impl FnMut(String) + Send + 'static,
) -> mpsc::Receiver<()> {
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        let mut lines = LineSplitter::default();
        let mut stderr = stderr;
        let mut chunk = [0; 4096];
        // Keep reading past the limits so that the program never blocks on a full pipe.
        while let Ok(read @ 1..) = stderr.read(&mut chunk) {
            for byte in chunk.iter().take(read) {
                lines.take(*byte, &mut on_stderr);
            }
        }
        lines.end(&mut on_stderr);
        // The receiver is gone after a timeout.
        let _ = sender.send(());
    });
    receiver
}

/// Splits a stream into lines, limiting their number and length.
#[derive(Default)]
struct LineSplitter {
    line: Vec<u8>,
    count: usize,
}

impl LineSplitter {
    fn take(&mut self, byte: u8, on_stderr: &mut impl FnMut(String)) {
        match byte {
            b'\n' | b'\r' => self.end(on_stderr),
            _ if self.line.len() < MAX_LINE_BYTES => self.line.push(byte),
            _ => {}
        }
    }

    fn end(&mut self, on_stderr: &mut impl FnMut(String)) {
        let line = std::mem::take(&mut self.line);
        if line.is_empty() {
            return;
        }
        self.count = self.count.saturating_add(1);
        match self.count.cmp(&MAX_LINES) {
            std::cmp::Ordering::Less => on_stderr(String::from_utf8_lossy(&line).into_owned()),
            std::cmp::Ordering::Equal => on_stderr("… and more".to_owned()),
            std::cmp::Ordering::Greater => {}
        }
    }
}

fn read(
    child: &mut Child,
    started: Instant,
    timeout: Duration,
    max: u64,
) -> Result<Zeroizing<Vec<u8>>, ChildError> {
    let (sender, receiver) = mpsc::channel();
    let Some(stdout) = child.stdout.take() else {
        return Err(ChildError::Io(io::Error::other(
            "standard output is not connected",
        )));
    };
    std::thread::spawn(move || {
        // Allocate once: growing the buffer would leave copies of a secret in memory.
        let size = usize::try_from(max).unwrap_or(0).saturating_add(2);
        let mut bytes = Zeroizing::new(Vec::with_capacity(size));
        let read = stdout
            .take(max.saturating_add(1))
            .read_to_end(&mut bytes)
            .map(|_| bytes);
        // The receiver is gone after a timeout.
        let _ = sender.send(read);
    });
    let left = timeout.saturating_sub(started.elapsed());
    let bytes = receiver
        .recv_timeout(left)
        .map_err(|_| ChildError::Timeout(timeout))?
        .map_err(ChildError::Io)?;
    if u64::try_from(bytes.len()).is_ok_and(|len| len > max) {
        return Err(ChildError::OutputTooLarge(max));
    }
    Ok(bytes)
}

fn wait(
    child: &mut Child,
    started: Instant,
    timeout: Duration,
) -> Result<std::process::ExitStatus, ChildError> {
    loop {
        if let Some(status) = child.try_wait().map_err(ChildError::Io)? {
            return Ok(status);
        }
        if started.elapsed() >= timeout {
            return Err(ChildError::Timeout(timeout));
        }
        std::thread::sleep(POLL_INTERVAL.min(started.elapsed() / 16));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sh(script: &str, timeout: Duration) -> Result<Zeroizing<Vec<u8>>, ChildError> {
        output(Command::new("sh").args(["-c", script]), timeout, 100, drop)
    }

    #[test]
    fn stderr_is_forwarded_by_line_within_limits() {
        let stderr_lines = |script: &str| {
            let (sender, receiver) = mpsc::channel();
            let on_stderr = move |line| sender.send(line).unwrap();
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            output(&mut command, Duration::from_secs(60), 100, on_stderr).unwrap();
            receiver.iter().collect::<Vec<String>>()
        };
        assert_eq!(
            stderr_lines("printf 'one\ntwo\rthree' >&2; printf secret"),
            ["one", "two", "three"]
        );
        let many = stderr_lines("i=0; while [ $i -lt 500 ]; do echo $i >&2; i=$((i + 1)); done");
        assert_eq!(many.len(), MAX_LINES);
        assert_eq!(many.last().map(String::as_str), Some("… and more"));
        let long = stderr_lines("head -c 100000 /dev/zero | tr '\\0' x >&2");
        assert_eq!(
            long.iter().map(String::len).collect::<Vec<_>>(),
            [MAX_LINE_BYTES]
        );
    }

    #[test]
    fn timeout_excess_output_and_failure_are_errors() {
        let long = Duration::from_secs(60);
        assert_eq!(sh("printf hello", long).unwrap().as_slice(), b"hello");
        assert!(matches!(sh("exit 3", long), Err(ChildError::Failed(_))));
        let much = sh("while :; do echo hello; done", long);
        assert!(matches!(much, Err(ChildError::OutputTooLarge(100))));
        let never = sh("exec sleep 600", Duration::from_millis(50));
        assert!(matches!(never, Err(ChildError::Timeout(_))));
        let closed = sh("exec >&-; exec sleep 600", Duration::from_millis(50));
        assert!(matches!(closed, Err(ChildError::Timeout(_))));
        let absent = output(&mut Command::new("/nonexistent"), long, 1, drop);
        assert!(matches!(absent, Err(ChildError::Start(_))));
    }
}
