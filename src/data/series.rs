//! Runs several actions in one script, which the machine then receives and parses once.
//!
//! Each action keeps its own output, messages and exit code. `series.sh` writes the format.

use std::io::{self, Write};

use memchr::memmem::Finder;

use super::action::Outputs;
use crate::delivery::invocation::ScriptExit;
use crate::types::shell::ShellScript;

/// The script is one argument, which Linux limits to 128 KiB.
pub(super) const MAX_ACTIONS: usize = 50;
/// `series.sh` keeps less.
const MAX_TRAILER_BYTES: usize = 32 * 1024;

pub(super) fn new_separator() -> String {
    format!("grid-{:032x}", rand::random::<u128>())
}

/// The script that runs `body` after each of the `settings`.
pub(super) fn script<'a>(
    separator: &str,
    body: &str,
    settings: impl Iterator<Item = &'a str>,
) -> ShellScript {
    let mut script = ShellScript::default();
    script
        .set("boundary", separator)
        .include(include_str!("series.sh"))
        .line("act() {")
        .text(body)
        .line("}");
    for variables in settings {
        script.text(variables).line("run_next || exit");
    }
    script
}

/// Divides the output of a [`script`] among its actions.
pub(super) struct Splitter<'a> {
    separator: Finder<'a>,
    outputs: &'a mut dyn Outputs,
    /// A trailer so far, or else the output that may be the start of a separator.
    pending: Vec<u8>,
    is_in_trailer: bool,
    /// The number of actions that have ended.
    pub ended: usize,
}

impl<'a> Splitter<'a> {
    pub fn new(separator: &'a str, outputs: &'a mut dyn Outputs) -> Self {
        Self {
            separator: Finder::new(separator),
            outputs,
            pending: Vec::new(),
            is_in_trailer: false,
            ended: 0,
        }
    }

    fn end_action(&mut self, trailer: &[u8]) -> io::Result<()> {
        let trailer = String::from_utf8_lossy(trailer);
        let exit = trailer.rsplit_once('\n').and_then(|(text, code)| {
            Some(ScriptExit {
                code: code.parse().ok()?,
                text: text.to_owned(),
            })
        });
        self.outputs.end(exit.ok_or_else(invalid_trailer)?)?;
        self.ended += 1;
        Ok(())
    }
}

fn invalid_trailer() -> io::Error {
    io::Error::other("the script reported no exit code")
}

impl Write for Splitter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = self.separator.needle().len();
        self.pending.extend_from_slice(bytes);
        while let Some(start) = self.separator.find(&self.pending) {
            let mut part: Vec<u8> = self.pending.drain(..start + length).collect();
            part.truncate(start);
            if self.is_in_trailer {
                self.end_action(&part)?;
            } else {
                self.outputs.write_all(&part)?;
            }
            self.is_in_trailer = !self.is_in_trailer;
        }
        if !self.is_in_trailer {
            let certain = self.pending.len().saturating_sub(length);
            self.outputs
                .write_all(self.pending.drain(..certain).as_slice())?;
        } else if self.pending.len() > MAX_TRAILER_BYTES {
            return Err(invalid_trailer());
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.outputs.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Default)]
    struct Recorded {
        output: Vec<u8>,
        actions: Vec<(Vec<u8>, u8, String)>,
    }

    impl Write for Recorded {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.output.write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    impl Outputs for Recorded {
        fn end(&mut self, exit: ScriptExit) -> io::Result<()> {
            let output = std::mem::take(&mut self.output);
            self.actions.push((output, exit.code, exit.text));
            Ok(())
        }
    }

    fn run(separator: &str) -> Vec<u8> {
        let body = "printf \"$out\"; printf %s \"$message\" >&2; leaked=1; exit $((code + ${leaked_before:-0}))\n";
        let body = format!("leaked_before=${{leaked-}}\n{body}");
        let settings = [
            "out='grid-\\000\\377\\n\\n' message='' code=0\n",
            "out=half message='no room' code=3\n",
            "out='' message=note code=0\n",
        ];
        let script = script(separator, &body, settings.into_iter()).finish();
        let shell = std::process::Command::new("sh")
            .args(["-c", &script])
            .output();
        shell.unwrap().stdout
    }

    #[test]
    fn each_action_keeps_its_output_messages_and_code_in_blocks_of_any_size() {
        let separator = new_separator();
        let stream = run(&separator);
        for size in 1..=stream.len() {
            let mut recorded = Recorded::default();
            let mut splitter = Splitter::new(&separator, &mut recorded);
            for block in stream.chunks(size) {
                splitter.write_all(block).unwrap();
            }
            let expected = [
                (b"grid-\0\xff\n\n".to_vec(), 0, String::new()),
                (b"half".to_vec(), 3, "no room".to_owned()),
                (Vec::new(), 0, "note".to_owned()),
            ];
            assert_eq!(recorded.actions, expected, "{size}");
        }
    }

    #[test]
    fn an_action_whose_trailer_is_cut_has_not_ended() {
        let separator = new_separator();
        let stream = run(&separator);
        let mut recorded = Recorded::default();
        let mut splitter = Splitter::new(&separator, &mut recorded);
        splitter.write_all(&stream[..stream.len() - 1]).unwrap();
        assert_eq!(splitter.ended, 2);
    }
}
