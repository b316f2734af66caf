//! The courier `ssh`: libssh2, one connection and one channel a send.

mod agent;
mod algorithms;
mod auth;
mod config;
mod config_files;
mod credentials;
mod fallback;
mod handshakes;
mod host_key;
mod keywords;
mod match_blocks;
mod passphrase;
mod proxy;
mod route;
mod seen;
mod setting;
mod wire;

use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::sync::OnceLock;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use ssh2::{Channel, ErrorCode, MethodType};

use self::agent::Agents;
pub(super) use self::auth::has_passphrase;
use self::config_files::ConfigFiles;
pub(super) use self::fallback::Fallback;
pub(super) use self::handshakes::{FirstHop, HandshakeLimiter, Permit};
use self::host_key::Known;
pub use self::match_blocks::match_blocks;
pub use self::passphrase::AskPassphrase;
use self::passphrase::Passphrases;
use self::route::{Proxy, Route};
pub use self::seen::{SeenKey, host_keys};
use self::wire::{Socket, Stop, Wire};
use super::courier::Target;
use super::error::DeliveryError;
use super::link::{Courier, Link, READS, keep_said};
use super::openssh::OpenSsh;
use super::script::{LONGEST, Launch};
use super::settings::CourierSettings;

/// How long one attempt to connect takes at most, unless ssh_config says otherwise.
const CONNECT: Duration = Duration::from_secs(10);
/// So often a call is tried again without a wait: a machine may send what nobody reads.
const AGAIN: usize = 16;
/// How long an orderly end is waited for.
const GOODBYE: Duration = Duration::from_secs(3);
/// `LIBSSH2_ERROR_KEX_FAILURE`, `_METHOD_NONE`, `_METHOD_NOT_SUPPORTED`: no retry changes that.
const NO_COMMON_WAY: [i32; 3] = [-5, -17, -33];

/// Reaches machines by ssh.
pub(super) struct Ssh {
    settings: CourierSettings,
    /// Read when the first machine needs it.
    config: OnceLock<Result<ConfigFiles, DeliveryError>>,
    agents: Agents,
    passphrases: Passphrases,
}

impl std::fmt::Debug for Ssh {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ssh")
            .field("settings", &self.settings)
            .finish_non_exhaustive()
    }
}

impl Ssh {
    pub(super) fn new(settings: &CourierSettings) -> Self {
        Self {
            settings: settings.clone(),
            config: OnceLock::new(),
            agents: Agents::default(),
            passphrases: Passphrases::new(settings.passphrases.clone()),
        }
    }

    fn config(&self) -> Result<&ConfigFiles, DeliveryError> {
        let read = || ConfigFiles::read(self.settings.home.as_deref());
        self.config.get_or_init(read).as_ref().map_err(Clone::clone)
    }

    /// A user certificate for which the system's `ssh` is preferable from the start: servers penalise failed logins. With
    /// an encrypted key the built-in client goes first, since only it can prompt.
    pub(super) fn certificate(&self, target: &Target) -> Option<String> {
        let config = self.config().ok()?;
        let route = config::route(target, config, &self.settings).ok()?;
        let certificate = credentials::certificate(&route, &config.of(&route.name))?;
        let may_prompt =
            route.agent.is_none() && route.identities.iter().any(|key| has_passphrase(key));
        (!may_prompt).then_some(certificate)
    }

    /// The first hop towards `target`; `None` for a direct connection. `system` evaluates unsupported configurations.
    pub(super) fn first_hop(&self, target: &Target, system: &OpenSsh) -> Option<FirstHop> {
        let config = self.config().ok()?;
        let proxy = match config::route(target, config, &self.settings) {
            Ok(route) => route.proxy,
            Err(_) => {
                let deadline = Instant::now() + self.settings.timeout;
                let effective = system.effective_config(&target.node, deadline)?;
                let jump = effective.get("proxyjump").and_then(Proxy::jump);
                jump.or_else(|| Proxy::command(effective.get("proxycommand")?))
            }
        };
        Some(proxy::first_hop(proxy?, config))
    }

    /// Connects, makes sure of the machine, and logs in. Says until when the rest of it may take: what a person took to
    /// type a passphrase does not count.
    fn connect(
        &self,
        target: &Target,
        deadline: Instant,
    ) -> Result<(Wire, Instant), DeliveryError> {
        let config = self.config()?;
        let route = config::route(target, config, &self.settings)?;
        let meet = || {
            let mut wire = wire(&route, &self.settings, deadline)?;
            let known = Known::read(&route, &wire.session)?;
            if let Some(algorithms) = known.algorithms() {
                // Where libssh2 knows none of them, whatever is shown will be judged as changed.
                let _ = wire.session.method_pref(MethodType::HostKey, &algorithms);
            }
            shake_hands(&mut wire, &route, deadline)?;
            let key = wire.session.host_key().map(|(key, _)| key.to_vec());
            let (node, key) = (target.node.name.as_str(), key.unwrap_or_default());
            match known.judge(&route, node, &key) {
                // Like `ssh`, accept an entry without a port when there is none for this port.
                Err(unknown @ DeliveryError::HostUnknown { .. }) => {
                    let portless = Route {
                        port: 22,
                        ..route.clone()
                    };
                    let known = Known::read(&portless, &wire.session)?;
                    known.judge(&portless, node, &key).map_err(|_| unknown)?;
                }
                verdict => verdict?,
            }
            Ok(wire)
        };
        let secrets = (&self.agents, &self.passphrases);
        auth::log_in(meet()?, &route, secrets, deadline, meet).map_err(|error| {
            let (config, home) = (config.of(&route.name), self.settings.home.as_deref());
            let unused = credentials::certificate(&route, &config)
                .or_else(|| credentials::hardware_key(&route, &config, home));
            auth::with_credential(error, unused)
        })
    }
}

/// The way to a machine; nothing was said yet.
fn wire(
    route: &Route,
    settings: &CourierSettings,
    deadline: Instant,
) -> Result<Wire, DeliveryError> {
    let socket = match &route.proxy {
        None => Socket::Tcp(open(route, deadline)?),
        Some(proxy) => {
            let (socket, lead) = proxy::start(proxy, route, settings, deadline)?;
            Socket::Led(socket, lead)
        }
    };
    let wire = Wire::new(socket, route).map_err(|error| DeliveryError::Connect {
        address: route.shown(),
        why: error.to_string(),
    })?;
    route.algorithms.apply(&wire.session)?;
    Ok(wire)
}

fn shake_hands(wire: &mut Wire, route: &Route, deadline: Instant) -> Result<(), DeliveryError> {
    let session = std::cell::RefCell::new(wire.session.clone());
    wire.drive(deadline, || session.borrow_mut().handshake())
        .map_err(|stop| {
            let (address, why) = (route.shown(), format!("{stop}{}", wire.lead_said()));
            match stop {
                Stop::Refused(error)
                    if matches!(error.code(), ErrorCode::Session(code) if NO_COMMON_WAY.contains(&code)) =>
                {
                    DeliveryError::Negotiate { address, why }
                }
                _ => match &route.proxy {
                    Some(proxy) => DeliveryError::Handshake {
                        address: format!("{address} through {}", proxy.shown()),
                        why,
                    },
                    None => DeliveryError::Handshake { address, why },
                },
            }
        })
}

/// Resolving has no deadline of its own in the system, so somebody else waits for it.
fn resolve(route: &Route, deadline: Instant) -> Result<Vec<SocketAddr>, DeliveryError> {
    let unknown = |why: String| DeliveryError::Resolve {
        host: route.host.clone(),
        why,
    };
    let (tell, told) = mpsc::channel();
    let name = (route.host.clone(), route.port);
    let ipv6 = route.ipv6;
    let is_allowed = move |address: &SocketAddr| ipv6.is_none_or(|ipv6| address.is_ipv6() == ipv6);
    thread::Builder::new()
        .spawn(move || {
            let found = name
                .to_socket_addrs()
                .map(|all| all.filter(is_allowed).collect::<Vec<_>>());
            let _ = tell.send(found);
        })
        .map_err(|error| unknown(error.to_string()))?;
    let left = deadline.saturating_duration_since(Instant::now());
    match told.recv_timeout(left) {
        Ok(Ok(found)) if !found.is_empty() => Ok(found),
        Ok(Ok(_)) => Err(unknown(
            "no address of the configured `AddressFamily`".to_owned(),
        )),
        Ok(Err(error)) => Err(unknown(error.to_string())),
        Err(_) => Err(unknown("timed out".to_owned())),
    }
}

/// Connects to the first address that answers.
fn open(route: &Route, deadline: Instant) -> Result<TcpStream, DeliveryError> {
    let mut why = String::new();
    for address in resolve(route, deadline)? {
        let left = deadline.saturating_duration_since(Instant::now());
        let wait = route.connect_timeout.unwrap_or(CONNECT).min(left);
        if wait.is_zero() {
            break;
        }
        match TcpStream::connect_timeout(&address, wait) {
            Ok(socket) => return Ok(socket),
            Err(error) => why = told(&error, wait),
        }
    }
    Err(DeliveryError::Connect {
        address: route.shown(),
        why: if why.is_empty() {
            "timed out".to_owned()
        } else {
            why
        },
    })
}

fn told(error: &io::Error, wait: Duration) -> String {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => "connection refused".to_owned(),
        io::ErrorKind::TimedOut => format!("no answer within {} s", wait.as_secs().max(1)),
        io::ErrorKind::HostUnreachable | io::ErrorKind::NetworkUnreachable => {
            "no route to host".to_owned()
        }
        _ => error.to_string(),
    }
}

impl Courier for Ssh {
    fn start(
        &self,
        target: &Target,
        launch: &Launch,
        deadline: Instant,
    ) -> Result<Box<dyn Link>, DeliveryError> {
        let line = launch.line();
        if line.len() > LONGEST {
            return Err(DeliveryError::Channel {
                why: format!(
                    "the command has {} bytes, and {LONGEST} is the most",
                    line.len()
                ),
            });
        }
        let (wire, deadline) = self.connect(target, deadline)?;
        let refused = |stop: Stop| DeliveryError::Channel {
            why: stop.to_string(),
        };
        let mut channel = wire
            .drive(deadline, || wire.session.channel_session())
            .map_err(|stop| DeliveryError::Session {
                why: stop.to_string(),
            })?;
        wire.drive(deadline, || channel.exec(&line))
            .map_err(refused)?;
        Ok(Box::new(Line {
            channel,
            wire,
            said: Vec::new(),
            early: Vec::new(),
        }))
    }
}

/// A channel with the machine side at its other end.
struct Line {
    channel: Channel,
    wire: Wire,
    /// What came on standard error.
    said: Vec<u8>,
    /// What was read while files were written, and is still to be heard: at most 1 KiB.
    early: Vec<u8>,
}

/// Takes what there is on standard error. It takes up room on the wire until it is read.
fn hear_error(channel: &mut Channel, said: &mut Vec<u8>) {
    let mut buffer = [0; 1024];
    for _ in 0..READS {
        match channel.stderr().read(&mut buffer) {
            Ok(n) if n > 0 => keep_said(said, buffer.get(..n).unwrap_or_default()),
            _ => return,
        }
    }
}

/// Whether to try again at once: a call found nothing to do, but something that was taken from the socket in passing is left to
/// read, or the end was, and the socket wakes nobody for that any more.
fn is_again(channel: &Channel, result: &io::Result<usize>) -> bool {
    matches!(result, Err(error) if error.kind() == io::ErrorKind::WouldBlock)
        && (channel.read_window().available > 0 || channel.eof())
}

impl Link for Line {
    fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        if !self.early.is_empty() {
            let n = buffer.len().min(self.early.len());
            for (to, from) in buffer.iter_mut().zip(self.early.drain(..n)) {
                *to = from;
            }
            return Ok(n);
        }
        let (channel, said) = (&mut self.channel, &mut self.said);
        self.wire.drive_io(deadline, || {
            let mut tries = 0..AGAIN;
            loop {
                let read = channel.read(buffer);
                if matches!(read, Ok(1..)) {
                    return read;
                }
                hear_error(channel, said);
                if tries.next().is_none() || !is_again(channel, &read) {
                    return read;
                }
            }
        })
    }

    fn said(&self) -> &[u8] {
        &self.said
    }

    fn write(&mut self, mut bytes: &[u8], deadline: Instant) -> io::Result<()> {
        let (channel, said, early) = (&mut self.channel, &mut self.said, &mut self.early);
        while !bytes.is_empty() {
            let n = self.wire.drive_io(deadline, || {
                let mut tries = 0..AGAIN;
                loop {
                    // Nobody reads any more at the other end.
                    if channel.eof() {
                        return Err(io::ErrorKind::BrokenPipe.into());
                    }
                    let written = channel.write(bytes);
                    if tries.next().is_none() || !is_again(channel, &written) {
                        return written;
                    }
                    hear_error(channel, said);
                    // While it takes files it says nothing, but why it stops.
                    let mut buffer = [0; 1024];
                    if let Ok(n @ 1..) = channel.read(&mut buffer) {
                        early.extend_from_slice(buffer.get(..n).unwrap_or_default());
                        return Err(io::ErrorKind::BrokenPipe.into());
                    }
                }
            })?;
            bytes = bytes.get(n..).unwrap_or_default();
        }
        Ok(())
    }

    fn ended(&mut self, deadline: Instant) -> Option<String> {
        let deadline = deadline.min(Instant::now() + GOODBYE);
        let (wire, channel) = (&self.wire, &mut self.channel);
        wire.drive(deadline, || channel.close()).ok()?;
        wire.drive(deadline, || channel.wait_close()).ok()?;
        if let Some(signal) = channel.exit_signal().ok()?.exit_signal {
            return Some(format!("killed by SIG{}", super::message::clean(&signal)));
        }
        let status = channel.exit_status().ok()?;
        Some(format!("exit status: {status}"))
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        let deadline = Instant::now() + Duration::from_millis(200);
        let (wire, channel) = (&self.wire, &mut self.channel);
        let _ = wire.drive(deadline, || channel.close());
        let _ = wire.drive(deadline, || {
            wire.session
                .disconnect(Some(ssh2::DisconnectCode::ByApplication), "done", None)
        });
    }
}
