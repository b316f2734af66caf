//! The sudo passwords of one command, read or prompted for on first use.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use crate::compose::sources::SourceError;
use crate::delivery::receipt::{Failure, StepKind, failure};
use crate::mesh::BecomePassword;
use crate::types::{NodeName, Secret, SecretName};

/// The default of sudo's `passwd_tries`.
const MAX_ATTEMPTS: usize = 3;

/// Shows a prompt and returns the entered password.
type Prompt = Box<dyn Fn(&str) -> Option<Secret> + Send + Sync>;
type ReadSecret = Box<dyn Fn(&SecretName) -> Result<Secret, SourceError> + Send + Sync>;

pub(crate) struct SudoPasswords {
    sources: BTreeMap<NodeName, BecomePassword>,
    read_secret: ReadSecret,
    prompt: Option<Prompt>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The password entered last, which other machines try before they prompt.
    latest: Option<Secret>,
    is_cancelled: bool,
    machines: BTreeMap<NodeName, Attempts>,
}

#[derive(Default)]
struct Attempts {
    current: Option<Secret>,
    rejected: Vec<Secret>,
    /// Repeated for later connections, because more attempts could lock the account.
    failure: Option<Failure>,
}

impl std::fmt::Debug for SudoPasswords {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SudoPasswords")
    }
}

impl SudoPasswords {
    pub(crate) fn new(
        sources: BTreeMap<NodeName, BecomePassword>,
        read_secret: ReadSecret,
    ) -> Self {
        Self {
            sources,
            read_secret,
            prompt: None,
            state: Mutex::default(),
        }
    }

    pub(crate) fn with_prompt(mut self, prompt: Prompt) -> Self {
        self.prompt = Some(prompt);
        self
    }

    pub(in crate::delivery) fn is_declared(&self, node: &NodeName) -> bool {
        self.sources.contains_key(node)
    }

    /// The failure of an earlier connection to the machine, if sudo rejected its password.
    pub(in crate::delivery) fn earlier_failure(&self, node: &NodeName) -> Option<Failure> {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.machines.get(node)?.failure.clone()
    }

    /// The password to try next.
    pub(super) fn get(&self, node: &NodeName) -> Result<Secret, Failure> {
        match self.sources.get(node) {
            Some(BecomePassword::Secret(name)) => self.read(name),
            _ => self.ask(node),
        }
    }

    /// Records that sudo rejected the password. Succeeds if another one may be entered.
    pub(super) fn reject(&self, node: &NodeName, has_exited: bool) -> Result<(), Failure> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let attempts = state.machines.entry(node.clone()).or_default();
        attempts.rejected.extend(attempts.current.take());
        let cause = match self.sources.get(node) {
            Some(BecomePassword::Secret(name)) => {
                format!("sudo rejected the password in secret {name}")
            }
            _ if !has_exited && attempts.rejected.len() < MAX_ATTEMPTS => return Ok(()),
            _ => "sudo rejected the password".to_owned(),
        };
        let failure = failure(StepKind::Start, cause);
        Err(attempts.failure.insert(failure).clone())
    }

    fn read(&self, name: &SecretName) -> Result<Secret, Failure> {
        let unusable = |why: &str| {
            let cause = format!("cannot use secret {name} as the sudo password: {why}");
            failure(StepKind::Start, cause)
        };
        let password = (self.read_secret)(name).map_err(|error| Failure {
            hint: error.remedy,
            ..unusable(&error.why)
        })?;
        if password.expose().contains(['\n', '\r', '\0']) {
            Err(unusable("it contains a line break or a NUL character"))
        } else {
            Ok(password)
        }
    }

    /// Holds the lock while prompting, so that other machines wait for the answer.
    fn ask(&self, node: &NodeName) -> Result<Secret, Failure> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let state = &mut *state;
        let attempts = state.machines.entry(node.clone()).or_default();
        // The last attempt is reserved for a password that was entered for this machine.
        let shared = state.latest.as_ref().filter(|latest| {
            attempts.rejected.len() + 1 < MAX_ATTEMPTS && !attempts.rejected.contains(latest)
        });
        if let Some(known) = attempts.current.as_ref().or(shared).cloned() {
            return Ok(attempts.current.insert(known).clone());
        }
        let Some(prompt) = &self.prompt else {
            let cause = "sudo requires a password, and there is no terminal to prompt on";
            return Err(Failure {
                hint: Some("set `become_password = { secret = \"NAME\" }`".to_owned()),
                ..failure(StepKind::Start, cause)
            });
        };
        let again = if attempts.rejected.is_empty() {
            ""
        } else {
            "Wrong. "
        };
        let entered = if state.is_cancelled {
            None
        } else {
            prompt(&format!("{again}sudo password for {node}: "))
        };
        state.is_cancelled = entered.is_none();
        let cause = "sudo requires a password, and none was entered";
        let entered = entered.ok_or_else(|| failure(StepKind::Start, cause))?;
        state.latest = Some(entered.clone());
        Ok(attempts.current.insert(entered).clone())
    }
}
