//! Runs a command on a terminal of the machine. `script` provides the terminal, so every courier and sudo work alike.

use std::io::{self, Write};
use std::time::Instant;

use memchr::memmem;

use super::input::WindowSize;
use crate::delivery::link::Link;
use crate::types::Command;
use crate::types::shell::quote;

/// The operator's terminal.
pub(crate) struct Terminal<'a> {
    /// The value of `TERM`.
    pub kind: String,
    pub size: WindowSize,
    pub output: &'a mut dyn Write,
}

impl Terminal<'_> {
    /// The words that run `command` on a new terminal, after reporting the terminal's device.
    pub(super) fn wrap(&self, mark: &str, command: &Command) -> String {
        let WindowSize { rows, columns } = self.size;
        let inner = format!(
            "stty rows {rows} cols {columns}; echo \"{mark} terminal $(tty)\"; exec {}",
            command.to_shell()
        );
        format!(
            "env TERM={} SHELL=/bin/sh script -qec {} /dev/null",
            quote(&self.kind),
            quote(&inner)
        )
    }

    /// Copies output until `mark`, which stays in `pending` with the bytes after it.
    pub(super) fn relay(
        &mut self,
        link: &mut dyn Link,
        pending: &mut Vec<u8>,
        mark: &str,
        deadline: Instant,
    ) -> io::Result<()> {
        let (mark, mut buffer) = (mark.as_bytes(), [0; 8192]);
        loop {
            let found = memmem::find(pending, mark);
            let partial = || {
                (pending.len().saturating_sub(mark.len())..pending.len()).find(|at| {
                    pending
                        .get(*at..)
                        .is_some_and(|tail| mark.starts_with(tail))
                })
            };
            let end = found.or_else(partial).unwrap_or(pending.len());
            self.output.write_all(pending.drain(..end).as_slice())?;
            self.output.flush()?;
            if found.is_some() {
                return Ok(());
            }
            match link.read(&mut buffer, deadline)? {
                0 => return Ok(()),
                count => pending.extend(buffer.iter().take(count)),
            }
        }
    }
}
