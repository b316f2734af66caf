//! What the agent holds, tried with an end.
//!
//! libssh2 speaks with an agent over a socket that blocks, and keeps the session to itself meanwhile. An agent may never
//! answer: where it runs was suspended, or it waits for a touch that nobody gives. So a thread of its own speaks with it, and has
//! the whole connection for that. If it does not come back in time, the connection is given up with it, and key files go over
//! another one.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Sender};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::super::error::DeliveryError;
use super::auth::{Tried, accepted};
use super::config::bounded;
use super::host_key::kind_of;
use super::route::Route;
use super::wire::Wire;

/// More keys than this, and the machine hangs up (MaxAuthTries).
const MOST: usize = 20;

/// The agents, and which of them are not worth asking.
#[derive(Debug, Default)]
pub(super) struct Agents {
    /// Those that did not even say what they hold: the next machine would wait as long, for nothing.
    dead: Mutex<BTreeSet<PathBuf>>,
}

/// What came of the keys of an agent.
pub(super) struct Answered {
    pub wire: Wire,
    pub tried: Tried,
    pub is_let_in: Result<bool, DeliveryError>,
}

/// What came of asking an agent.
pub(super) enum Asked {
    /// It answered.
    Answered(Box<Answered>),
    /// It did not. The connection is left only where nobody asked.
    Silent(Option<Wire>),
}

/// What is heard of whoever speaks with an agent.
enum Heard {
    /// From now on it is the agent that is waited for.
    Asks,
    /// Now it is not.
    Answered,
    Done(Box<Answered>),
}

impl Agents {
    /// Tries what the agent at `socket` holds. Of the time that is left, it may take two thirds for an answer, or all of it where
    /// `is_last`: there is nothing else to try.
    ///
    /// # Errors
    /// When the system has no room for a thread.
    pub(super) fn ask(
        &self,
        socket: &Path,
        wire: Wire,
        route: &Route,
        deadline: Instant,
        is_last: bool,
    ) -> Result<Asked, DeliveryError> {
        let dead = || self.dead.lock().unwrap_or_else(PoisonError::into_inner);
        if dead().contains(socket) {
            return Ok(Asked::Silent(Some(wire)));
        }
        let ends = wire.ends();
        let (tell, heard) = mpsc::channel();
        let (at, to) = (socket.to_owned(), route.clone());
        thread::Builder::new()
            .spawn(move || {
                let mut tried = Tried::default();
                let is_let_in = try_keys(&at, &wire, &to, deadline, &mut tried, &tell);
                let answered = Answered {
                    wire,
                    tried,
                    is_let_in,
                };
                // Nobody listens any more where it took too long.
                let _ = tell.send(Heard::Done(Box::new(answered)));
            })
            .map_err(|error| DeliveryError::Spawn {
                program: "the thread for the SSH agent".to_owned(),
                why: error.to_string(),
            })?;
        let mut has_answered = false;
        // The machine is waited for over there, until the deadline at most; here, only the agent is.
        let mut until: Option<Instant> = None;
        loop {
            let next = match until {
                None => heard.recv().ok(),
                Some(until) => {
                    let left = until.saturating_duration_since(Instant::now());
                    heard.recv_timeout(left).ok()
                }
            };
            match next {
                Some(Heard::Asks) => {
                    let left = deadline.saturating_duration_since(Instant::now());
                    let most = if is_last { left } else { left * 2 / 3 };
                    until = Some(Instant::now() + most);
                }
                Some(Heard::Answered) => (until, has_answered) = (None, true),
                Some(Heard::Done(answered)) => return Ok(Asked::Answered(answered)),
                None => break,
            }
        }
        if !has_answered {
            dead().insert(socket.to_owned());
        }
        // The machine need not wait for it either.
        if let Some(ends) = ends {
            let _ = rustix::net::shutdown(ends, rustix::net::Shutdown::Both);
        }
        Ok(Asked::Silent(None))
    }
}

fn try_keys(
    socket: &Path,
    wire: &Wire,
    route: &Route,
    deadline: Instant,
    tried: &mut Tried,
    tell: &Sender<Heard>,
) -> Result<bool, DeliveryError> {
    let Ok(mut agent) = wire.session.agent() else {
        return Ok(false);
    };
    let _ = tell.send(Heard::Asks);
    let is_there = agent.set_identity_path(socket).is_ok()
        && agent.connect().is_ok()
        && agent.list_identities().is_ok();
    let _ = tell.send(Heard::Answered);
    if !is_there {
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
    // The agent's own first that the declaration or the configuration names: a machine hangs up after a few.
    identities.sort_by_key(|identity| !wanted.iter().any(|blob| blob == identity.blob()));
    tried.agent = Some(0);
    for identity in identities.iter().take(MOST) {
        // What waits for the machine returns at once; what waits for a signature does not.
        let result = wire.drive(deadline, || {
            let _ = tell.send(Heard::Asks);
            let result = agent.userauth(&route.user, identity);
            let _ = tell.send(Heard::Answered);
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

/// The public half of a key file, as its blob: beside it, or the file itself where the private half is with an agent only.
pub(super) fn public(file: &Path) -> Option<Vec<u8>> {
    let mut beside = file.as_os_str().to_owned();
    beside.push(".pub");
    [Path::new(&beside), file].into_iter().find_map(|path| {
        let text = String::from_utf8(bounded(path).ok()?).ok()?;
        let mut words = text.split_whitespace();
        let kind = words.next().filter(|kind| !kind.starts_with('-'));
        STANDARD.decode(kind.and(words.next())?).ok()
    })
}
