//! SSH authentication: agent keys first, then unencrypted key files, then encrypted ones.

use std::time::Instant;

use super::agent::{AgentOutcome, Agents};
use super::attempts::{Attempts, accepted};
use super::connection::Connection;
use super::passphrase::{Passphrases, UnlockOutcome};
use super::route::Route;
use crate::delivery::error::DeliveryError;
use crate::delivery::ssh_files::{KeyFile, inspect_key};

/// Authenticates a connection whose host key is verified. Returns it with the deadline, extended by the time spent at
/// prompts. `reconnect` replaces a connection that an unresponsive agent blocks.
pub(super) fn authenticate(
    mut connection: Connection,
    route: &Route,
    (agents, passphrases): (&Agents, &Passphrases),
    mut deadline: Instant,
    reconnect: impl FnOnce() -> Result<Connection, DeliveryError>,
) -> Result<(Connection, Instant), DeliveryError> {
    let mut tried = Attempts::default();
    if let Some(socket) = &route.agent {
        let is_last = !route.identities.iter().any(|file| file.exists());
        match agents.ask(socket, connection, route, deadline, is_last)? {
            AgentOutcome::Answered(answered) => {
                (connection, tried) = (answered.connection, answered.tried);
                if answered.authenticated? {
                    return Ok((connection, deadline));
                }
            }
            AgentOutcome::Silent(left) => {
                tried.silent = Some(socket.clone());
                connection = match left {
                    Some(connection) => connection,
                    None if is_last => return Err(tried.refused(route)),
                    None => reconnect().map_err(|error| {
                        tried.unusable.push(format!("and then {error}"));
                        tried.refused(route)
                    })?,
                };
            }
        }
    }
    if files(&connection, route, deadline, &mut tried)? {
        return Ok((connection, deadline));
    }
    for file in tried.encrypted.clone() {
        let left = deadline.saturating_duration_since(Instant::now());
        let unlocked = passphrases.unlock(&file, |passphrase| {
            deadline = Instant::now() + left;
            let result = connection.drive(deadline, || {
                let passphrase = Some(passphrase.expose());
                connection
                    .session
                    .userauth_pubkey_file(&route.user, None, &file, passphrase)
            });
            accepted(result, route, &tried)
        })?;
        match unlocked {
            UnlockOutcome::Tried(true) => return Ok((connection, deadline)),
            UnlockOutcome::Tried(false) => {
                tried.offered = tried.offered.saturating_add(1);
                tried.encrypted.retain(|other| *other != file);
                tried.files.push(file);
            }
            UnlockOutcome::Wrong => {
                return Err(DeliveryError::WrongPassphrase {
                    user: route.user.clone(),
                    host: route.shown(),
                    file: file.display().to_string(),
                });
            }
            UnlockOutcome::NotEntered => {}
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
    let feature = if tried.has_agent_certificate {
        Some("the certificate in the SSH agent".to_owned())
    } else {
        other_method(&connection, route, deadline)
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
fn other_method(connection: &Connection, route: &Route, deadline: Instant) -> Option<String> {
    if route.other_methods.is_empty() {
        return None;
    }
    let offered = connection
        .drive(deadline, || connection.session.auth_methods(&route.user))
        .ok()?;
    let method = offered
        .split(',')
        .find(|method| route.other_methods.contains(method))?;
    Some(format!("{method} authentication"))
}

fn files(
    connection: &Connection,
    route: &Route,
    deadline: Instant,
    tried: &mut Attempts,
) -> Result<bool, DeliveryError> {
    for file in &route.identities {
        match inspect_key(file) {
            KeyFile::Absent => {
                if route.identities_named {
                    tried.absent.push(file.clone());
                }
                continue;
            }
            KeyFile::Encrypted => {
                tried.encrypted.push(file.clone());
                continue;
            }
            KeyFile::Unreadable(why) => {
                tried.unusable.push(format!("{}: {why}", file.display()));
                continue;
            }
            KeyFile::None => {}
        }
        let result = connection.drive(deadline, || {
            connection
                .session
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
                    "{} is a public key, but a private key is required",
                    file.display()
                ),
                _ => format!("{} is not a usable private key", file.display()),
            }),
        }
    }
    Ok(false)
}
