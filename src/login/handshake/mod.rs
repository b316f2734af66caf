//! The handshakes of the built-in kinds. The fuzz target compiles this module on its own.

mod amqp;
mod channel;
mod error;
mod mysql;
mod postgresql;
mod redis;
mod tls;

use self::channel::Channel;
pub(crate) use self::channel::Transport;
pub(crate) use self::error::{LoginError, LoginErrorKind, LoginResult};
pub(crate) use self::tls::{Authorities, Encryption, NameCheck};
use crate::types::Secret;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    Postgresql,
    Mysql,
    Redis,
    Amqp,
}

#[derive(Debug, Clone)]
pub(crate) struct Login {
    pub protocol: Protocol,
    pub host: String,
    pub port: u16,
    pub username: String,
    pub password: Secret,
    /// The database or virtual host. Empty for Redis's default database.
    pub database: String,
    /// The start of the keys that a Redis account may use.
    pub prefix: String,
    pub encryption: Encryption,
    /// Whether a server that refuses writes is an error.
    pub tests_writes: bool,
}

/// Logs in and out.
pub(crate) fn log_in(login: &Login, transport: &mut dyn Transport) -> LoginResult {
    let first = attempt(login, &login.encryption, transport);
    match &first {
        // Like libpq with `sslmode=prefer`.
        Err(error)
            if login.encryption == Encryption::Preferred
                && matches!(error.kind, LoginErrorKind::Tls | LoginErrorKind::Address) =>
        {
            attempt(login, &Encryption::Disabled, transport)
        }
        Err(error) if error.kind == LoginErrorKind::Tls => {
            let mut relaxed = login.encryption.clone();
            match &mut relaxed {
                Encryption::Verified { name_check, .. } if *name_check == NameCheck::Python => {
                    *name_check = NameCheck::Strict
                }
                _ => return first,
            }
            attempt(login, &relaxed, transport)?;
            let cause = format!("Python 3.13 and later would refuse it: {}", error.message);
            Err(LoginErrorKind::Unverified.with(cause))
        }
        _ => first,
    }
}

fn attempt(login: &Login, encryption: &Encryption, transport: &mut dyn Transport) -> LoginResult {
    let tls = tls::Client::new(login, encryption, transport)?;
    transport.connect(&login.host, login.port)?;
    let channel = Channel::new(transport);
    match login.protocol {
        Protocol::Postgresql => postgresql::log_in(login, channel, tls),
        Protocol::Mysql => mysql::log_in(login, channel, tls),
        Protocol::Redis => redis::log_in(login, channel.encrypted(tls)?),
        Protocol::Amqp => amqp::log_in(login, channel.encrypted(tls)?),
    }
}
