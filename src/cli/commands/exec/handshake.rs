//! Gives a command a password on its standard input, the only private way through `as` and `via`.
//!
//! The command prints [`PASSWORD_REQUEST`], reads a line, and prints [`PASSWORD_RECEIPT`]. The output between the two is
//! dropped, because any terminal on the way may echo the line.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::delivery::exec::{Input, InputEvent};
use crate::kinds::{PASSWORD_RECEIPT, PASSWORD_REQUEST};
use crate::types::Secret;

pub(super) fn wrap(
    password: Secret,
    input: Box<dyn Input>,
    output: Box<dyn Write>,
) -> (Box<dyn Input>, Box<dyn Write>) {
    let is_requested = Arc::new(AtomicBool::new(false));
    let input = PasswordFirst {
        password: Some(password),
        is_requested: Arc::clone(&is_requested),
        rest: input,
    };
    let output = WithoutEcho {
        output,
        is_requested,
        is_received: false,
    };
    (Box::new(input), Box::new(output))
}

struct PasswordFirst {
    password: Option<Secret>,
    is_requested: Arc<AtomicBool>,
    rest: Box<dyn Input>,
}

impl Input for PasswordFirst {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        if !self.is_requested.load(Ordering::Relaxed) {
            return Ok(None);
        }
        match self.password.take() {
            Some(password) => {
                let line = [password.expose().as_bytes(), b"\n"].concat();
                Ok(Some(InputEvent::Data(line)))
            }
            None => self.rest.next(),
        }
    }
}

struct WithoutEcho {
    output: Box<dyn Write>,
    is_requested: Arc<AtomicBool>,
    is_received: bool,
}

impl Write for WithoutEcho {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let (false, Some(&byte)) = (self.is_received, bytes.first()) else {
            return self.output.write(bytes);
        };
        if self.is_requested.load(Ordering::Relaxed) {
            self.is_received = byte == PASSWORD_RECEIPT;
        } else if byte == PASSWORD_REQUEST {
            self.is_requested.store(true, Ordering::Relaxed);
        } else {
            self.output.write_all(&[byte])?;
        }
        Ok(1)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}
