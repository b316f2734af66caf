//! Checks the handshakes of the login test. The first input byte selects the protocol and the second is the chunk size.
//! The rest is the server's answer.

#[allow(unused, reason = "the kinds of errors are only compared")]
#[path = "../../src/login/handshake/mod.rs"]
mod handshakes;

use std::io::{self, Read, Write};

use handshakes::{Encryption, Login, Protocol, Transport};

/// The limit of one connection, repeated so that the check is independent of it.
const MAX_ANSWER_BYTES: usize = 128 * 1024;
const KINDS: [(Protocol, Encryption); 4] = [
    (Protocol::Postgresql, Encryption::Preferred),
    (Protocol::Mysql, Encryption::Preferred),
    (Protocol::Redis, Encryption::Disabled),
    (Protocol::Amqp, Encryption::Disabled),
];

struct Recording<'a> {
    answer: &'a [u8],
    position: usize,
    chunk: usize,
}

impl Transport for Recording<'_> {
    fn connect(&mut self, _: &str, _: u16) -> io::Result<()> {
        self.position = 0;
        Ok(())
    }

    fn read_authorities(&mut self, _: Option<&str>) -> io::Result<Vec<u8>> {
        Ok(Vec::new())
    }
}

impl Read for Recording<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        assert!(self.position <= MAX_ANSWER_BYTES, "read past the limit");
        let size = buffer.len().min(self.chunk);
        let count = (&self.answer[self.position..]).read(&mut buffer[..size])?;
        self.position += count;
        Ok(count)
    }
}

impl Write for Recording<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns the number of bytes that the login has read, or the kind of its error.
pub fn log_in(kind: u8, answer: &[u8], chunk: usize) -> Result<usize, String> {
    let (protocol, encryption) = KINDS[usize::from(kind) % KINDS.len()].clone();
    let login = Login {
        protocol,
        host: "db".into(),
        port: 1,
        username: "shop".into(),
        password: crate::types::Secret::new("secret".to_owned()),
        database: "1".into(),
        prefix: String::new(),
        encryption,
        tests_writes: true,
    };
    let mut recording = Recording {
        answer,
        position: 0,
        chunk,
    };
    let result = handshakes::log_in(&login, &mut recording);
    result
        .map(|()| recording.position)
        .map_err(|error| format!("{:?}", error.kind))
}

/// # Panics
/// If the result depends on the chunk size, the limit is exceeded, or a truncated answer logs in.
pub fn check(data: &[u8]) {
    let [kind, chunk, answer @ ..] = data else {
        return;
    };
    let whole = log_in(*kind, answer, usize::MAX);
    assert_eq!(whole, log_in(*kind, answer, usize::from(*chunk).max(1)));
    if let Ok(length) = whole {
        assert!(log_in(*kind, &answer[..length - 1], usize::MAX).is_err());
    }
}
