//! Prompts for a passphrase on the terminal, with echo disabled and a timeout.
//!
//! Terminal settings are always restored. Ctrl-C is read as input and raised as SIGINT after restoring them.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::ioctl_fionread;
use rustix::process::{Signal, getpgrp, getpid, kill_process};
use rustix::termios::{
    LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcgetpgrp, tcsetattr,
};
use zeroize::Zeroizing;

use super::exit::Exit;
use super::ui::clean;
use crate::cli::output::progress::{SharedBars, with_bars_suspended};
use crate::delivery::{AskPassphrase, Gate, askpass_reply};
use crate::types::Secret;

/// The time to wait for the signal handler to run.
const SIGNAL_TIMEOUT_MS: usize = 1000;
const MAX_PASSPHRASE_BYTES: usize = 1024;

/// The controlling terminal.
pub(super) struct Terminal {
    bars: Arc<SharedBars>,
    gate: Gate,
    /// The answer to each attempt for each file. Every `ssh` process asks, and gets the same sequence.
    answers: Mutex<BTreeMap<(PathBuf, u32), Option<Secret>>>,
}

impl Terminal {
    /// Prompts hide `bars`, and are skipped once `gate` is closed.
    pub(super) fn new(bars: Arc<SharedBars>, gate: Gate) -> Self {
        Self {
            bars,
            gate,
            answers: Mutex::default(),
        }
    }
}

impl std::fmt::Debug for Terminal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Terminal")
    }
}

/// Prints the answer if the system's `ssh` started this process for a prompt, which is then its only argument.
pub(super) fn relay(arguments: &[OsString]) -> Option<Exit> {
    let [_, prompt] = arguments else { return None };
    let reply = askpass_reply(&prompt.to_string_lossy())?;
    let mut stdout = io::stdout();
    let is_answered = !reply.is_empty()
        && stdout
            .write_all(&reply)
            .and_then(|()| stdout.flush())
            .is_ok();
    Some(if is_answered {
        Exit::Done
    } else {
        Exit::Failed
    })
}

impl AskPassphrase for Terminal {
    fn ask(&self, file: &Path, attempt: u32, until: Instant) -> Option<Secret> {
        let key = file.canonicalize().unwrap_or_else(|_| file.to_owned());
        // Holding the lock allows one prompt at a time.
        let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        let answer = answers.entry((key, attempt));
        answer
            .or_insert_with(|| self.prompt_for_key(file, attempt, until))
            .clone()
    }

    fn askpass_program(&self) -> Option<PathBuf> {
        std::env::current_exe().ok()
    }
}

impl Terminal {
    fn prompt_for_key(&self, file: &Path, attempt: u32, until: Instant) -> Option<Secret> {
        let again = if attempt > 1 { "Wrong. " } else { "" };
        let prompt = format!(
            "{again}Passphrase of {}: ",
            clean(&file.display().to_string())
        );
        self.prompt(&prompt, until)
    }

    /// The line entered after `prompt`; `None` if there is none by `until`.
    pub(super) fn prompt(&self, prompt: &str, until: Instant) -> Option<Secret> {
        self.read_line(prompt, until).map(|line| line.text)
    }

    /// Like [`Self::prompt`], but `None` if several lines were pasted.
    pub(super) fn prompt_for_one_line(&self, prompt: &str, until: Instant) -> Option<Secret> {
        let line = self.read_line(prompt, until)?;
        (!line.has_more).then_some(line.text)
    }

    fn read_line(&self, prompt: &str, until: Instant) -> Option<EnteredLine> {
        if self.gate.is_shut() {
            return None;
        }
        let read = with_bars_suspended(&self.bars, || read(prompt, until));
        match read {
            Ok(Input::Line(line)) => Some(line),
            Ok(Input::Cancelled) | Err(_) => None,
            Ok(Input::Interrupted) => {
                // The handler may run on another thread, so wait until it closes the gate.
                let _ = kill_process(getpid(), Signal::INT);
                for _ in 0..SIGNAL_TIMEOUT_MS {
                    if self.gate.is_shut() {
                        break;
                    }
                    std::thread::sleep(Duration::from_millis(1));
                }
                None
            }
        }
    }
}

struct EnteredLine {
    text: Secret,
    /// Whether more input followed, which was discarded.
    has_more: bool,
}

enum Input {
    Line(EnteredLine),
    Cancelled,
    Interrupted,
}

/// Disables echo until dropped.
struct EchoGuard<'a> {
    terminal: &'a File,
    before: Termios,
}

impl<'a> EchoGuard<'a> {
    fn new(terminal: &'a File) -> io::Result<Self> {
        let before = tcgetattr(terminal)?;
        let mut quiet = before.clone();
        quiet
            .local_modes
            .remove(LocalModes::ECHO | LocalModes::ICANON | LocalModes::ISIG);
        quiet.special_codes[SpecialCodeIndex::VMIN] = 1;
        quiet.special_codes[SpecialCodeIndex::VTIME] = 0;
        tcsetattr(terminal, OptionalActions::Flush, &quiet)?;
        Ok(Self { terminal, before })
    }
}

impl Drop for EchoGuard<'_> {
    fn drop(&mut self) {
        // Fails only if the terminal was closed.
        let _ = tcsetattr(self.terminal, OptionalActions::Flush, &self.before);
        let _ = (&mut &*self.terminal).write_all(b"\r\n");
    }
}

fn read(prompt: &str, until: Instant) -> io::Result<Input> {
    let terminal = OpenOptions::new().read(true).write(true).open("/dev/tty")?;
    // A background process would be stopped for using the terminal.
    if tcgetpgrp(&terminal)? != getpgrp() {
        return Ok(Input::Cancelled);
    }
    let quiet = EchoGuard::new(&terminal)?;
    (&mut &terminal).write_all(prompt.as_bytes())?;
    let mut line = Zeroizing::new(String::with_capacity(MAX_PASSPHRASE_BYTES));
    let mut bytes = Zeroizing::new(Vec::with_capacity(MAX_PASSPHRASE_BYTES));
    loop {
        let left = until.saturating_duration_since(Instant::now());
        let timeout = Timespec {
            tv_sec: i64::try_from(left.as_secs()).unwrap_or(i64::MAX),
            tv_nsec: i64::from(left.subsec_nanos()),
        };
        match poll(&mut [PollFd::new(&terminal, PollFlags::IN)], Some(&timeout)) {
            Ok(0) => return Ok(Input::Cancelled),
            Ok(_) => {}
            Err(rustix::io::Errno::INTR) => continue,
            Err(error) => return Err(error.into()),
        }
        let mut byte = [0];
        if (&mut &terminal).read(&mut byte)? == 0 {
            return Ok(Input::Cancelled);
        }
        match byte {
            [b'\r' | b'\n'] => break,
            // Ctrl-C, Ctrl-\; Ctrl-D; Ctrl-U; backspace.
            [0x03 | 0x1c] => return Ok(Input::Interrupted),
            [0x04] if bytes.is_empty() => return Ok(Input::Cancelled),
            [0x04] => break,
            [0x15] => bytes.clear(),
            [0x08 | 0x7f] => while bytes.pop().is_some_and(|byte| byte & 0xc0 == 0x80) {},
            [byte] if bytes.len() < MAX_PASSPHRASE_BYTES => bytes.push(byte),
            _ => return Ok(Input::Cancelled),
        }
    }
    let has_more = ioctl_fionread(&terminal).is_ok_and(|pending| pending != 0);
    drop(quiet);
    line.push_str(std::str::from_utf8(&bytes).map_err(io::Error::other)?);
    let text = Secret::new(std::mem::take(&mut *line));
    Ok(Input::Line(EnteredLine { text, has_more }))
}
