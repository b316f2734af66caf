//! The `openssh` courier, which runs the system's `ssh` for features that libssh2 lacks: hardware keys, Kerberos,
//! certificates and `Match` blocks.
//!
//! Exit status 255 can come from `ssh` or from the remote command. `ssh` logs to a file (`-E`) that the machine cannot
//! write to, so the failure counts as its own only if that log has a message.

mod askpass;
mod client;
mod home;
mod jump;
mod temp_file;

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;
use std::time::Instant;

pub(crate) use self::askpass::askpass_reply;
use self::client::quoted;
pub(super) use self::client::{Client, EffectiveConfig, SYSTEM_CONFIG};
pub(super) use self::jump::JumpHost;
use self::temp_file::TempFile;
use super::courier::Target;
use super::error::{AuthCause, DeliveryError, absent};
use super::link::{Courier, Link};
use super::local::{Pipe, start};
use super::receipt::{Failure, StepKind, failure};
use super::script::{Launch, MAX_COMMAND_BYTES};
use super::settings::CourierSettings;
use super::ssh::PROMPT_TIMEOUT;
use super::ssh_files::has_passphrase;
use crate::mesh::Node;

/// The limit on one reported line of `ssh`, in characters.
const MAX_LINE: usize = 500;
/// The number of final lines that are reported: the last one alone often omits the cause.
const MAX_LINES: usize = 3;

/// Prefixes of `ssh` errors that prove that no command ran. Other disconnect messages are ambiguous.
const NOT_CONNECTED: [&str; 4] = [
    "ssh: connect to host ",
    "kex_exchange_identification: ",
    "banner exchange: ",
    "Connection timed out during banner exchange",
];

/// Connects with the system's `ssh`.
#[derive(Debug)]
pub(super) struct OpenSsh {
    pub settings: CourierSettings,
}

impl OpenSsh {
    fn client(&self, node: &Node) -> Result<Client, DeliveryError> {
        let mut arguments: Vec<OsString> = Vec::new();
        if let Some(port) = node.port {
            arguments.extend(["-p".into(), port.to_string().into()]);
        }
        if let Some(user) = &node.user {
            arguments.extend(["-l".into(), user.into()]);
        }
        if let Some(identity) = self.settings.identity_of(node) {
            arguments.extend(["-i".into(), identity.into()]);
        }
        arguments.extend(["--".into(), node.host().into()]);
        Client::new(&self.settings, arguments)
    }

    /// The configuration that `ssh` would use for `node`.
    pub(super) fn effective_config(
        &self,
        node: &Node,
        deadline: Instant,
    ) -> Option<EffectiveConfig> {
        self.client(node).ok()?.effective_config(deadline)
    }

    fn spawn(
        &self,
        node: &Node,
        options: &[&str],
        remote_command: &str,
        deadline: Instant,
    ) -> Result<OpenSshLink, DeliveryError> {
        let mut client = self.client(node)?;
        let keys = client.prepare(deadline)?;
        let log = TempFile::new("")?;
        let left = deadline.saturating_duration_since(Instant::now());
        let mut arguments: Vec<OsString> = vec![
            "-E".into(),
            log.path.as_os_str().into(),
            format!("-oConnectTimeout={}", left.as_secs().max(1)).into(),
        ];
        arguments.extend(options.iter().map(|option| format!("-o{option}").into()));
        Ok(OpenSshLink {
            pipe: start(client.command(&arguments).arg(remote_command))?,
            log,
            identity: self.settings.identity_of(node),
            keys,
            has_output: false,
            client,
        })
    }

    /// The known_hosts line for the machine's key of one of `algorithms`. No credentials are offered.
    pub(super) fn scan_host_key(&self, node: &Node, algorithms: &str) -> Result<String, Failure> {
        let deadline = Instant::now() + self.settings.timeout;
        let recorded = TempFile::new("")?;
        let path = quoted(&recorded.path.to_string_lossy().replace('%', "%%"));
        let options = [
            &format!("UserKnownHostsFile={path}"),
            &format!("HostKeyAlgorithms={algorithms}"),
            "GlobalKnownHostsFile=/dev/null",
            "StrictHostKeyChecking=accept-new",
            "HashKnownHosts=no",
            "CheckHostIP=no",
            "PreferredAuthentications=none",
        ];
        let mut line = self.spawn(node, &options, "true", deadline)?;
        let status = line.exit_status(deadline);
        let text = recorded.text();
        if !text.is_empty() {
            return Ok(text);
        }
        Err(line.transport_failure().unwrap_or_else(|| {
            let status = status.as_deref().unwrap_or("timed out");
            Failure::from(DeliveryError::Handshake {
                address: node.host().to_owned(),
                why: format!("ssh received no host key ({status})"),
            })
        }))
    }
}

/// From the message for a host without any known key. A changed key has another.
pub(super) const UNKNOWN_HOST: &str = "host key is known for";

impl Courier for OpenSsh {
    fn start(
        &self,
        target: &Target,
        launch: &Launch,
        deadline: Instant,
    ) -> Result<Box<dyn Link + Send>, DeliveryError> {
        let line = command_line(launch)?;
        Ok(Box::new(self.spawn(&target.node, &[], &line, deadline)?))
    }
}

/// The last lines of `ssh`'s messages as one line, without its banners; `None` if there are none.
pub(super) fn summarize(messages: &str) -> Option<String> {
    let lines = messages.lines().map(str::trim).rev();
    let mut lines: Vec<String> = lines
        .filter(|line| !line.is_empty() && !line.starts_with(['@', '*']))
        .take(MAX_LINES)
        .map(|line| line.trim_end_matches('.').chars().take(MAX_LINE).collect())
        .collect();
    lines.reverse();
    (!lines.is_empty()).then(|| super::protocol::message::sanitize(&lines.join("; ")))
}

/// A link over an `ssh` child process.
struct OpenSshLink {
    pipe: Pipe,
    log: TempFile,
    /// The key file that the declaration names.
    identity: Option<PathBuf>,
    /// The key files that `ssh` may offer.
    keys: Vec<PathBuf>,
    /// Whether the remote command has written anything.
    has_output: bool,
    client: Client,
}

impl OpenSshLink {
    /// The deadline with time for a passphrase prompt, if one may precede the first output.
    fn after_prompt(&self, deadline: Instant) -> Instant {
        match self.client.has_prompted() {
            Some(_) if !self.has_output => deadline + PROMPT_TIMEOUT,
            _ => deadline,
        }
    }

    /// A proxy reports on standard error, not in the log. Once the remote command runs, that stream is the machine's.
    fn proxy_messages(&self) -> String {
        if self.has_output {
            String::new()
        } else {
            String::from_utf8_lossy(self.pipe.stderr()).into_owned()
        }
    }
}

impl Link for OpenSshLink {
    fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        let count = match self.pipe.read(buffer, deadline) {
            Err(error)
                if error.kind() == io::ErrorKind::TimedOut
                    && self.client.has_prompted() == Some(true) =>
            {
                self.pipe.read(buffer, self.after_prompt(deadline))?
            }
            result => result?,
        };
        self.has_output |= count > 0;
        Ok(count)
    }

    fn stderr(&self) -> &[u8] {
        self.pipe.stderr()
    }

    fn write(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<()> {
        self.pipe.write(bytes, self.after_prompt(deadline))
    }

    fn write_some(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<usize> {
        self.pipe.write_some(bytes, deadline)
    }

    fn exit_status(&mut self, deadline: Instant) -> Option<String> {
        self.pipe.exit_status(deadline)
    }

    fn transport_failure(&mut self) -> Option<Failure> {
        let is_own = self.pipe.code() == Some(255);
        let log = summarize(&self.log.text()).filter(|_| is_own)?;
        let step = step_of(&log);
        let mut cause = format!("ssh: {}", log.trim_start_matches("ssh: "));
        let mut hint = None;
        match (step, &self.identity) {
            (StepKind::Authenticate, Some(file)) if !file.exists() => {
                cause = format!("{cause}; {}", absent(file));
                hint = AuthCause::MissingFile.hint();
            }
            (StepKind::Authenticate, _) => {
                if let Some(file) = self.keys.iter().find(|file| has_passphrase(file)) {
                    cause = format!("{cause}; {} has a passphrase", file.display());
                    hint = Some("load the key with `ssh-add` first");
                }
            }
            (StepKind::HostKey, _) if log.contains(UNKNOWN_HOST) => {
                hint = Some(
                    "read the host key's fingerprint on the machine's console, then run `grid trust NODE SHA256:…`",
                );
            }
            (StepKind::Connect, _) => {
                if let Some(proxy) = summarize(&self.proxy_messages()) {
                    cause = format!("{cause}; {proxy}");
                }
            }
            _ => {}
        }
        Some(Failure {
            hint: hint.map(str::to_owned),
            ..failure(step, cause)
        })
    }

    fn connect_failure(&mut self) -> Option<String> {
        let own = self.transport_failure()?;
        let is_transient = own.step.kind == StepKind::Connect
            && (is_not_connected(&self.log.text()) || is_not_connected(&self.proxy_messages()));
        is_transient.then_some(own.cause)
    }
}

/// Whether `ssh` failed before it could have sent a command.
fn is_not_connected(stderr: &str) -> bool {
    let matches = |line: &str| NOT_CONNECTED.iter().any(|prefix| line.starts_with(prefix));
    stderr.lines().any(matches)
}

fn step_of(stderr: &str) -> StepKind {
    let has = |part: &str| stderr.contains(part);
    if has("Host key verification failed") || has("host key") {
        StepKind::HostKey
    } else if has("Permission denied") || has("Too many authentication failures") {
        StepKind::Authenticate
    } else if has("Could not resolve hostname") {
        StepKind::Resolve
    } else {
        StepKind::Connect
    }
}

/// The remote command, if it is short enough for sshd.
pub(super) fn command_line(launch: &Launch) -> Result<String, DeliveryError> {
    let line = launch.line();
    match line.len() {
        ..=MAX_COMMAND_BYTES => Ok(line),
        bytes => Err(DeliveryError::Channel {
            why: format!("the command has {bytes} bytes; the limit is {MAX_COMMAND_BYTES}"),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ssh_stderr_maps_to_failed_step() {
        for (stderr, step) in [
            ("Host key verification failed.", StepKind::HostKey),
            (
                "root@atlas: Permission denied (publickey).",
                StepKind::Authenticate,
            ),
            (
                "ssh: Could not resolve hostname x: Name or service not known",
                StepKind::Resolve,
            ),
            (
                "ssh: connect to host x port 22: Connection refused",
                StepKind::Connect,
            ),
        ] {
            assert_eq!(step_of(stderr), step, "{stderr}");
        }
    }

    #[test]
    fn only_failure_to_connect_is_retryable() {
        for (stderr, is_none) in [
            ("ssh: connect to host x port 22: Connection refused", true),
            (
                "kex_exchange_identification: read: Connection reset by peer\r\nConnection reset by 127.0.0.1 port 22",
                true,
            ),
            ("Connection closed by 127.0.0.1 port 22", false),
            ("Connection to x closed by remote host.", false),
            ("client_loop: send disconnect: Broken pipe", false),
            ("Timeout, server x not responding.", false),
        ] {
            assert_eq!(is_not_connected(stderr), is_none, "{stderr}");
        }
    }
}
