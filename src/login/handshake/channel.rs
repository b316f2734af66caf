//! The connection of one login, with a limit on the size of the server's answers.

use std::io::{self, Read, Write};

use super::{LoginError, LoginErrorKind, LoginResult, tls};

/// For all answers together, including the server's certificates.
const MAX_ANSWER_BYTES: usize = 128 * 1024;

pub(crate) trait Stream: Read + Write {}

impl<T: Read + Write> Stream for T {}

/// The consumer's machine. Reads and writes go to its last connection, and end at a deadline.
pub(crate) trait Transport: Stream {
    /// Replaces the connection. A failure may appear only at the first read.
    fn connect(&mut self, host: &str, port: u16) -> io::Result<()>;

    /// The CA certificates in the file `path`, or else those of the system.
    fn read_authorities(&mut self, path: Option<&str>) -> io::Result<Vec<u8>>;
}

pub(super) struct Channel<'a> {
    stream: Box<dyn Stream + 'a>,
    pub is_encrypted: bool,
}

impl<'a> Channel<'a> {
    pub fn new(transport: &'a mut dyn Transport) -> Self {
        let stream = LimitedStream {
            transport,
            remaining: MAX_ANSWER_BYTES,
        };
        Self {
            stream: Box::new(stream),
            is_encrypted: false,
        }
    }

    /// Starts TLS, if there is a `client`.
    pub fn encrypted(self, client: Option<tls::Client>) -> LoginResult<Self> {
        let Some(client) = client else {
            return Ok(self);
        };
        Ok(Self {
            stream: Box::new(client.connect(self.stream)?),
            is_encrypted: true,
        })
    }

    pub fn send(&mut self, bytes: &[u8]) -> LoginResult {
        Ok(self.stream.write_all(bytes)?)
    }

    pub fn receive(&mut self, count: impl TryInto<usize>) -> LoginResult<Vec<u8>> {
        let count = count.try_into().ok();
        let count = count.filter(|count| *count <= MAX_ANSWER_BYTES);
        let mut bytes = vec![0; count.ok_or_else(LoginError::malformed)?];
        self.fill(&mut bytes)?;
        Ok(bytes)
    }

    pub fn receive_array<const N: usize>(&mut self) -> LoginResult<[u8; N]> {
        let mut bytes = [0; N];
        self.fill(&mut bytes)?;
        Ok(bytes)
    }

    fn fill(&mut self, bytes: &mut [u8]) -> LoginResult {
        // With TLS 1.3, a demand for a client certificate fails only after the handshake.
        self.stream.read_exact(bytes).map_err(|error| {
            match error.get_ref().and_then(|inner| inner.downcast_ref()) {
                Some(inner) => LoginErrorKind::Tls.with(tls::describe(inner)),
                None => error.into(),
            }
        })
    }
}

struct LimitedStream<'a> {
    transport: &'a mut dyn Transport,
    remaining: usize,
}

impl Read for LimitedStream<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.transport.read(buffer)?;
        self.remaining = self.remaining.checked_sub(count).ok_or_else(|| {
            io::Error::other(format!("the answer exceeds {} KiB", MAX_ANSWER_BYTES >> 10))
        })?;
        Ok(count)
    }
}

impl Write for LimitedStream<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.transport.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.transport.flush()
    }
}

/// Removes the first `count` bytes from `rest`, and returns them.
pub(super) fn take<'a>(rest: &mut &'a [u8], count: usize) -> LoginResult<&'a [u8]> {
    rest.split_off(..count).ok_or_else(LoginError::malformed)
}
