//! Runs a command on a terminal of the machine. `script` provides the terminal, so every courier and sudo work alike.

use std::io::Write;

use super::input::WindowSize;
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
            "stty rows {rows} cols {columns}; echo \"{mark} terminal $(tty)\"; \
             exec ${{GRID_LAUNCHER:+sh \"$GRID_LAUNCHER\"}} {}",
            command.to_shell()
        );
        format!(
            "env TERM={} SHELL=/bin/sh script -qec {} /dev/null",
            quote(&self.kind),
            quote(&inner)
        )
    }
}
