//! Records authentication attempts and explains their failure.

use std::path::PathBuf;

use ssh2::ErrorCode;

use super::connection::SessionError;
use super::route::Route;
use crate::delivery::error::{AuthCause, DeliveryError, absent};

/// `LIBSSH2_ERROR_AUTHENTICATION_FAILED` and `_PUBLICKEY_UNVERIFIED`.
const KEY_REJECTED: [i32; 2] = [-18, -19];
/// A disconnect after this many keys counts as an authentication failure and is not retried.
const DISCONNECT_THRESHOLD: usize = 3;
/// This many keys exceed sshd's default `MaxAuthTries` of 6. libssh2 reports that disconnect as a rejected key.
const TOO_MANY_KEYS: usize = 7;

/// The credentials tried so far.
#[derive(Default)]
pub(super) struct Attempts {
    /// The number of agent keys tried; `None` without an agent.
    pub agent: Option<usize>,
    /// libssh2 can sign with only some types of certificate.
    pub has_agent_certificate: bool,
    /// The socket of an agent that did not answer.
    pub silent: Option<PathBuf>,
    pub files: Vec<PathBuf>,
    /// Configured key files that do not exist.
    pub absent: Vec<PathBuf>,
    pub encrypted: Vec<PathBuf>,
    pub unusable: Vec<String>,
    /// The number of keys offered to the server.
    pub offered: usize,
}

impl Attempts {
    pub(super) fn refused(&self, route: &Route) -> DeliveryError {
        DeliveryError::Authenticate {
            user: route.user.clone(),
            host: route.shown(),
            tried: self.summary(),
            why: self.why(),
        }
    }

    fn summary(&self) -> String {
        let mut parts = vec![match (&self.silent, self.agent) {
            (Some(socket), _) => {
                format!("the agent at {} did not answer in time", socket.display())
            }
            (None, None) => "no SSH agent is available".to_owned(),
            (None, Some(0)) => "the agent has no matching key".to_owned(),
            (None, Some(1)) => "tried 1 agent key".to_owned(),
            (None, Some(n)) => format!("tried {n} agent keys"),
        }];
        let shown = |paths: &[PathBuf]| {
            let names: Vec<String> = paths.iter().map(|p| p.display().to_string()).collect();
            names.join(", ")
        };
        if !self.files.is_empty() {
            parts.push(format!("tried {}", shown(&self.files)));
        }
        if !self.encrypted.is_empty() {
            parts.push(format!("{} has a passphrase", shown(&self.encrypted)));
        }
        parts.extend(self.absent.iter().map(|file| absent(file)));
        if self.why() == AuthCause::NoKey && self.unusable.is_empty() {
            parts.push("no key file was found in ~/.ssh".to_owned());
        }
        parts.extend(self.unusable.iter().cloned());
        parts.join("; ")
    }

    fn why(&self) -> AuthCause {
        if self.silent.is_some() {
            AuthCause::AgentTimeout
        } else if !self.absent.is_empty() {
            AuthCause::MissingFile
        } else if self.agent.is_some_and(|keys| keys >= TOO_MANY_KEYS) {
            AuthCause::TooManyKeys
        } else if self.agent.unwrap_or(0) == 0 && self.files.is_empty() && self.encrypted.is_empty()
        {
            AuthCause::NoKey
        } else {
            AuthCause::Rejected
        }
    }

    /// The cause when the server disconnected before every key was tried.
    fn disconnect_cause(&self) -> AuthCause {
        match self.why() {
            AuthCause::Rejected if self.agent.is_some_and(|keys| keys > 0) => {
                AuthCause::TooManyKeys
            }
            why => why,
        }
    }
}

/// Whether the server accepted a key; `None` if the key was unusable.
pub(super) fn accepted(
    result: Result<(), SessionError>,
    route: &Route,
    tried: &Attempts,
) -> Result<Option<bool>, DeliveryError> {
    match result {
        Ok(()) => Ok(Some(true)),
        Err(SessionError::Refused(error)) => match error.code() {
            ErrorCode::Session(code) if KEY_REJECTED.contains(&code) => Ok(Some(false)),
            // The agent or key file failed, but the connection is still usable.
            ErrorCode::Session(-42 | -16 | -48 | -34 | -41) => Ok(None),
            _ if tried.offered >= DISCONNECT_THRESHOLD => Err(DeliveryError::Authenticate {
                user: route.user.clone(),
                host: route.shown(),
                tried: format!("{}; then the server disconnected", tried.summary()),
                why: tried.disconnect_cause(),
            }),
            _ => Err(DeliveryError::Handshake {
                address: route.shown(),
                why: error.message().to_owned(),
            }),
        },
        Err(stop) => Err(DeliveryError::Handshake {
            address: route.shown(),
            why: stop.to_string(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_depends_on_the_available_keys() {
        let files = |files: &[&str], absent: &[&str], agent| Attempts {
            agent,
            files: files.iter().map(PathBuf::from).collect(),
            absent: absent.iter().map(PathBuf::from).collect(),
            ..Attempts::default()
        };
        for (tried, why) in [
            (files(&[], &[], None), AuthCause::NoKey),
            (files(&[], &[], Some(0)), AuthCause::NoKey),
            (files(&["/k/a"], &[], Some(0)), AuthCause::Rejected),
            (files(&["/k/a"], &[], None), AuthCause::Rejected),
            (files(&["/k/a"], &[], Some(2)), AuthCause::Rejected),
            (files(&["/k/a"], &[], Some(6)), AuthCause::Rejected),
            (files(&["/k/a"], &[], Some(7)), AuthCause::TooManyKeys),
            (files(&[], &["/k/d"], Some(2)), AuthCause::MissingFile),
        ] {
            assert_eq!(tried.why(), why, "{}", tried.summary());
        }
        // An early disconnect means that too many keys were offered.
        let hung_up = |agent| files(&["/k/a"], &[], agent).disconnect_cause();
        assert_eq!(hung_up(Some(3)), AuthCause::TooManyKeys);
        assert_eq!(hung_up(None), AuthCause::Rejected);
        insta::assert_snapshot!(Attempts::default().summary(), @"no SSH agent is available; no key file was found in ~/.ssh");
    }

    #[test]
    fn the_summary_lists_every_attempt() {
        let tried = Attempts {
            agent: Some(2),
            has_agent_certificate: false,
            silent: None,
            files: vec!["/k/a".into()],
            absent: vec!["./../k/d".into()],
            encrypted: vec!["/k/b".into()],
            unusable: vec!["/k/c: permission denied".into()],
            offered: 3,
        };
        let silent = Attempts {
            silent: Some("/run/agent".into()),
            ..Attempts::default()
        };
        assert_eq!(silent.why(), AuthCause::AgentTimeout);
        insta::assert_snapshot!(silent.summary(), @"the agent at /run/agent did not answer in time");
        insta::assert_snapshot!(tried.summary(), @"tried 2 agent keys; tried /k/a; /k/b has a passphrase; ../k/d does not exist; /k/c: permission denied");
    }
}
