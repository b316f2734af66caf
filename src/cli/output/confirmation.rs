//! Asks a question at the terminal. A push holds the store's lock and so must not wait forever.

use std::io::{self, Write as _};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::termios::{QueueSelector, tcflush};

use crate::delivery::Gate;

pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(1800);
/// A terminal's own limit.
const MAX_LINE_BYTES: usize = 4096;
const GATE_INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};

pub(super) fn is_yes(answer: &str) -> bool {
    matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes")
}

/// The timeout and a closed `gate` count as a no.
pub(super) fn ask(prompt: &str, timeout: Duration, gate: &Gate) -> io::Result<bool> {
    // A key that was pressed during a long build is no answer.
    tcflush(io::stdin(), QueueSelector::IFlush)?;
    Ok(read_line(prompt, timeout, gate)?.is_some_and(|answer| is_yes(&answer)))
}

/// `None` after the timeout, a closed `gate` or the end of the input.
pub(super) fn read_line(
    prompt: &str,
    timeout: Duration,
    gate: &Gate,
) -> io::Result<Option<String>> {
    let (input, start) = (io::stdin(), Instant::now());
    write!(io::stderr(), "{prompt} ")?;
    while !gate.is_shut() && start.elapsed() < timeout {
        match poll(
            &mut [PollFd::new(&input, PollFlags::IN)],
            Some(&GATE_INTERVAL),
        ) {
            Ok(0) | Err(Errno::INTR) => {}
            Ok(_) => {
                let mut line = [0_u8; MAX_LINE_BYTES];
                let length = rustix::io::read(&input, &mut line[..])?;
                if length == 0 {
                    // Ctrl-D echoes no newline.
                    break;
                }
                let line = line.get(..length).unwrap_or_default();
                return Ok(Some(String::from_utf8_lossy(line).into_owned()));
            }
            Err(error) => return Err(error.into()),
        }
    }
    writeln!(io::stderr())?;
    Ok(None)
}
