//! The `ssh` courier: the built-in libssh2 client, with one connection and one channel per request.

mod agent;
mod algorithms;
mod attempts;
mod auth;
mod config;
mod config_files;
mod connection;
mod credentials;
mod fallback;
mod forwarding;
mod handshakes;
mod host_identity;
mod host_key;
mod keyscan;
mod keywords;
mod passphrase;
mod patterns;
mod proxy;
mod route;
mod setting;

use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::sync::OnceLock;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use ssh2::{Channel, ErrorCode, MethodType};

use self::agent::Agents;
use self::config_files::ConfigFiles;
use self::connection::{Connection, SessionError, Socket};
pub(super) use self::fallback::Fallback;
use self::forwarding::ForwardingState;
pub(super) use self::forwarding::{ForwardedStream, Forwarder};
pub(super) use self::handshakes::{FirstHop, HandshakeLimiter, Permit};
pub(crate) use self::host_identity::HostIdentity;
use self::host_key::{KnownHosts, KnownHostsFiles};
pub(super) use self::keyscan::preferred_host_key;
pub use self::keyscan::{HostKey, host_keys};
use self::passphrase::Passphrases;
pub(super) use self::passphrase::{MAX_ATTEMPTS, PROMPT_TIMEOUT};
use self::route::Route;
use super::courier::Target;
use super::error::DeliveryError;
use super::link::{Courier, Link, MAX_STDERR_READS, append_stderr};
use super::openssh::{OpenSsh, command_line};
use super::script::Launch;
use super::settings::CourierSettings;
use super::ssh_files::has_passphrase;

/// The default for `ConnectTimeout`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Limits retries without polling, since a server may send data that is never consumed.
const MAX_IMMEDIATE_RETRIES: usize = 16;
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// `LIBSSH2_ERROR_KEX_FAILURE`, `_METHOD_NONE` and `_METHOD_NOT_SUPPORTED`, which are permanent.
const NEGOTIATION_ERRORS: [i32; 3] = [-5, -17, -33];

/// Connects with libssh2.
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

    /// A user certificate for which the system's `ssh` is preferable from the start: servers penalise failed logins.
    /// With an encrypted key the built-in client goes first, since an old `ssh` cannot prompt.
    pub(super) fn certificate(&self, target: &Target) -> Option<String> {
        let config = self.config().ok()?;
        let route = config::route(target, config, &self.settings).ok()?;
        let certificate = credentials::certificate(&route, &config.of(&route.name))?;
        let may_prompt =
            route.agent.is_none() && route.identities.iter().any(|key| has_passphrase(key));
        (!may_prompt).then_some(certificate)
    }

    /// Whether known_hosts has an entry for `target`. `None` if only the system's `ssh` can tell.
    pub(super) fn is_known_host(&self, target: &Target) -> Option<bool> {
        let route = config::route(target, self.config().ok()?, &self.settings).ok()?;
        let known = KnownHosts::read(&route).ok()?;
        Some(!known.is_empty())
    }

    /// Keeps the `targets` that known_hosts lacks. The system's `ssh` may have further files and names for a
    /// configuration that only it supports, so those machines are dropped too.
    pub(super) fn retain_unknown(&self, targets: &mut Vec<&Target>) {
        let mut files = KnownHostsFiles::default();
        targets.retain(|target| {
            let route = self
                .config()
                .and_then(|config| config::route(target, config, &self.settings));
            route.is_ok_and(|route| files.lacks(&route))
        });
    }

    /// The first hop towards `target`; `None` for a direct connection. `system` evaluates unsupported configurations.
    pub(super) fn first_hop(&self, target: &Target, system: &OpenSsh) -> Option<FirstHop> {
        let config = self.config().ok()?;
        let route = config::route(target, config, &self.settings).ok();
        let route = route.or_else(|| config::effective_route(target, system))?;
        Some(proxy::first_hop(route.proxy?, config))
    }

    /// Connects, verifies the host key and authenticates. The returned deadline excludes time spent at prompts.
    fn connect(
        &self,
        target: &Target,
        deadline: Instant,
    ) -> Result<(Connection, Instant), DeliveryError> {
        let config = self.config()?;
        let route = config::route(target, config, &self.settings)?;
        let connect_verified = || {
            let mut connection = open_connection(&route, &self.settings, deadline)?;
            let known = KnownHosts::read(&route)?;
            if let Some(algorithms) = known.algorithms() {
                // If libssh2 supports none of them, verification reports a changed key.
                let _ = connection
                    .session
                    .method_pref(MethodType::HostKey, &algorithms);
            }
            handshake(&mut connection, &route, deadline)?;
            let key = connection.session.host_key().map(|(key, _)| key.to_vec());
            let (node, key) = (target.node.name.as_str(), key.unwrap_or_default());
            match known.verify(&route, node, &key) {
                // Like `ssh`, accept an entry without a port when there is none for this port.
                Err(unknown @ DeliveryError::HostUnknown { .. }) => {
                    let portless = route.without_port();
                    let known = KnownHosts::read(&portless)?;
                    known.verify(&portless, node, &key).map_err(|_| unknown)?;
                }
                verdict => verdict?,
            }
            Ok(connection)
        };
        let secrets = (&self.agents, &self.passphrases);
        auth::authenticate(
            connect_verified()?,
            &route,
            secrets,
            deadline,
            connect_verified,
        )
        .map_err(|error| {
            let (config, home) = (config.of(&route.name), self.settings.home.as_deref());
            let unused = credentials::certificate(&route, &config)
                .or_else(|| credentials::hardware_key(&route, &config, home));
            auth::with_credential(error, unused)
        })
    }
}

/// Opens a direct or proxied connection, without the SSH handshake.
fn open_connection(
    route: &Route,
    settings: &CourierSettings,
    deadline: Instant,
) -> Result<Connection, DeliveryError> {
    let socket = match &route.proxy {
        None => Socket::Tcp(open(route, deadline)?),
        Some(proxy) => {
            let (socket, process) = proxy::start(proxy, route, settings, deadline)?;
            Socket::Proxied(socket, process)
        }
    };
    let connection = Connection::new(socket, route).map_err(|error| DeliveryError::Connect {
        address: route.shown(),
        why: error.to_string(),
    })?;
    route.algorithms.apply(&connection.session)?;
    Ok(connection)
}

fn handshake(
    connection: &mut Connection,
    route: &Route,
    deadline: Instant,
) -> Result<(), DeliveryError> {
    let session = std::cell::RefCell::new(connection.session.clone());
    connection.drive(deadline, || session.borrow_mut().handshake())
        .map_err(|stop| {
            let (address, why) = (route.shown(), format!("{stop}{}", connection.proxy_error_suffix()));
            match stop {
                SessionError::Refused(error)
                    if matches!(error.code(), ErrorCode::Session(code) if NEGOTIATION_ERRORS.contains(&code)) =>
                {
                    DeliveryError::Negotiate { address, why }
                }
                _ => {
                    let address = match &route.proxy {
                        Some(proxy) => format!("{address} through {}", proxy.shown()),
                        None => address,
                    };
                    match (&stop, connection.reply_without_banner()) {
                        (SessionError::Refused(_), Some(reply)) => DeliveryError::Dropped { address, reply },
                        _ => DeliveryError::Handshake { address, why },
                    }
                }
            }
        })
}

/// Resolves the host on a separate thread, because the system resolver takes no deadline.
fn resolve(route: &Route, deadline: Instant) -> Result<Vec<SocketAddr>, DeliveryError> {
    let unknown = |why: String| DeliveryError::Resolve {
        host: route.host.clone(),
        why,
    };
    let (sender, receiver) = mpsc::channel();
    let name = (route.host.clone(), route.port);
    let ipv6 = route.ipv6;
    let is_allowed = move |address: &SocketAddr| ipv6.is_none_or(|ipv6| address.is_ipv6() == ipv6);
    thread::Builder::new()
        .spawn(move || {
            let found = name
                .to_socket_addrs()
                .map(|all| all.filter(is_allowed).collect::<Vec<_>>());
            let _ = sender.send(found);
        })
        .map_err(|error| unknown(error.to_string()))?;
    let left = deadline.saturating_duration_since(Instant::now());
    match receiver.recv_timeout(left) {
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
        let wait = route.connect_timeout.unwrap_or(CONNECT_TIMEOUT).min(left);
        if wait.is_zero() {
            break;
        }
        match TcpStream::connect_timeout(&address, wait) {
            Ok(socket) => return Ok(socket),
            Err(error) => why = describe_connect_error(&error, wait),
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

fn describe_connect_error(error: &io::Error, wait: Duration) -> String {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => "connection refused".to_owned(),
        io::ErrorKind::TimedOut => {
            format!("connection timed out after {} s", wait.as_secs().max(1))
        }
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
    ) -> Result<Box<dyn Link + Send>, DeliveryError> {
        let line = command_line(launch)?;
        let (connection, deadline) = self.connect(target, deadline)?;
        let refused = |stop: SessionError| DeliveryError::Channel {
            why: stop.to_string(),
        };
        let mut channel = connection
            .drive(deadline, || connection.session.channel_session())
            .map_err(|stop| DeliveryError::Session {
                why: stop.to_string(),
            })?;
        connection
            .drive(deadline, || channel.exec(&line))
            .map_err(refused)?;
        Ok(Box::new(SshLink {
            channel,
            connection,
            stderr: Vec::new(),
            early: Vec::new(),
            forwarding: ForwardingState::default(),
        }))
    }
}

/// A link over an SSH channel.
struct SshLink {
    channel: Channel,
    connection: Connection,
    stderr: Vec<u8>,
    /// Up to 1 KiB of output that arrived during a write, for the next read.
    early: Vec<u8>,
    forwarding: ForwardingState,
}

/// Reads pending standard error, which would otherwise fill the channel's window.
fn drain_stderr(channel: &mut Channel, stderr: &mut Vec<u8>) {
    let mut buffer = [0; 1024];
    for _ in 0..MAX_STDERR_READS {
        match channel.stderr().read(&mut buffer) {
            Ok(n) if n > 0 => append_stderr(stderr, buffer.get(..n).unwrap_or_default()),
            _ => return,
        }
    }
}

/// Whether to retry without polling: libssh2 has already buffered data or end of file, so `poll` would not wake up.
fn should_retry(channel: &Channel, result: &io::Result<usize>) -> bool {
    matches!(result, Err(error) if error.kind() == io::ErrorKind::WouldBlock)
        && (channel.read_window().available > 0 || channel.eof())
}

impl Link for SshLink {
    fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        if !self.early.is_empty() {
            let n = buffer.len().min(self.early.len());
            for (to, from) in buffer.iter_mut().zip(self.early.drain(..n)) {
                *to = from;
            }
            return Ok(n);
        }
        let (channel, stderr) = (&mut self.channel, &mut self.stderr);
        self.connection.drive_io(deadline, || {
            let mut tries = 0..MAX_IMMEDIATE_RETRIES;
            loop {
                let read = channel.read(buffer);
                if matches!(read, Ok(1..)) {
                    return read;
                }
                drain_stderr(channel, stderr);
                if tries.next().is_none() || !should_retry(channel, &read) {
                    return read;
                }
            }
        })
    }

    fn stderr(&self) -> &[u8] {
        &self.stderr
    }

    fn write(&mut self, mut bytes: &[u8], deadline: Instant) -> io::Result<()> {
        let (channel, stderr, early) = (&mut self.channel, &mut self.stderr, &mut self.early);
        while !bytes.is_empty() {
            let n = self.connection.drive_io(deadline, || {
                let mut tries = 0..MAX_IMMEDIATE_RETRIES;
                loop {
                    // The script has exited.
                    if channel.eof() {
                        return Err(io::ErrorKind::BrokenPipe.into());
                    }
                    let written = channel.write(bytes);
                    if tries.next().is_none() || !should_retry(channel, &written) {
                        return written;
                    }
                    drain_stderr(channel, stderr);
                    // During a transfer the script prints only to report a failure.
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

    fn write_some(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<usize> {
        // libssh2 must finish a partly sent packet before it sends another.
        let (connection, channel) = (&self.connection, &mut self.channel);
        if connection.is_sending() {
            return Ok(0);
        }
        connection.drive_io(deadline, || match channel.write(bytes) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock && !connection.is_sending() => {
                Ok(0)
            }
            written => written,
        })
    }

    fn exit_status(&mut self, deadline: Instant) -> Option<String> {
        let deadline = deadline.min(Instant::now() + CLOSE_TIMEOUT);
        let (connection, channel) = (&self.connection, &mut self.channel);
        connection.drive(deadline, || channel.close()).ok()?;
        connection.drive(deadline, || channel.wait_close()).ok()?;
        if let Some(signal) = channel.exit_signal().ok()?.exit_signal {
            return Some(format!(
                "killed by SIG{}",
                super::protocol::message::sanitize(&signal)
            ));
        }
        let status = channel.exit_status().ok()?;
        Some(format!("exit status: {status}"))
    }

    fn forwarder(&self) -> Option<Forwarder<'_>> {
        Some(Forwarder {
            session: &self.connection.session,
            socket: self.connection.fd(),
            state: &self.forwarding,
        })
    }
}

impl Drop for SshLink {
    fn drop(&mut self) {
        let deadline = Instant::now() + Duration::from_millis(200);
        let (connection, channel) = (&self.connection, &mut self.channel);
        // Waiting for the server's confirmation would cost a round trip.
        let _ = channel.close();
        let _ = connection.drive(deadline, || {
            connection
                .session
                .disconnect(Some(ssh2::DisconnectCode::ByApplication), "done", None)
        });
        connection.shut_down();
    }
}
