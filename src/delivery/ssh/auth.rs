//! Logging in: what the agent holds, then key files, and last those with a passphrase.

use std::path::{Path, PathBuf};
use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ssh2::ErrorCode;

use super::super::error::{AuthCause, DeliveryError, absent};
use super::agent::{Agents, Asked};
use super::config::bounded;
use super::passphrase::{Passphrases, Unlocked};
use super::route::Route;
use super::wire::{Stop, Wire};

/// `LIBSSH2_ERROR_AUTHENTICATION_FAILED`, `_PUBLICKEY_UNVERIFIED`: the machine does not want this key; perhaps the next.
const NOT_THIS: [i32; 2] = [-18, -19];
/// A machine that hangs up after so many keys did it because of them, and would again.
const PATIENCE: usize = 3;
/// From so many keys of an agent on, sshd hung up before the last (its MaxAuthTries is 6), which libssh2 tells as one refused.
const FULL: usize = 7;

/// Logs in on a connection whose host key was judged. Returns it, and the deadline, put off by what a person took to answer.
/// `again` makes another such connection, where an agent has kept this one.
///
/// # Errors
/// When nothing is accepted, or the connection breaks.
pub(super) fn log_in(
    mut wire: Wire,
    route: &Route,
    (agents, passphrases): (&Agents, &Passphrases),
    mut deadline: Instant,
    again: impl FnOnce() -> Result<Wire, DeliveryError>,
) -> Result<(Wire, Instant), DeliveryError> {
    let mut tried = Tried::default();
    if let Some(socket) = &route.agent {
        let is_last = !route.identities.iter().any(|file| file.exists());
        match agents.ask(socket, wire, route, deadline, is_last)? {
            Asked::Answered(answered) => {
                (wire, tried) = (answered.wire, answered.tried);
                if answered.is_let_in? {
                    return Ok((wire, deadline));
                }
            }
            Asked::Silent(left) => {
                tried.silent = Some(socket.clone());
                wire = match left {
                    Some(wire) => wire,
                    None if is_last => return Err(tried.refused(route)),
                    None => again().map_err(|error| {
                        tried.unusable.push(format!("and then {error}"));
                        tried.refused(route)
                    })?,
                };
            }
        }
    }
    if files(&wire, route, deadline, &mut tried)? {
        return Ok((wire, deadline));
    }
    for file in tried.encrypted.clone() {
        let left = deadline.saturating_duration_since(Instant::now());
        let unlocked = passphrases.unlock(&file, |passphrase| {
            deadline = Instant::now() + left;
            let result = wire.drive(deadline, || {
                let passphrase = Some(passphrase.expose());
                wire.session
                    .userauth_pubkey_file(&route.user, None, &file, passphrase)
            });
            accepted(result, route, &tried)
        })?;
        match unlocked {
            Unlocked::Tried(true) => return Ok((wire, deadline)),
            Unlocked::Tried(false) => {
                tried.offered = tried.offered.saturating_add(1);
                tried.encrypted.retain(|other| *other != file);
                tried.files.push(file);
            }
            Unlocked::Wrong => {
                return Err(DeliveryError::WrongPassphrase {
                    user: route.user.clone(),
                    host: route.shown(),
                    file: file.display().to_string(),
                });
            }
            Unlocked::Unasked => {}
        }
    }
    if let (Some(file), 0, None) = (tried.encrypted.first(), tried.offered, &tried.silent) {
        return Err(DeliveryError::EncryptedKey {
            user: route.user.clone(),
            host: route.shown(),
            file: file.display().to_string(),
        });
    }
    let refused = tried.refused(route);
    let feature = match tried.has_agent_certificate {
        true => Some("the certificate in the SSH agent".to_owned()),
        false => other_method(&wire, route, deadline),
    };
    Err(with_credential(refused, feature))
}

/// Adds a credential that libssh2 could not offer to an authentication failure.
pub(super) fn with_credential(error: DeliveryError, feature: Option<String>) -> DeliveryError {
    match (&error, feature) {
        (DeliveryError::Authenticate { .. }, Some(feature)) => {
            DeliveryError::UnsupportedCredential {
                failure: error.to_string(),
                feature,
            }
        }
        _ => error,
    }
}

/// A method that the configuration enables and the server offers, but libssh2 lacks.
fn other_method(wire: &Wire, route: &Route, deadline: Instant) -> Option<String> {
    if route.other_methods.is_empty() {
        return None;
    }
    let offered = wire
        .drive(deadline, || wire.session.auth_methods(&route.user))
        .ok()?;
    let method = offered
        .split(',')
        .find(|method| route.other_methods.contains(method))?;
    Some(format!("{method} authentication"))
}

/// Whether a private key file is encrypted.
pub(in crate::delivery) fn has_passphrase(file: &Path) -> bool {
    lock_of(file) == Lock::Encrypted
}

/// What was tried to be let in.
#[derive(Default)]
pub(super) struct Tried {
    /// So many keys of the agent; `None`: there is no agent.
    pub agent: Option<usize>,
    /// libssh2 can sign with only some types of certificate.
    pub has_agent_certificate: bool,
    /// The socket of an agent that did not answer.
    silent: Option<PathBuf>,
    files: Vec<PathBuf>,
    /// Those that are named, and not there.
    absent: Vec<PathBuf>,
    encrypted: Vec<PathBuf>,
    unusable: Vec<String>,
    /// How many keys the machine was offered.
    pub offered: usize,
}

impl Tried {
    fn refused(&self, route: &Route) -> DeliveryError {
        DeliveryError::Authenticate {
            user: route.user.clone(),
            host: route.shown(),
            tried: self.told(),
            why: self.why(),
        }
    }

    fn told(&self) -> String {
        let mut parts = vec![match (&self.silent, self.agent) {
            (Some(socket), _) => {
                format!("the agent at {} did not answer in time", socket.display())
            }
            (None, None) => "there is no agent".to_owned(),
            (None, Some(0)) => "the agent has no matching key".to_owned(),
            (None, Some(1)) => "a key of the agent was tried".to_owned(),
            (None, Some(n)) => format!("{n} keys of the agent were tried"),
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
        } else if self.agent.is_some_and(|keys| keys >= FULL) {
            AuthCause::TooManyKeys
        } else if self.agent.unwrap_or(0) == 0 && self.files.is_empty() && self.encrypted.is_empty()
        {
            AuthCause::NoKey
        } else {
            AuthCause::Rejected
        }
    }

    /// The same, where the machine hung up before all were tried.
    fn why_hung_up(&self) -> AuthCause {
        match self.why() {
            AuthCause::Rejected if self.agent.is_some_and(|keys| keys > 0) => {
                AuthCause::TooManyKeys
            }
            why => why,
        }
    }
}

/// What became of one key.
pub(super) fn accepted(
    result: Result<(), Stop>,
    route: &Route,
    tried: &Tried,
) -> Result<Option<bool>, DeliveryError> {
    match result {
        Ok(()) => Ok(Some(true)),
        Err(Stop::Refused(error)) => match error.code() {
            ErrorCode::Session(code) if NOT_THIS.contains(&code) => Ok(Some(false)),
            // The agent, or the file, cannot be used; the connection is well.
            ErrorCode::Session(-42 | -16 | -48 | -34 | -41) => Ok(None),
            _ if tried.offered >= PATIENCE => Err(DeliveryError::Authenticate {
                user: route.user.clone(),
                host: route.shown(),
                tried: format!("{}; then the server disconnected", tried.told()),
                why: tried.why_hung_up(),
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

fn files(
    wire: &Wire,
    route: &Route,
    deadline: Instant,
    tried: &mut Tried,
) -> Result<bool, DeliveryError> {
    for file in &route.identities {
        match lock_of(file) {
            Lock::Absent => {
                if route.identities_named {
                    tried.absent.push(file.clone());
                }
                continue;
            }
            Lock::Encrypted => {
                tried.encrypted.push(file.clone());
                continue;
            }
            Lock::Unreadable(why) => {
                tried.unusable.push(format!("{}: {why}", file.display()));
                continue;
            }
            Lock::None => {}
        }
        let result = wire.drive(deadline, || {
            wire.session
                .userauth_pubkey_file(&route.user, None, file, None)
        });
        match accepted(result, route, tried)? {
            Some(true) => return Ok(true),
            Some(false) => {
                tried.offered = tried.offered.saturating_add(1);
                tried.files.push(file.clone());
            }
            None => tried.unusable.push(match file.extension() {
                Some(end) if end == "pub" => format!(
                    "{} is a public key, name the private one beside it",
                    file.display()
                ),
                _ => format!("{} is not a usable private key", file.display()),
            }),
        }
    }
    Ok(false)
}

#[derive(Debug, PartialEq, Eq)]
enum Lock {
    Absent,
    None,
    Encrypted,
    Unreadable(String),
}

fn lock_of(path: &Path) -> Lock {
    match bounded(path) {
        Ok(text) if is_encrypted(&String::from_utf8_lossy(&text)) => Lock::Encrypted,
        Ok(_) => Lock::None,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Lock::Absent,
        Err(error) => Lock::Unreadable(error.to_string()),
    }
}

/// Whether a private key in PEM has a passphrase: the old formats say so; in OpenSSH's own, the name of the cipher follows
/// the magic bytes.
fn is_encrypted(text: &str) -> bool {
    if text.contains("ENCRYPTED") {
        return true;
    }
    let body: String = text
        .lines()
        .skip_while(|line| !line.starts_with("-----BEGIN OPENSSH"))
        .skip(1)
        .take_while(|line| !line.starts_with('-'))
        .collect();
    let Ok(bytes) = STANDARD.decode(body) else {
        return false;
    };
    bytes
        .strip_prefix(b"openssh-key-v1\0")
        .is_some_and(|rest| !rest.starts_with(b"\0\0\0\x04none"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_with_a_passphrase_is_told_from_one_without() {
        let openssh = |cipher: &[u8]| {
            let length = u8::try_from(cipher.len()).unwrap();
            let bytes = [b"openssh-key-v1\0\0\0\0".as_slice(), &[length], cipher].concat();
            format!(
                "-----BEGIN OPENSSH PRIVATE KEY-----\n{}\n-----END OPENSSH PRIVATE KEY-----\n",
                STANDARD.encode(bytes)
            )
        };
        assert!(!is_encrypted(&openssh(b"none")));
        assert!(is_encrypted(&openssh(b"aes256-ctr")));
        assert!(is_encrypted("-----BEGIN ENCRYPTED PRIVATE KEY-----\n"));
        assert!(is_encrypted("Proc-Type: 4,ENCRYPTED\n"));
        assert!(!is_encrypted("-----BEGIN PRIVATE KEY-----\nMC4C\n"));
    }

    #[test]
    fn what_to_do_about_a_login_depends_on_what_there_was_to_try() {
        let files = |files: &[&str], absent: &[&str], agent| Tried {
            agent,
            files: files.iter().map(PathBuf::from).collect(),
            absent: absent.iter().map(PathBuf::from).collect(),
            ..Tried::default()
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
            assert_eq!(tried.why(), why, "{}", tried.told());
        }
        // Whoever hangs up early had enough of them.
        let hung_up = |agent| files(&["/k/a"], &[], agent).why_hung_up();
        assert_eq!(hung_up(Some(3)), AuthCause::TooManyKeys);
        assert_eq!(hung_up(None), AuthCause::Rejected);
        insta::assert_snapshot!(Tried::default().told(), @"there is no agent; no key file was found in ~/.ssh");
    }

    #[test]
    fn what_was_tried_is_told() {
        let tried = Tried {
            agent: Some(2),
            has_agent_certificate: false,
            silent: None,
            files: vec!["/k/a".into()],
            absent: vec!["./../k/d".into()],
            encrypted: vec!["/k/b".into()],
            unusable: vec!["/k/c: permission denied".into()],
            offered: 3,
        };
        let silent = Tried {
            silent: Some("/run/agent".into()),
            ..Tried::default()
        };
        assert_eq!(silent.why(), AuthCause::AgentTimeout);
        insta::assert_snapshot!(silent.told(), @"the agent at /run/agent did not answer in time");
        insta::assert_snapshot!(tried.told(), @"2 keys of the agent were tried; tried /k/a; /k/b has a passphrase; ../k/d does not exist; /k/c: permission denied");
    }
}
