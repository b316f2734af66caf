//! Logs in to a server of a built-in kind, as a client with a binding would. No login changes data.
//!
//! The caller supplies the connection and its deadline. The fuzz target compiles this module on its own.

mod amqp;
mod binding;
mod channel;
mod error;
mod mysql;
mod postgresql;
mod redis;
mod tls;

pub(crate) use self::binding::{Login, Protocol};
use self::channel::Channel;
pub(crate) use self::channel::Transport;
pub(crate) use self::error::{LoginError, LoginErrorKind, LoginResult};
use self::tls::Encryption;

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
