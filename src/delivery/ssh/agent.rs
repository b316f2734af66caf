//! SSH agent authentication with a timeout.
//!
//! libssh2 blocks on the agent's socket while holding the session, and an agent may never answer, for example while it
//! waits for a touch. So a separate thread owns the connection meanwhile. On a timeout that connection is abandoned,
//! and key files are tried on a new one.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::attempts::{Attempts, accepted};
use super::connection::Connection;
use super::host_key::kind_of;
use super::route::Route;
use crate::delivery::error::DeliveryError;
use crate::delivery::ssh_files::{embedded_public_key, read_limited};
use crate::types::sync::MutexExt as _;

/// Servers disconnect before this many attempts (`MaxAuthTries`).
const MAX_KEYS: usize = 20;

#[derive(Debug, Default)]
pub(super) struct Agents {
    /// Agents that timed out while listing their keys. Later connections skip them.
    dead: Mutex<BTreeSet<PathBuf>>,
}

/// The result of trying an agent's keys.
pub(super) struct Answered {
    pub connection: Connection,
    pub tried: Attempts,
    pub authenticated: Result<bool, DeliveryError>,
}

pub(super) enum AgentOutcome {
    Answered(Box<Answered>),
    /// The agent is unresponsive. The connection is returned only if the agent was skipped.
    Silent(Option<Connection>),
}

/// An event from the agent thread.
enum AgentEvent {
    /// A call to the agent has started.
    Waiting,
    /// The call has returned.
    Answered,
    Done(Box<Answered>),
}

impl Agents {
    /// Tries the keys of the agent at `socket`. Each reply may take two thirds of the remaining time, or all of it if
    /// there is no key file to try afterwards (`is_last`). Fails if the thread cannot start.
    pub(super) fn ask(
        &self,
        socket: &Path,
        connection: Connection,
        route: &Route,
        deadline: Instant,
        is_last: bool,
    ) -> Result<AgentOutcome, DeliveryError> {
        let dead = || self.dead.locked();
        if dead().contains(socket) {
            return Ok(AgentOutcome::Silent(Some(connection)));
        }
        let server_socket = connection.clone_socket();
        let (sender, receiver) = mpsc::channel();
        let (at, to) = (socket.to_owned(), route.clone());
        thread::Builder::new()
            .spawn(move || {
                let mut tried = Attempts::default();
                let authenticated = try_keys(&at, &connection, &to, deadline, &mut tried, &sender);
                let answered = Answered {
                    connection,
                    tried,
                    authenticated,
                };
                // The receiver is gone after a timeout.
                let _ = sender.send(AgentEvent::Done(Box::new(answered)));
            })
            .map_err(|error| DeliveryError::Spawn {
                program: "the thread for the SSH agent".to_owned(),
                why: error.to_string(),
            })?;
        let mut has_answered = false;
        // Only calls to the agent are timed here. The thread applies the deadline to the server.
        let mut until: Option<Instant> = None;
        loop {
            let next = match until {
                None => receiver.recv().ok(),
                Some(until) => {
                    let left = until.saturating_duration_since(Instant::now());
                    receiver.recv_timeout(left).ok()
                }
            };
            match next {
                Some(AgentEvent::Waiting) => {
                    let left = deadline.saturating_duration_since(Instant::now());
                    let timeout = if is_last { left } else { left * 2 / 3 };
                    until = Some(Instant::now() + timeout);
                }
                Some(AgentEvent::Answered) => (until, has_answered) = (None, true),
                Some(AgentEvent::Done(answered)) => return Ok(AgentOutcome::Answered(answered)),
                None => break,
            }
        }
        if !has_answered {
            dead().insert(socket.to_owned());
        }
        // Release the server's side of the abandoned connection.
        if let Some(server_socket) = server_socket {
            let _ = rustix::net::shutdown(server_socket, rustix::net::Shutdown::Both);
        }
        Ok(AgentOutcome::Silent(None))
    }
}

fn try_keys(
    socket: &Path,
    connection: &Connection,
    route: &Route,
    deadline: Instant,
    tried: &mut Attempts,
    sender: &Sender<AgentEvent>,
) -> Result<bool, DeliveryError> {
    let Ok(mut agent) = connection.session.agent() else {
        return Ok(false);
    };
    let _ = sender.send(AgentEvent::Waiting);
    let is_available = agent.set_identity_path(socket).is_ok()
        && agent.connect().is_ok()
        && agent.list_identities().is_ok();
    let _ = sender.send(AgentEvent::Answered);
    if !is_available {
        return Ok(false);
    }
    let wanted: Vec<Vec<u8>> = route.identities.iter().filter_map(|p| public(p)).collect();
    let mut identities = agent.identities().unwrap_or_default();
    tried.has_agent_certificate = identities
        .iter()
        .any(|identity| kind_of(identity.blob()).contains("-cert-"));
    if route.identities_only {
        identities.retain(|identity| wanted.iter().any(|blob| blob == identity.blob()));
    }
    // Configured keys go first, because servers limit the attempts.
    identities.sort_by_key(|identity| !wanted.iter().any(|blob| blob == identity.blob()));
    tried.agent = Some(0);
    for identity in identities.iter().take(MAX_KEYS) {
        // The call blocks only on the agent's signature, never on the server.
        let result = connection.drive(deadline, || {
            let _ = sender.send(AgentEvent::Waiting);
            let result = agent.userauth(&route.user, identity);
            let _ = sender.send(AgentEvent::Answered);
            result
        });
        tried.agent = tried.agent.map(|n| n.saturating_add(1));
        tried.offered = tried.offered.saturating_add(1);
        if accepted(result, route, tried)? == Some(true) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The public key blob from `FILE.pub`, or from `file` itself, which may be a public or a private key.
pub(super) fn public(file: &Path) -> Option<Vec<u8>> {
    let mut beside = file.as_os_str().to_owned();
    beside.push(".pub");
    [Path::new(&beside), file].into_iter().find_map(|path| {
        let text = String::from_utf8(read_limited(path).ok()?).ok()?;
        if let Some(blob) = embedded_public_key(&text) {
            return Some(blob);
        }
        let mut words = text.split_whitespace();
        let kind = words.next().filter(|kind| !kind.starts_with('-'));
        STANDARD.decode(kind.and(words.next())?).ok()
    })
}
