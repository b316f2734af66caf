//! Answers the passphrase prompts of the system's `ssh`, which runs in the background and cannot use the terminal.
//!
//! `ssh` starts the program in `$SSH_ASKPASS`, which is grid again, and that process asks this one over a private socket. A
//! passphrase therefore enters no argument, variable or file.

use std::collections::BTreeMap;
use std::fs::Permissions;
use std::io::{self, Read as _, Write as _};
use std::net::Shutdown;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use tempfile::TempDir;
use zeroize::Zeroizing;

use crate::delivery::settings::AskPassphrase;
use crate::delivery::ssh::{MAX_ATTEMPTS, PROMPT_TIMEOUT};

const SOCKET_VARIABLE: &str = "GRID_ASKPASS_SOCKET";
const MAX_MESSAGE_BYTES: u64 = 4096;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The socket for one `ssh` and the jump connections that it starts.
pub(super) struct Askpass {
    program: PathBuf,
    directory: TempDir,
    flags: Arc<Flags>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Flags {
    was_asked: AtomicBool,
    is_closed: AtomicBool,
}

impl Askpass {
    /// `None` if `prompt` names no program or the socket cannot be created. `ssh` then runs without prompts.
    pub(super) fn start(prompt: &Arc<dyn AskPassphrase>) -> Option<Self> {
        let program = prompt.askpass_program()?;
        let directory = tempfile::Builder::new()
            .prefix("grid-ssh-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir()
            .ok()?;
        let mut askpass = Self {
            program,
            directory,
            flags: Arc::default(),
            thread: None,
        };
        let listener = UnixListener::bind(askpass.socket()).ok()?;
        let (prompt, flags) = (Arc::clone(prompt), Arc::clone(&askpass.flags));
        let serve = move || {
            let mut attempts = BTreeMap::new();
            for stream in listener.incoming().map_while(Result::ok) {
                if flags.is_closed.load(Ordering::SeqCst) {
                    return;
                }
                flags.was_asked.store(true, Ordering::SeqCst);
                // Without an answer, `ssh` goes on to its next key.
                let _ = answer(&stream, prompt.as_ref(), &mut attempts);
            }
        };
        askpass.thread = Some(thread::Builder::new().spawn(serve).ok()?);
        Some(askpass)
    }

    pub(super) fn configure(&self, ssh: &mut Command) {
        ssh.env("SSH_ASKPASS", &self.program)
            .env("SSH_ASKPASS_REQUIRE", "force")
            .env(SOCKET_VARIABLE, self.socket());
    }

    pub(super) fn was_asked(&self) -> bool {
        self.flags.was_asked.load(Ordering::SeqCst)
    }

    fn socket(&self) -> PathBuf {
        self.directory.path().join("socket")
    }
}

impl Drop for Askpass {
    /// Waits for an open prompt, so that the terminal is restored and a retry has the passphrase.
    fn drop(&mut self) {
        self.flags.is_closed.store(true, Ordering::SeqCst);
        if let (Ok(_), Some(thread)) = (UnixStream::connect(self.socket()), self.thread.take()) {
            let _ = thread.join();
        }
    }
}

/// A request is the process ID of `ssh` and its prompt. It repeats a request if the passphrase was wrong.
fn answer(
    mut stream: &UnixStream,
    prompt: &dyn AskPassphrase,
    attempts: &mut BTreeMap<String, u32>,
) -> io::Result<()> {
    stream.set_read_timeout(Some(REQUEST_TIMEOUT))?;
    let request = io::read_to_string(stream.take(MAX_MESSAGE_BYTES))?;
    let attempt = attempts.entry(request.clone()).or_default();
    *attempt = attempt.saturating_add(1);
    // Requests for passwords, PINs and confirmations stay unanswered. `ssh` prefixes a server's own prompts.
    let file = request.split_once(' ').and_then(|(_, text)| {
        text.strip_prefix("Enter passphrase for key '")?
            .strip_suffix("': ")
    });
    let until = Instant::now() + PROMPT_TIMEOUT;
    let file = file.filter(|_| *attempt <= MAX_ATTEMPTS);
    match file.and_then(|file| prompt.ask(Path::new(file), *attempt, until)) {
        Some(secret) => stream.write_all(secret.expose().as_bytes()),
        None => Ok(()),
    }
}

/// If `ssh` started this process as its askpass program, fetches the answer to `prompt`. An empty one is a refusal.
pub(crate) fn askpass_reply(prompt: &str) -> Option<Zeroizing<Vec<u8>>> {
    let socket = std::env::var_os(SOCKET_VARIABLE)?;
    let mut reply = Zeroizing::new(Vec::with_capacity(4096));
    let fetched = UnixStream::connect(socket).and_then(|mut stream| {
        write!(stream, "{} {prompt}", std::os::unix::process::parent_id())?;
        stream.shutdown(Shutdown::Write)?;
        // The prompts for other keys may come first.
        stream.set_read_timeout(Some(PROMPT_TIMEOUT * MAX_ATTEMPTS))?;
        stream.take(MAX_MESSAGE_BYTES).read_to_end(&mut reply)
    });
    Some(fetched.map_or_else(|_| Zeroizing::default(), |_| reply))
}
