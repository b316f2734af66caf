//! Logs in to providers from a machine. The controller speaks the protocols, so the machine needs no client.
//! Its SSH server forwards the connections if it can, and a script relays the rest.

mod forwarded;
mod lane;

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use self::lane::Lane;
use super::exec::{Input, InputEvent};
use super::invocation::Invocation;
use super::{Couriers, Secrets, Target, sanitize};
use crate::login::{self, Login, LoginError, LoginErrorKind, LoginResult, Transport};
use crate::mesh::CourierKind;
use crate::shell_library;
use crate::types::parallel;
use crate::types::sync::MutexExt as _;

/// The deadline of one connection.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(15);
/// Covers a login's repetitions, and the reading of CA certificates.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(90);
/// The script's groups and descriptors. More logins at a time could take a server's last connections.
const LANES: [&str; 10] = ["4", "5", "6", "7", "8", "b4", "b5", "b6", "b7", "b8"];
/// Of all machines together, which may share a server.
const MAX_CONNECTIONS: usize = 32;
const BUSY_PAUSE: Duration = Duration::from_secs(1);
/// Of the session's output, for each login. A file of CA certificates is the largest answer.
const MAX_OUTPUT_BYTES: usize = 2 * 1024 * 1024;

/// The number of machines that may relay at a time, if each has up to `logins`.
pub(super) fn max_sessions(logins: usize) -> usize {
    MAX_CONNECTIONS / logins.clamp(1, LANES.len())
}

/// The result of each login, in their order.
pub(super) fn log_in(couriers: &Couriers, target: &Target, logins: &[Login]) -> Vec<LoginResult> {
    let forwarded = match target.node.courier {
        CourierKind::Ssh => forwarded::log_in(couriers, target, logins),
        // The system's `ssh` would log in again for each connection.
        _ => Ok(BTreeMap::new()),
    };
    let mut results = match forwarded {
        Ok(results) => results,
        Err(failure) => {
            return vec![Err(LoginErrorKind::Untested.with(failure.cause)); logins.len()];
        }
    };
    let remaining = logins.iter().cloned().enumerate();
    let remaining = remaining.filter(|(index, _)| !results.contains_key(index));
    let (indices, remaining): (Vec<_>, Vec<_>) = remaining.unzip();
    if !remaining.is_empty() {
        results.extend(indices.into_iter().zip(relay(couriers, target, &remaining)));
    }
    results.into_values().collect()
}

fn relay(couriers: &Couriers, target: &Target, logins: &[Login]) -> Vec<LoginResult> {
    let (requests, queued) = mpsc::channel();
    let mut router = AnswerRouter {
        lanes: BTreeMap::new(),
        pending: Vec::new(),
        remaining: MAX_OUTPUT_BYTES.saturating_mul(logins.len()),
    };
    let seconds = CONNECTION_TIMEOUT.as_secs().to_string();
    let (mut arguments, mut lanes) = (vec![seconds.as_str()], Vec::new());
    for name in LANES.into_iter().take(logins.len()) {
        let (sender, answers) = mpsc::channel();
        router.lanes.insert(name, sender);
        lanes.push(Lane::new(name, requests.clone(), answers));
        arguments.push(name);
    }
    drop(requests);
    let timeout = logins.iter().map(|_| LOGIN_TIMEOUT).sum();
    let script = [shell_library::ADDRESSES, include_str!("relay.sh")].concat();
    let mut invocation = Invocation::new(&script, &arguments, timeout);
    invocation.input = Some(Box::new(RequestQueue(Some(queued))));
    std::thread::scope(|scope| {
        let clients = std::thread::Builder::new().spawn_scoped(scope, || run_logins(lanes, logins));
        let exit = invocation.run(couriers, target, Some(&mut router));
        // Ends the lanes that still wait for an answer.
        drop(router);
        let results = clients.ok().and_then(|clients| clients.join().ok());
        let mut results = results.unwrap_or_default();
        let cause = match exit.and_then(|exit| exit.into_text(&Secrets::default())) {
            Ok(_) => "the machine's answer is incomplete".to_owned(),
            Err(error) => error.cause,
        };
        let untested = || Err(LoginErrorKind::Untested.with(&cause));
        let ordered =
            (0..logins.len()).map(|index| results.remove(&index).unwrap_or_else(untested));
        ordered.collect()
    })
}

/// Omits the logins that the end of the session has cut off.
fn run_logins(lanes: Vec<Lane>, logins: &[Login]) -> BTreeMap<usize, LoginResult> {
    let queue = Mutex::new(logins.iter().enumerate());
    let is_crowded = AtomicBool::new(false);
    let next = || {
        queue
            .locked()
            .next()
            .filter(|_| !is_crowded.load(Ordering::Relaxed))
    };
    // Every further login would wait for the same timeout.
    let blocked = Mutex::new(BTreeMap::<_, LoginError>::new());
    let attempt = |login: &Login, lane: &mut Lane| {
        let endpoint = (login.host.clone(), login.port);
        let known = blocked.locked().get(&endpoint).cloned();
        let result = known.map_or_else(|| run_login(login, lane), Err);
        if let Err(error) = &result
            && error.kind == LoginErrorKind::Blocked
        {
            blocked.locked().insert(endpoint, error.clone());
        }
        (!lane.is_cut_off).then_some(result)
    };
    let results = Mutex::new(BTreeMap::new());
    let mut lanes = parallel::map(lanes, LANES.len(), |mut lane| {
        while let Some((index, login)) = next()
            && let Some(result) = attempt(login, &mut lane)
        {
            if is_busy(&result) {
                is_crowded.store(true, Ordering::Relaxed)
            } else {
                drop(results.locked().insert(index, result))
            }
        }
        lane
    });
    // Once a server is out of connections, the remaining logins take one at a time.
    let mut results = std::mem::take(&mut *results.locked());
    let mut lane = lanes.pop().filter(|_| is_crowded.load(Ordering::Relaxed));
    for (index, login) in logins.iter().enumerate() {
        if let Some(lane) = lane.as_mut().filter(|_| !results.contains_key(&index)) {
            let result = attempt(login, lane).filter(|result| !is_busy(result));
            let result = result.or_else(|| {
                std::thread::sleep(BUSY_PAUSE);
                attempt(login, lane)
            });
            let Some(result) = result else { break };
            results.insert(index, result);
        }
    }
    results
}

fn is_busy(result: &LoginResult) -> bool {
    matches!(result, Err(error) if error.kind == LoginErrorKind::Busy)
}

fn run_login(login: &Login, lane: &mut Lane) -> LoginResult {
    let result = redacted_login(login, lane);
    lane.close();
    result
}

/// A server may quote the request in its error.
fn redacted_login(login: &Login, transport: &mut dyn Transport) -> LoginResult {
    login::log_in(login, transport).map_err(|error| {
        let message = Secrets::new([login.password.clone()]).redact(error.message);
        error.kind.with(sanitize(&message))
    })
}

/// The lines of all lanes. The input ends with the last lane.
struct RequestQueue(Option<mpsc::Receiver<String>>);

impl Input for RequestQueue {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        let Some(queue) = &self.0 else {
            return Ok(None);
        };
        Ok(match queue.recv_timeout(Duration::from_millis(1)) {
            Ok(mut lines) => {
                lines.extend(queue.try_iter());
                Some(InputEvent::Data(lines.into_bytes()))
            }
            Err(mpsc::RecvTimeoutError::Timeout) => None,
            Err(mpsc::RecvTimeoutError::Disconnected) => self.0.take().map(|_| InputEvent::End),
        })
    }
}

/// Passes each line of the script's output to its lane.
struct AnswerRouter {
    lanes: BTreeMap<&'static str, mpsc::Sender<String>>,
    pending: Vec<u8>,
    remaining: usize,
}

impl Write for AnswerRouter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let remaining = self.remaining.checked_sub(bytes.len());
        self.remaining = remaining.ok_or_else(|| io::Error::other("the answers are too large"))?;
        self.pending.extend(bytes);
        while let Some(end) = memchr::memchr(b'\n', &self.pending) {
            let line: Vec<_> = self.pending.drain(..=end).collect();
            if let Some((name, answer)) = String::from_utf8_lossy(&line).split_once(' ')
                && let Some(lane) = self.lanes.get(name)
            {
                // A lane does not wait for the end of its last connection.
                let _ = lane.send(answer.trim_end().to_owned());
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
