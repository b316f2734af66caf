//! Keeps SSH sessions open between scripts.
//!
//! A script that ends well is asked to start a new loader (`resume.sh`), which is then ready for the next one. A loader does
//! nothing until it gets its script, so a session that does not answer can be replaced without any risk of repeating a command.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use memchr::memmem;
use rustix::process::{Resource, getrlimit};

use super::link::Link;
use super::script::{LOADER, READY};
use crate::mesh::Node;
use crate::types::{NodeName, shell};

/// With this many sessions to a machine, a script waits briefly for one of them: most take less time than a login.
const USUAL_SESSIONS: usize = 2;
const BUSY_TIMEOUT: Duration = Duration::from_secs(3);
const RESUME: &[u8] = b"done\nresume\n";
const RESUME_TIMEOUT: Duration = Duration::from_secs(5);
/// A session that was idle for longer must answer again, at the cost of a round trip.
const TRUSTED_IDLE_TIME: Duration = Duration::from_secs(5);
const MAX_RESUME_BYTES: usize = 64 * 1024;
const MAX_IDLE_SESSIONS: usize = 128;
/// The file descriptors of a session with a proxy, and of everything else.
const FILES_PER_SESSION: usize = 4;
const RESERVED_FILES: usize = 128;

pub(super) type Session = Box<dyn Link + Send>;

#[derive(Default)]
struct Sessions {
    /// The oldest first, with the time at which each was asked for its next loader.
    idle: VecDeque<(Arc<Node>, Session, Option<Instant>)>,
    busy: BTreeMap<NodeName, usize>,
}

pub(super) struct Pool {
    sessions: Mutex<Sessions>,
    released: Condvar,
    capacity: usize,
}

impl std::fmt::Debug for Pool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pool").finish_non_exhaustive()
    }
}

/// Counts one session to a machine as busy.
pub(super) struct Lease<'a> {
    pool: &'a Pool,
    node: &'a Arc<Node>,
}

impl Pool {
    /// Leaves room within the file limit for `parallel` sends, each with a second session.
    pub fn new(parallel: usize) -> Self {
        let files = getrlimit(Resource::Nofile)
            .current
            .and_then(|limit| usize::try_from(limit).ok());
        let sessions =
            files.unwrap_or(usize::MAX).saturating_sub(RESERVED_FILES) / FILES_PER_SESSION;
        let capacity = sessions
            .saturating_sub(parallel.saturating_mul(2))
            .min(MAX_IDLE_SESSIONS);
        Self {
            sessions: Mutex::default(),
            released: Condvar::new(),
            capacity,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Sessions> {
        self.sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Also returns a session whose loader is ready, with that loader's output, unless the caller has to log in.
    pub fn lease<'a>(&'a self, node: &'a Arc<Node>) -> (Lease<'a>, Option<(Session, Vec<u8>)>) {
        let position = |sessions: &Sessions| {
            sessions
                .idle
                .iter()
                .rposition(|(other, ..)| is_same_login(other, node))
        };
        let must_wait = |sessions: &mut Sessions| {
            self.capacity > 0
                && position(sessions).is_none()
                && sessions.busy.get(&node.name) >= Some(&USUAL_SESSIONS)
        };
        let waited = self
            .released
            .wait_timeout_while(self.lock(), BUSY_TIMEOUT, must_wait);
        let (mut sessions, _) = waited.unwrap_or_else(PoisonError::into_inner);
        *sessions.busy.entry(node.name.clone()).or_default() += 1;
        let idle = position(&sessions).and_then(|index| sessions.idle.remove(index));
        drop(sessions);
        (
            Lease { pool: self, node },
            idle.and_then(|(_, session, since)| resume(session, since)),
        )
    }
}

fn is_same_login(one: &Node, other: &Node) -> bool {
    (&one.name, &one.address, one.port, &one.user)
        == (&other.name, &other.address, other.port, &other.user)
        && (one.become_root, one.courier) == (other.become_root, other.courier)
}

fn resume(mut session: Session, asked: Option<Instant>) -> Option<(Session, Vec<u8>)> {
    let deadline = Instant::now() + RESUME_TIMEOUT;
    if asked.is_none() {
        session.write(RESUME, deadline).ok()?;
    }
    let mut output = await_loader(&mut session, deadline)?;
    if asked.is_some_and(|asked| asked.elapsed() > TRUSTED_IDLE_TIME) {
        let script = format!("exec sh -c {} grid", shell::quote(LOADER));
        session
            .write(format!("{}\n{script}", script.len()).as_bytes(), deadline)
            .ok()?;
        output = await_loader(&mut session, deadline)?;
    }
    // The machine may have closed the session since.
    let more = session.read(&mut [0], Instant::now() + Duration::from_millis(1));
    more.is_err_and(|error| error.kind() == std::io::ErrorKind::TimedOut)
        .then_some((session, output))
}

fn await_loader(session: &mut Session, deadline: Instant) -> Option<Vec<u8>> {
    let (ready, mut output, mut buffer) = (format!("\n{READY}\n"), Vec::new(), [0; 1024]);
    while memmem::find(&output, ready.as_bytes()).is_none() {
        let count = session
            .read(&mut buffer, deadline)
            .ok()
            .filter(|count| *count > 0 && output.len() < MAX_RESUME_BYTES)?;
        output.extend(buffer.iter().take(count));
    }
    Some(output)
}

impl Lease<'_> {
    /// Takes a session whose script has ended well. Most run only one, so only a reused session starts its loader ahead.
    pub fn keep(&self, mut session: Session, is_reused: bool) {
        if is_reused
            && session
                .write(RESUME, Instant::now() + RESUME_TIMEOUT)
                .is_err()
        {
            return;
        }
        let mut sessions = self.pool.lock();
        sessions
            .idle
            .push_back((Arc::clone(self.node), session, is_reused.then(Instant::now)));
        let oldest = (sessions.idle.len() > self.pool.capacity).then(|| sessions.idle.pop_front());
        // Closing may block.
        drop(sessions);
        drop(oldest);
    }
}

impl Drop for Lease<'_> {
    fn drop(&mut self) {
        let mut sessions = self.pool.lock();
        let count = sessions
            .busy
            .remove(&self.node.name)
            .filter(|count| *count > 1);
        sessions
            .busy
            .extend(count.map(|count| (self.node.name.clone(), count - 1)));
        self.pool.released.notify_all();
    }
}
