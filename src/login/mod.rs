//! Logs in to a server of a built-in kind, as a client with a binding would. No login changes data.
//!
//! The caller supplies the connection and its deadline.

mod binding;
mod client_tls;
mod handshake;

pub(crate) use self::client_tls::Client;
pub(crate) use self::handshake::{
    Encryption, Login, LoginError, LoginErrorKind, LoginResult, Protocol, Transport, log_in,
};
