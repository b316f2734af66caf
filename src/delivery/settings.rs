//! Connection settings shared by all machines.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use camino::Utf8PathBuf;

use super::gate::Gate;
use crate::mesh::Node;
use crate::types::Secret;

const QUERY_LOCK_TIMEOUT: Duration = Duration::from_secs(120);

/// Prompts the user for a passphrase.
pub trait AskPassphrase: Send + Sync + std::fmt::Debug {
    /// The passphrase for `file`; `None` if none is entered by `until`. `attempt` starts at 1.
    fn ask(&self, file: &Path, attempt: u32, until: Instant) -> Option<Secret>;

    /// The grid program that relays the prompts of the system's `ssh`. Without one, `ssh` runs without prompts.
    fn askpass_program(&self) -> Option<std::path::PathBuf> {
        None
    }
}

/// Connection settings shared by all machines.
#[derive(Debug, Clone)]
pub struct CourierSettings {
    /// The number of concurrent machines; at least 1.
    pub parallel: usize,
    /// The connection and inactivity timeout. Service time limits and large files extend the latter.
    pub timeout: Duration,
    /// The time a query waits for the machine's lock, which an interrupted send may still hold.
    pub ask_waits: Duration,
    /// The declaration's directory, which contains `known_hosts` and is the base of relative key paths.
    pub declaration_dir: Utf8PathBuf,
    /// The operator's home directory, for `.ssh`.
    pub home: Option<PathBuf>,
    /// The number of connection attempts on transient failures; at least 1.
    pub attempts: u32,
    /// The shell command of the `local` courier.
    pub local_shell: Vec<String>,
    /// Identifies the sender of a query in the machine's log: one line.
    pub sender: String,
    /// The overall timeout per machine. With `None`, only the limits of the steps apply.
    pub limit: Option<Duration>,
    /// Decides whether further deliveries may start.
    pub gate: Gate,
    /// Prompts for key passphrases; `None` disables prompts. Only the `ssh` courier uses it.
    pub passphrases: Option<Arc<dyn AskPassphrase>>,
}

impl CourierSettings {
    /// The defaults: 16 machines at a time, 30 seconds, three attempts, and the home directory from `HOME`.
    pub fn new(declaration_dir: Utf8PathBuf) -> Self {
        Self {
            parallel: 16,
            timeout: Duration::from_secs(30),
            ask_waits: QUERY_LOCK_TIMEOUT,
            declaration_dir,
            home: std::env::var_os("HOME").map(PathBuf::from),
            attempts: 3,
            local_shell: vec!["sh".to_owned()],
            sender: "grid".to_owned(),
            limit: None,
            gate: Gate::default(),
            passphrases: None,
        }
    }

    /// The resolved path of the machine's `identity` key file, if it declares one.
    pub fn identity_of(&self, node: &Node) -> Option<PathBuf> {
        let directory = self.declaration_dir.as_std_path();
        let path = node.identity.as_ref()?;
        Some(within(self.home.as_deref(), directory, path.as_str()))
    }
}

/// Resolves a path that starts with `~/` or is relative to `directory`.
pub(super) fn within(home: Option<&Path>, directory: &Path, path: &str) -> PathBuf {
    match (path.strip_prefix("~/"), home) {
        (Some(rest), Some(home)) => home.join(rest),
        _ => directory.join(path),
    }
}
