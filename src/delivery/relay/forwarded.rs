//! Logs in over connections that the machine's SSH server forwards, which needs no process on the machine.
//!
//! Only a provider's verdict on an account counts. The script repeats every other attempt, because it can tell why a
//! connection has failed. So an SSH server that forbids forwarding never looks like a provider that refuses.
//!
//! Only IP addresses are forwarded, because the SSH server resolves a name by its own `AddressFamily`.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use memchr::memmem;

use super::{LANES, redacted_login};
use crate::delivery::link::{Link, upload};
use crate::delivery::remote::disconnected;
use crate::delivery::script::{Launch, READY, resumable_script};
use crate::delivery::ssh::{ForwardedStream, Forwarder};
use crate::delivery::{Couriers, Failure, StepKind, Target, failure};
use crate::login::{Login, LoginErrorKind, LoginResult, Transport};
use crate::types::parallel;

/// The script has more patience with a slow connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(5);
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(30);
/// The login's start-up files may print any amount before this.
const KEPT_OUTPUT_BYTES: usize = 64;

/// The conclusive results, by the index of the login. Fails if no script can run on the machine.
pub(super) fn log_in(
    couriers: &Couriers,
    target: &Target,
    logins: &[Login],
) -> Result<BTreeMap<usize, LoginResult>, Failure> {
    if !logins.iter().any(has_ip_address) {
        return Ok(BTreeMap::new());
    }
    let launch = Launch {
        become_root: target.node.become_root,
        arguments: Vec::new(),
    };
    let worker = couriers.worker();
    worker.with_link(target, &launch, Some(Result::is_ok), |link, _| {
        let is_same_network = shares_network(link)?;
        let forwarder = link.forwarder().filter(|_| is_same_network);
        Ok(forwarder.map_or_else(BTreeMap::new, |forwarder| run_logins(forwarder, logins)))
    })?
}

fn has_ip_address(login: &Login) -> bool {
    login.host.parse::<IpAddr>().is_ok()
}

fn shares_network(link: &mut dyn Link) -> Result<bool, Failure> {
    let host_key = link.forwarder().and_then(Forwarder::host_key);
    let mut script = resumable_script();
    script
        .set("host_key", host_key.as_deref().unwrap_or("none"))
        .include(include_str!("forwarded.sh"))
        .line("await_next_script");
    await_one_of(link, &[&format!("\n{READY}\n")])?;
    upload(link, &script.finish(), Instant::now() + SCRIPT_TIMEOUT).map_err(lost)?;
    Ok(await_one_of(link, &["grid-network same\n", "grid-network other\n"])? == 0)
}

/// Returns the index of the text that has arrived.
fn await_one_of(link: &mut dyn Link, texts: &[&str]) -> Result<usize, Failure> {
    let deadline = Instant::now() + SCRIPT_TIMEOUT;
    let (mut output, mut buffer) = (Vec::new(), [0; 4096]);
    while Instant::now() < deadline {
        match link.read(&mut buffer, deadline).map_err(lost)? {
            0 => return Err(disconnected(link, false)),
            count => output.extend(buffer.iter().take(count)),
        }
        let has_arrived = |text: &&str| memmem::find(&output, text.as_bytes()).is_some();
        if let Some(index) = texts.iter().position(has_arrived) {
            return Ok(index);
        }
        output.drain(..output.len().saturating_sub(KEPT_OUTPUT_BYTES));
    }
    Err(lost(ErrorKind::TimedOut.into()))
}

fn lost(error: io::Error) -> Failure {
    failure(StepKind::Start, format!("connection lost: {error}"))
}

fn run_logins(forwarder: Forwarder<'_>, logins: &[Login]) -> BTreeMap<usize, LoginResult> {
    // Further logins would wait for the same server, or take its last connections.
    let is_stopped = AtomicBool::new(false);
    let attempt = |(index, login): (usize, &Login)| {
        if is_stopped.load(Ordering::Relaxed) || !has_ip_address(login) {
            return None;
        }
        let mut transport = Forwarded {
            forwarder,
            stream: None,
            is_broken: false,
        };
        let result = redacted_login(login, &mut transport);
        let stop = || {
            is_stopped.store(true, Ordering::Relaxed);
            None
        };
        match result.as_ref().map_err(|error| error.kind) {
            Err(LoginErrorKind::Protocol | LoginErrorKind::Busy) => stop(),
            // During a TLS handshake, the end of our patience would read as the server's fault.
            Err(_) if transport.is_broken => stop(),
            // A rule may give the SSH user another route, and so another address.
            Err(LoginErrorKind::Untested | LoginErrorKind::Address) => None,
            _ => Some((index, result)),
        }
    };
    let results = parallel::map(logins.iter().enumerate().collect(), LANES.len(), attempt);
    results.into_iter().flatten().collect()
}

struct Forwarded<'a> {
    forwarder: Forwarder<'a>,
    stream: Option<ForwardedStream<'a>>,
    /// Whether a connection has timed out, or the SSH session has failed.
    is_broken: bool,
}

impl<'a> Forwarded<'a> {
    fn stream(&mut self) -> io::Result<&mut ForwardedStream<'a>> {
        self.stream.as_mut().ok_or(ErrorKind::Unsupported.into())
    }
}

impl Transport for Forwarded<'_> {
    fn connect(&mut self, host: &str, port: u16) -> io::Result<()> {
        // The server may have no connection to spare.
        self.stream = None;
        self.stream = (self.forwarder).connect((host, port), CONNECT_TIMEOUT, CONNECTION_TIMEOUT);
        self.stream().map(drop)
    }

    /// Only the script can read the machine's files.
    fn read_authorities(&mut self, _: Option<&str>) -> io::Result<Vec<u8>> {
        Err(ErrorKind::Unsupported.into())
    }
}

impl Read for Forwarded<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let result = self.stream()?.read(buffer);
        result.inspect_err(|_| self.is_broken = true)
    }
}

impl Write for Forwarded<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let result = self.stream()?.write(bytes);
        result.inspect_err(|_| self.is_broken = true)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
