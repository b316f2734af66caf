//! Standard input and the terminal, as the input of `grid exec`.

use std::io::{self, Read as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::{Errno, ioctl_fionread};
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use crate::delivery::exec::{Input, InputEvent, WindowSize};

const CHUNK_BYTES: usize = 64 * 1024;
/// The limit on input for several machines, which is held in memory.
const MAX_COPIED_BYTES: usize = 64 * 1024 * 1024;

/// The pending events of standard input.
fn events() -> io::Result<PollFlags> {
    let stdin = io::stdin();
    let mut streams = [PollFd::new(&stdin, PollFlags::IN)];
    match poll(&mut streams, Some(&Timespec::default())) {
        Ok(_) | Err(Errno::INTR) => Ok(streams[0].revents()),
        Err(error) => Err(error.into()),
    }
}

/// Whether standard input has data, or is a pipe that may still get some.
pub(super) fn is_piped() -> bool {
    let has_data = || ioctl_fionread(io::stdin()).is_ok_and(|bytes| bytes != 0);
    match fstat(io::stdin()).map(|stat| FileType::from_raw_mode(stat.st_mode)) {
        Ok(FileType::Fifo) => events().is_ok_and(|events| events != PollFlags::HUP),
        Ok(FileType::RegularFile | FileType::Socket) => has_data(),
        _ => false,
    }
}

/// Whether standard output is a file of its own, rather than a log that it shares with standard error.
pub(super) fn is_output_saved() -> bool {
    fstat(io::stdout()).is_ok_and(|output| {
        let is_log = fstat(io::stderr()).is_ok_and(|errors| errors.st_ino == output.st_ino);
        FileType::from_raw_mode(output.st_mode) == FileType::RegularFile && !is_log
    })
}

/// Standard input as it arrives.
#[derive(Default)]
pub(super) struct Stream {
    has_ended: bool,
}

impl Input for Stream {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        if self.has_ended || events()?.is_empty() {
            return Ok(None);
        }
        let mut bytes = vec![0; CHUNK_BYTES];
        // The standard library's buffer would hide data from `poll`.
        match rustix::io::read(io::stdin(), bytes.as_mut_slice()) {
            Ok(0) => {
                self.has_ended = true;
                Ok(Some(InputEvent::End))
            }
            Ok(count) => {
                bytes.truncate(count);
                Ok(Some(InputEvent::Data(bytes)))
            }
            Err(Errno::INTR | Errno::AGAIN) => Ok(None),
            Err(error) => Err(io::Error::other(format!(
                "failed to read standard input: {error}"
            ))),
        }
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
        let (mut chunks, index) = (self.bytes.chunks(CHUNK_BYTES), self.next_chunk);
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
