//! The `local` courier, which delivers to a directory on the controller.
//!
//! The script runs in its own process group, so it finishes after Ctrl-C as it would on a remote machine.

use std::io::{self, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::net::{RecvFlags, SendFlags, recv, send};

use super::courier::Target;
use super::error::DeliveryError;
use super::link::{Courier, Link, MAX_STDERR_READS, append_stderr};
use super::script::Launch;

/// Runs the script as a child process.
#[derive(Debug, Clone)]
pub(super) struct Local {
    /// The shell command, to which `-c SCRIPT ARGUMENTS` is appended.
    pub shell: Vec<String>,
}

/// A child at the other end of a socket pair.
pub(super) struct Pipe {
    stream: UnixStream,
    /// Standard error; `None` once closed.
    error: Option<UnixStream>,
    stderr: Vec<u8>,
    child: Option<Child>,
    code: Option<i32>,
}

impl Pipe {
    /// The exit code, once the child has been reaped.
    pub(super) fn code(&self) -> Option<i32> {
        self.code
    }
    /// Waits until a stream is readable or closed.
    fn wait(&self, deadline: Instant) -> io::Result<()> {
        let remaining = remaining(deadline)?;
        let timeout = Timespec {
            tv_sec: i64::try_from(remaining.as_secs()).unwrap_or(i64::MAX),
            tv_nsec: i64::from(remaining.subsec_nanos()),
        };
        let mut streams = vec![PollFd::new(&self.stream, PollFlags::IN)];
        streams.extend(
            self.error
                .iter()
                .map(|error| PollFd::new(error, PollFlags::IN)),
        );
        match poll(&mut streams, Some(&timeout)) {
            Ok(0) => Err(io::ErrorKind::TimedOut.into()),
            Ok(_) | Err(Errno::INTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Reads pending standard error, so that the child does not block.
    fn drain_stderr(&mut self) {
        let mut buffer = [0; 1024];
        for _ in 0..MAX_STDERR_READS {
            let Some(error) = &mut self.error else { return };
            match error.read(&mut buffer) {
                Ok(n) if n > 0 => {
                    append_stderr(&mut self.stderr, buffer.get(..n).unwrap_or_default());
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                _ => self.error = None,
            }
        }
    }
}

/// The environment variables that the script inherits, besides `LC_*`.
const INHERITED_VARIABLES: &[&str] = &[
    "HOME", "LANG", "LOGNAME", "PATH", "SHELL", "TMPDIR", "TZ", "USER",
];

impl Courier for Local {
    fn start(
        &self,
        _: &Target,
        launch: &Launch,
        _: Instant,
    ) -> Result<Box<dyn Link + Send>, DeliveryError> {
        let words = launch.words(&self.shell);
        let program = words.first().cloned().unwrap_or_default();
        let mut command =
            Command::new(find_program(&program).unwrap_or_else(|| PathBuf::from(&program)));
        command.arg0(program);
        // Other variables may hold secrets, such as the key in `GRID_IDENTITY`.
        command.env_clear();
        command.envs(std::env::vars_os().filter(|(name, _)| {
            let name = name.to_string_lossy();
            INHERITED_VARIABLES.contains(&name.as_ref()) || name.starts_with("LC_")
        }));
        let pipe = start(command.args(words.get(1..).unwrap_or_default()))?;
        Ok(Box::new(pipe))
    }
}

/// Given a bare name and a cleared environment, `Command` forks instead of spawning, which is slow in a large process.
fn find_program(name: &str) -> Option<PathBuf> {
    let directories = std::env::var_os("PATH").filter(|_| !name.contains('/'))?;
    std::env::split_paths(&directories)
        .map(|directory| directory.join(name))
        .find(|path| {
            path.metadata()
                .is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0)
        })
}

/// Starts a child in its own process group, with one socket for input and output and another for standard error.
pub(super) fn start(command: &mut Command) -> Result<Pipe, DeliveryError> {
    let program = command.get_program().to_string_lossy().into_owned();
    let failed = |error: io::Error| DeliveryError::Spawn {
        program: program.clone(),
        why: error.to_string(),
    };
    let (ours, theirs) = UnixStream::pair().map_err(failed)?;
    let (error, their_error) = UnixStream::pair().map_err(failed)?;
    error.set_nonblocking(true).map_err(failed)?;
    let end = || {
        theirs
            .try_clone()
            .map(|end| Stdio::from(OwnedFd::from(end)))
    };
    let child = command
        .stdin(end().map_err(failed)?)
        .stdout(end().map_err(failed)?)
        .stderr(Stdio::from(OwnedFd::from(their_error)))
        .process_group(0)
        .spawn()
        .map_err(failed)?;
    // Drop the command's copies of the child's sockets, or end of file would never arrive.
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    Ok(Pipe {
        stream: ours,
        error: Some(error),
        stderr: Vec::new(),
        child: Some(child),
        code: None,
    })
}

/// The time until `deadline`. Fails if there is none, since sockets reject a zero timeout.
pub(super) fn remaining(deadline: Instant) -> io::Result<Duration> {
    let remaining = deadline.saturating_duration_since(Instant::now());
    if remaining.is_zero() {
        Err(io::ErrorKind::TimedOut.into())
    } else {
        Ok(remaining)
    }
}

fn timed_out(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::WouldBlock => io::ErrorKind::TimedOut.into(),
        _ => error,
    }
}

impl Link for Pipe {
    fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        loop {
            self.wait(deadline)?;
            self.drain_stderr();
            match recv(&self.stream, &mut *buffer, RecvFlags::DONTWAIT) {
                Ok((n, _)) => return Ok(n),
                Err(Errno::INTR | Errno::AGAIN) => {}
                // The child exited with unread input.
                Err(Errno::CONNRESET) => return Ok(0),
                Err(error) => return Err(error.into()),
            }
        }
    }

    fn stderr(&self) -> &[u8] {
        &self.stderr
    }

    fn write(&mut self, mut bytes: &[u8], deadline: Instant) -> io::Result<()> {
        while !bytes.is_empty() {
            self.stream.set_write_timeout(Some(remaining(deadline)?))?;
            match self.stream.write(bytes) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(n) => bytes = bytes.get(n..).unwrap_or_default(),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(timed_out(error)),
            }
        }
        Ok(())
    }

    fn write_some(&mut self, bytes: &[u8], _: Instant) -> io::Result<usize> {
        match send(&self.stream, bytes, SendFlags::DONTWAIT) {
            Err(Errno::INTR | Errno::AGAIN) => Ok(0),
            sent => Ok(sent?),
        }
    }

    fn exit_status(&mut self, deadline: Instant) -> Option<String> {
        let child = self.child.as_mut()?;
        loop {
            match child.try_wait() {
                Ok(Some(status)) => {
                    self.code = status.code();
                    return Some(status.to_string());
                }
                Ok(None) if Instant::now() < deadline => thread::sleep(Duration::from_millis(5)),
                _ => return None,
            }
        }
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        // Unblocks a child that is waiting for input.
        let _ = self.stream.shutdown(std::net::Shutdown::Both);
        if let Some(mut child) = self.child.take() {
            // Reap it in the background.
            if !matches!(child.try_wait(), Ok(Some(_))) {
                let _ = thread::Builder::new().spawn(move || child.wait());
            }
        }
    }
}
