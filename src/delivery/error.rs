//! Errors that occur before the remote script starts.

use std::path::Path;

use super::receipt::{Failure, StepKind, failure};
use super::script::quote;

/// The line with which OpenSSH 9.8 and later drops a connection.
const SSHD_REFUSAL: &str = "Not allowed at this time";

/// The message for a missing key file.
pub(super) fn absent(file: &Path) -> String {
    let shown = file.strip_prefix(".").unwrap_or(file);
    format!("{} does not exist", shown.display())
}

/// Describes the command that prints a host key's fingerprint on the machine. `kind` is the SSH key type, if known.
pub fn fingerprint_command(kind: Option<&str>) -> String {
    let file = match kind {
        Some("ssh-rsa") => "rsa",
        Some(kind) if kind.starts_with("ecdsa-") => "ecdsa",
        _ => "ed25519",
    };
    format!(
        "`ssh-keygen -lf /etc/ssh/ssh_host_{file}_key.pub` (or the `HostKey` file in sshd_config)"
    )
}

/// The observed cause of an authentication failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AuthCause {
    /// There was no key to try.
    NoKey,
    /// A configured key file does not exist.
    MissingFile,
    /// The agent has more keys than the server allows attempts.
    TooManyKeys,
    /// The agent did not answer.
    AgentTimeout,
    /// The server rejected every key. The protocol does not say why.
    Rejected,
}

impl AuthCause {
    pub(super) fn hint(self) -> Option<&'static str> {
        Some(match self {
            Self::NoKey => {
                "set the machine's `identity` to a key file, or load a key with `ssh-add`"
            }
            Self::MissingFile => {
                "correct the key's path in the machine's `identity` or in `IdentityFile`"
            }
            Self::TooManyKeys => {
                "sshd limits attempts (MaxAuthTries, 6 by default); set the machine's `identity` to offer that key first"
            }
            Self::AgentTimeout => {
                "check the agent with `ssh-add -l`, or set `IdentityAgent none` in ~/.ssh/config"
            }
            Self::Rejected => return None,
        })
    }
}

/// A failure to connect to a machine or to start its script.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum DeliveryError {
    #[error("cannot resolve {host}: {why}")]
    Resolve { host: String, why: String },
    /// The TCP connection failed.
    #[error("{address}: {why}")]
    Connect { address: String, why: String },
    /// The connection failed before authentication ended.
    #[error("SSH handshake with {address} failed: {why}")]
    Handshake { address: String, why: String },
    /// The server sent `reply` in place of its SSH banner.
    #[error("{address} closed the connection before the SSH handshake: {reply}")]
    Dropped { address: String, reply: String },
    /// The configuration needs a feature that only the system's `ssh` has.
    #[error("the built-in SSH client does not support {feature}")]
    Unsupported { feature: String },
    /// Authentication failed, and the system's `ssh` has another credential to offer.
    #[error("{failure}; the built-in SSH client does not support {feature}")]
    UnsupportedCredential { failure: String, feature: String },
    /// The client and the server did not agree on algorithms.
    #[error("SSH algorithm negotiation with {address} failed: {why}")]
    Negotiate { address: String, why: String },
    /// The SSH configuration is invalid or unreadable.
    #[error("{file}: {why}")]
    Config { file: String, why: String },
    #[error("failed to read {file}: {why}")]
    KnownHosts { file: String, why: String },
    #[error("the host key of {host} is not known: {kind} {fingerprint}")]
    HostUnknown {
        host: String,
        node: String,
        kind: String,
        fingerprint: String,
    },
    #[error("the host key of {host} has changed: {kind} {fingerprint} does not match {place}")]
    HostChanged {
        host: String,
        node: String,
        kind: String,
        fingerprint: String,
        place: String,
    },
    #[error("the host key of {host} is revoked at {place}: {fingerprint}")]
    HostRevoked {
        host: String,
        fingerprint: String,
        place: String,
    },
    #[error(
        "{place} trusts {host} by a certificate authority, which the built-in SSH client cannot check"
    )]
    HostCertified { host: String, place: String },
    /// No key was accepted.
    #[error("SSH authentication failed for {user}@{host}: {tried}")]
    Authenticate {
        user: String,
        host: String,
        tried: String,
        why: AuthCause,
    },
    #[error(
        "SSH authentication failed for {user}@{host}: the key {file} has a passphrase, and no agent holds it"
    )]
    EncryptedKey {
        user: String,
        host: String,
        file: String,
    },
    #[error(
        "SSH authentication failed for {user}@{host}: the passphrase of {file} was wrong three times"
    )]
    WrongPassphrase {
        user: String,
        host: String,
        file: String,
    },
    #[error("cannot open an SSH session: {why}")]
    Session { why: String },
    #[error("cannot start the remote command: {why}")]
    Channel { why: String },
    #[error("failed to start {program}: {why}")]
    Spawn { program: String, why: String },
}

impl DeliveryError {
    /// Whether a retry may succeed.
    pub(super) fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Connect { .. } | Self::Handshake { .. } | Self::Dropped { .. }
        )
    }

    /// The feature that the built-in client lacked, if the system's `ssh` may succeed instead.
    pub(super) fn missing_feature(&self) -> Option<String> {
        match self {
            Self::Unsupported { feature } | Self::UnsupportedCredential { feature, .. } => {
                Some(feature.clone())
            }
            Self::Negotiate { .. } => Some("the server's algorithms".to_owned()),
            Self::HostCertified { place, .. } => Some(format!("host certificates ({place})")),
            _ => None,
        }
    }

    fn step(&self) -> StepKind {
        match self {
            Self::Resolve { .. } => StepKind::Resolve,
            Self::Connect { .. }
            | Self::Handshake { .. }
            | Self::Dropped { .. }
            | Self::Unsupported { .. }
            | Self::Negotiate { .. }
            | Self::Config { .. } => StepKind::Connect,
            Self::KnownHosts { .. }
            | Self::HostUnknown { .. }
            | Self::HostChanged { .. }
            | Self::HostRevoked { .. }
            | Self::HostCertified { .. } => StepKind::HostKey,
            Self::Authenticate { .. }
            | Self::UnsupportedCredential { .. }
            | Self::EncryptedKey { .. }
            | Self::WrongPassphrase { .. } => StepKind::Authenticate,
            Self::Session { .. } | Self::Channel { .. } | Self::Spawn { .. } => StepKind::Start,
        }
    }

    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Resolve { .. } => {
                "set `address` of the machine, or HostName in ~/.ssh/config".to_owned()
            }
            Self::Connect { .. } => HOLD_HINT.to_owned(),
            Self::HostUnknown {
                node,
                kind,
                fingerprint,
                ..
            } => format!(
                "run {} on the machine's console; if the fingerprint matches, run `grid trust {node} {fingerprint}`",
                fingerprint_command(Some(kind))
            ),
            Self::HostChanged {
                node,
                kind,
                fingerprint,
                ..
            } => format!(
                "run {} on the machine's console; only if the fingerprint matches, run `grid trust {node} {fingerprint}`",
                fingerprint_command(Some(kind))
            ),
            Self::HostRevoked { .. } => {
                "give the machine a new host key; a revoked one is never accepted".to_owned()
            }
            Self::Unsupported { .. }
            | Self::UnsupportedCredential { .. }
            | Self::Negotiate { .. }
            | Self::HostCertified { .. } => {
                "set `courier = \"openssh\"` to use the system ssh".to_owned()
            }
            Self::Authenticate { why, .. } => why.hint()?.to_owned(),
            Self::WrongPassphrase { file, .. } => {
                format!("try again, or load the key with `ssh-add {}`", quote(file))
            }
            Self::EncryptedKey { file, .. } => format!(
                "load the key with `ssh-add {}`, or run grid in a terminal to enter the passphrase",
                quote(file)
            ),
            Self::Dropped { reply, .. } if reply == SSHD_REFUSAL => {
                "sshd blocks an address after failed logins (PerSourcePenalties, 15 s to 10 min by default), \
                 and during too many simultaneous logins (MaxStartups): wait, then try again"
                    .to_owned()
            }
            Self::Handshake { .. }
            | Self::Dropped { .. }
            | Self::Config { .. }
            | Self::KnownHosts { .. }
            | Self::Session { .. }
            | Self::Channel { .. }
            | Self::Spawn { .. } => return None,
        })
    }
}

const HOLD_HINT: &str = "`grid hold NODE \"why\"` skips the machine until `grid unhold NODE`";
const DRAIN_HINT: &str = "`grid hold NODE \"why\" --drain` skips the machine, and keeps it out of its balancers, until `grid unhold NODE`";
const BALANCER_HINT: &str = "`grid hold NODE \"why\" --drain` skips the machine, and keeps it out of the other balancers, until \
     `grid unhold NODE`; it exits with 4 because the machine's own balancer is unreachable, but the hold stands";

/// The hold that suits an unreachable machine. Without a drain, the machine would return and serve an outdated version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HoldAdvice {
    Plain,
    Drain,
    /// The machine is one of its own balancers.
    DrainElsewhere,
}

impl HoldAdvice {
    pub fn hint(self) -> &'static str {
        match self {
            Self::Plain => HOLD_HINT,
            Self::Drain => DRAIN_HINT,
            Self::DrainElsewhere => BALANCER_HINT,
        }
    }
}

impl From<DeliveryError> for Failure {
    fn from(error: DeliveryError) -> Self {
        Self {
            hint: error.hint(),
            ..failure(error.step(), error.to_string())
        }
    }
}
