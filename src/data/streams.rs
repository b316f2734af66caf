//! The input and output of data actions. Memory use is bounded, and a broken input never looks complete.

use std::io::{self, Write};
use std::sync::mpsc;
use std::time::Duration;

use crate::delivery::Gate;
use crate::delivery::exec::{Input, InputEvent};

const MAX_ANSWER_MIB: usize = 16;
/// The machine starts a process for each frame of input.
pub(super) const FRAME_BYTES: usize = 512 * 1024;

pub(super) struct Answer {
    pub bytes: Vec<u8>,
    max_mib: usize,
}

impl Answer {
    pub fn new() -> Self {
        Self::with_limit(MAX_ANSWER_MIB)
    }

    pub fn with_limit(max_mib: usize) -> Self {
        Self {
            bytes: Vec::new(),
            max_mib,
        }
    }
}

impl Write for Answer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes.len() < self.max_mib << 20 {
            self.bytes.write(bytes)
        } else {
            Err(io::Error::other(format!(
                "the answer exceeds {} MiB",
                self.max_mib
            )))
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(super) struct Interruptible<'a> {
    pub output: &'a mut dyn Write,
    pub gate: &'a Gate,
}

impl Write for Interruptible<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.gate.is_interrupted() {
            Err(io::Error::other("interrupted"))
        } else {
            self.output.write(bytes)
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

pub(super) struct Frames {
    pub sender: mpsc::SyncSender<InputEvent>,
    /// Whether the script ended first.
    pub is_closed: bool,
}

impl Write for Frames {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let frame = bytes.get(..FRAME_BYTES).unwrap_or(bytes);
        self.is_closed = self.sender.send(InputEvent::Data(frame.to_vec())).is_err();
        if self.is_closed {
            Err(io::ErrorKind::BrokenPipe.into())
        } else {
            Ok(frame.len())
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(super) struct QueuedInput {
    first: Option<Vec<u8>>,
    rest: Option<mpsc::Receiver<InputEvent>>,
    has_ended: bool,
}

impl QueuedInput {
    pub fn new(first: Vec<u8>, rest: Option<mpsc::Receiver<InputEvent>>) -> Self {
        Self {
            first: Some(first),
            rest,
            has_ended: false,
        }
    }
}

impl Input for QueuedInput {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        let event = match (
            self.first.take().filter(|first| !first.is_empty()),
            &self.rest,
        ) {
            (Some(first), _) => InputEvent::Data(first),
            _ if self.has_ended => return Ok(None),
            (_, None) => InputEvent::End,
            (_, Some(rest)) => match rest.recv_timeout(Duration::from_millis(10)) {
                Ok(event) => event,
                Err(mpsc::RecvTimeoutError::Timeout) => return Ok(None),
                Err(mpsc::RecvTimeoutError::Disconnected) => {
                    return Err(io::Error::other("the input is incomplete"));
                }
            },
        };
        self.has_ended = matches!(event, InputEvent::End);
        Ok(Some(event))
    }
}
