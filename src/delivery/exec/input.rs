//! Sends a command's input while its output is read.
//!
//! Input travels in the frames that `forward` in exec.sh reads. Its end is a frame too, so a command never takes a lost
//! connection for the end of its input.

use std::collections::VecDeque;
use std::io;
use std::time::{Duration, Instant};

use crate::delivery::link::Link;
use crate::delivery::receipt::Failure;

/// The longest delay of a keystroke.
const IDLE_INTERVAL: Duration = Duration::from_millis(10);
const BUSY_INTERVAL: Duration = Duration::from_millis(1);
/// Keeps firewalls from dropping an idle connection.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// Lets output through during a long input.
const MAX_WRITES_PER_READ: usize = 16;

pub(crate) enum InputEvent {
    Data(Vec<u8>),
    End,
    Resize(WindowSize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WindowSize {
    pub rows: u16,
    pub columns: u16,
}

/// The source of a command's input.
pub(crate) trait Input: Send {
    /// The next event, if one is available without blocking.
    fn next(&mut self) -> io::Result<Option<InputEvent>>;
}

/// A link that sends input during each read, once [`Self::start`] has been called.
pub(super) struct InputLink<'a> {
    link: &'a mut dyn Link,
    input: Option<&'a mut dyn Input>,
    /// The command's terminal on the machine, or empty. `None` while no input is sent.
    device: Option<String>,
    /// The rest of the current frame.
    outgoing: VecDeque<u8>,
    last_frame: Instant,
}

impl<'a> InputLink<'a> {
    pub fn new(link: &'a mut dyn Link, input: Option<&'a mut dyn Input>) -> Self {
        Self {
            link,
            input,
            device: None,
            outgoing: VecDeque::new(),
            last_frame: Instant::now(),
        }
    }

    pub fn start(&mut self, device: &str) {
        self.device = Some(device.to_owned());
    }

    /// Sends as much as the machine accepts without waiting for the command.
    fn pump(&mut self, deadline: Instant) -> io::Result<()> {
        let (Some(input), Some(device)) = (&mut self.input, &self.device) else {
            return Ok(());
        };
        for _ in 0..MAX_WRITES_PER_READ {
            if self.outgoing.is_empty() {
                let frame = match input.next()? {
                    Some(InputEvent::Data(bytes)) => {
                        [format!("data {}\n", bytes.len()).into_bytes(), bytes].concat()
                    }
                    Some(InputEvent::End) => b"end\n".to_vec(),
                    Some(InputEvent::Resize(size)) => {
                        format!("resize {device} {} {}\n", size.rows, size.columns).into_bytes()
                    }
                    None if self.last_frame.elapsed() >= KEEPALIVE_INTERVAL => b"\n".to_vec(),
                    None => break,
                };
                (self.outgoing, self.last_frame) = (frame.into(), Instant::now());
            }
            match self
                .link
                .write_some(self.outgoing.make_contiguous(), deadline)
            {
                Ok(0) => break,
                Ok(count) => drop(self.outgoing.drain(..count)),
                // The next read tells whether the command has finished or the connection is lost.
                Err(_) => {
                    self.device = None;
                    break;
                }
            }
        }
        Ok(())
    }
}

impl Link for InputLink<'_> {
    fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        while self.device.is_some() && Instant::now() < deadline {
            self.pump(deadline)?;
            let is_busy = !self.outgoing.is_empty() || self.last_frame.elapsed() < IDLE_INTERVAL;
            let interval = if is_busy {
                BUSY_INTERVAL
            } else {
                IDLE_INTERVAL
            };
            match self.link.read(buffer, Instant::now() + interval) {
                Err(error) if error.kind() == io::ErrorKind::TimedOut => {}
                result => return result,
            }
        }
        self.link.read(buffer, deadline)
    }

    fn stderr(&self) -> &[u8] {
        self.link.stderr()
    }

    fn write(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<()> {
        self.link.write(bytes, deadline)
    }

    fn exit_status(&mut self, deadline: Instant) -> Option<String> {
        self.link.exit_status(deadline)
    }

    fn transport_failure(&mut self) -> Option<Failure> {
        self.link.transport_failure()
    }
}
