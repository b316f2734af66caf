//! Standard input and the terminal, as the input of `grid exec`.

use std::io::{self, IsTerminal as _, Read as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::buffer::spare_capacity;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, OFlags, fcntl_getfl, fstat};
use rustix::io::{Errno, ioctl_fionread};
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use crate::delivery::exec::{Input, InputEvent, WindowSize};

/// The machine starts a process for each block.
const BLOCK_BYTES: usize = 1024 * 1024;
/// After a read of this size, a program is writing, and the block waits for [`REFILL_TIME`] to get more.
const BULK_BYTES: usize = 4096;
const REFILL_TIME: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 2_000_000,
};
/// The limit on input for several machines, which is held in memory.
const MAX_COPIED_BYTES: usize = 64 * 1024 * 1024;

/// The events of standard input within `timeout`.
fn events(timeout: Timespec) -> io::Result<PollFlags> {
    let stdin = io::stdin();
    let mut streams = [PollFd::new(&stdin, PollFlags::IN)];
    match poll(&mut streams, Some(&timeout)) {
        Ok(_) | Err(Errno::INTR) => Ok(streams[0].revents()),
        Err(error) => Err(error.into()),
    }
}

/// Whether standard input has data, or is a pipe that may still get some.
pub(super) fn is_piped() -> bool {
    let has_data = || ioctl_fionread(io::stdin()).is_ok_and(|bytes| bytes != 0);
    match fstat(io::stdin()).map(|stat| FileType::from_raw_mode(stat.st_mode)) {
        Ok(FileType::Fifo) => {
            events(Timespec::default()).is_ok_and(|events| events != PollFlags::HUP)
        }
        Ok(FileType::RegularFile | FileType::Socket) => has_data(),
        _ => false,
    }
}

/// Whether both standard input and standard output are terminals.
pub(in crate::cli) fn is_on_terminal() -> bool {
    io::stdin().is_terminal() && io::stdout().is_terminal()
}

/// Whether standard output is a file of its own, rather than a log that it shares with standard error.
pub(in crate::cli) fn is_output_saved() -> bool {
    let kind = fstat(io::stdout()).map(|output| FileType::from_raw_mode(output.st_mode));
    kind == Ok(FileType::RegularFile) && !is_output_shared()
}

/// Whether standard output goes to a file or a program, rather than to a terminal or /dev/null.
pub(super) fn is_output_kept() -> bool {
    let kind = fstat(io::stdout()).map(|output| FileType::from_raw_mode(output.st_mode));
    kind != Ok(FileType::CharacterDevice)
}

pub(in crate::cli) fn is_output_appended() -> bool {
    fcntl_getfl(io::stdout()).is_ok_and(|flags| flags.contains(OFlags::APPEND))
}

/// Whether standard output and standard error have one destination.
pub(in crate::cli) fn is_output_shared() -> bool {
    let [output, errors] = [fstat(io::stdout()), fstat(io::stderr())]
        .map(|stat| stat.ok().map(|stat| (stat.st_dev, stat.st_ino)));
    output == errors
}

/// Standard input as it arrives.
#[derive(Default)]
pub(super) struct Stream {
    has_ended: bool,
}

impl Input for Stream {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        let (mut block, mut timeout) = (Vec::new(), Timespec::default());
        while !self.has_ended && block.len() < BLOCK_BYTES && !events(timeout)?.is_empty() {
            block.reserve_exact(BLOCK_BYTES - block.len());
            // The standard library's buffer would hide data from `poll`.
            match rustix::io::read(io::stdin(), spare_capacity(&mut block)) {
                Ok(0) if block.is_empty() => {
                    self.has_ended = true;
                    return Ok(Some(InputEvent::End));
                }
                Ok(BULK_BYTES..) => timeout = REFILL_TIME,
                Ok(_) | Err(Errno::INTR | Errno::AGAIN) => break,
                Err(error) => {
                    let cause = format!("failed to read standard input: {error}");
                    return Err(io::Error::other(cause));
                }
            }
        }
        Ok((!block.is_empty()).then_some(InputEvent::Data(block)))
    }
}

/// All of standard input. Each clone delivers it from the start.
#[derive(Clone, Default)]
pub(super) struct Recording {
    bytes: Arc<Vec<u8>>,
    next_chunk: usize,
}

impl Recording {
    pub fn read() -> io::Result<Self> {
        let mut bytes = Vec::new();
        if io::stdin()
            .take(MAX_COPIED_BYTES as u64 + 1)
            .read_to_end(&mut bytes)?
            > MAX_COPIED_BYTES
        {
            let cause = format!(
                "input for several machines is limited to {} MiB",
                MAX_COPIED_BYTES >> 20
            );
            return Err(io::Error::other(cause));
        }
        Ok(Self {
            bytes: Arc::new(bytes),
            next_chunk: 0,
        })
    }
}

impl Input for Recording {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        let (mut chunks, index) = (self.bytes.chunks(BLOCK_BYTES), self.next_chunk);
        self.next_chunk += 1;
        Ok(if index == chunks.len() {
            Some(InputEvent::End)
        } else {
            chunks
                .nth(index)
                .map(|chunk| InputEvent::Data(chunk.to_vec()))
        })
    }
}

/// Keystrokes and window changes. The terminal is raw from the first use, which follows any password prompt, until drop.
pub(super) struct Keyboard {
    stream: Stream,
    size: WindowSize,
    before: Option<Termios>,
    is_signalled: Arc<AtomicBool>,
}

impl Keyboard {
    pub fn new(size: WindowSize) -> Self {
        Self {
            stream: Stream::default(),
            size,
            before: None,
            is_signalled: Arc::default(),
        }
    }
}

/// 24 by 80 if standard input is not a terminal, or has no size.
pub(super) fn window_size() -> WindowSize {
    let size = tcgetwinsize(io::stdin())
        .ok()
        .filter(|size| size.ws_row > 0 && size.ws_col > 0);
    let (rows, columns) = size.map_or((24, 80), |size| (size.ws_row, size.ws_col));
    WindowSize { rows, columns }
}

impl Input for Keyboard {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        if self.before.is_none()
            && let Ok(mut settings) = tcgetattr(io::stdin())
        {
            // A signal must not leave the terminal raw.
            for signal in [SIGHUP, SIGINT, SIGTERM] {
                signal_hook::flag::register(signal, Arc::clone(&self.is_signalled))?;
            }
            self.before = Some(settings.clone());
            settings.make_raw();
            tcsetattr(io::stdin(), OptionalActions::Drain, &settings)?;
        }
        if self.is_signalled.load(Ordering::Relaxed) {
            return Err(io::Error::other("interrupted by a signal"));
        }
        let size = window_size();
        if std::mem::replace(&mut self.size, size) == size {
            self.stream.next()
        } else {
            Ok(Some(InputEvent::Resize(size)))
        }
    }
}

impl Drop for Keyboard {
    fn drop(&mut self) {
        if let Some(before) = &self.before {
            // Fails only if the terminal was closed.
            let _ = tcsetattr(io::stdin(), OptionalActions::Drain, before);
        }
    }
}
