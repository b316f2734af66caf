//! Reads the settings of a login from the entries of a binding.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;

use super::handshake::Encryption;
use super::{Client, Login, LoginErrorKind, LoginResult, Protocol};
use crate::types::Secret;

/// These give the client another address or a certificate of its own.
const UNSUPPORTED_PARAMETERS: &[&str] = &[
    "host",
    "hostaddr",
    "port",
    "socket",
    "socketPath",
    "unix_socket",
    "sslcert",
    "ssl-cert",
    "ssl_cert",
    "ssl_certfile",
];

impl Protocol {
    pub fn of_kind(kind: &str) -> Option<Self> {
        match kind {
            "postgresql" => Some(Self::Postgresql),
            "mysql" => Some(Self::Mysql),
            "redis" => Some(Self::Redis),
            "rabbitmq" => Some(Self::Amqp),
            _ => None,
        }
    }

    pub(super) fn is_sql(self) -> bool {
        matches!(self, Self::Postgresql | Self::Mysql)
    }
}

impl Login {
    /// The login that any local user can try: the administrator's, with the password that a new server has.
    pub fn of_stranger(protocol: Protocol, port: u16, has_tls: bool) -> Self {
        let (username, password, database) = match protocol {
            Protocol::Postgresql => ("postgres", "", "postgres"),
            Protocol::Mysql => ("root", "", ""),
            Protocol::Redis => ("default", "", ""),
            Protocol::Amqp => ("guest", "guest", "/"),
        };
        Self {
            protocol,
            host: "127.0.0.1".to_owned(),
            port,
            username: username.to_owned(),
            password: Secret::new(password.to_owned()),
            database: database.to_owned(),
            prefix: String::new(),
            encryption: if has_tls {
                Encryption::Unverified
            } else {
                Encryption::Disabled
            },
            // An operator may have taken the commands from Redis's default user instead.
            tests_writes: protocol == Protocol::Redis,
        }
    }

    pub fn of_binding(entries: &BTreeMap<&str, &str>, client: &Client<'_>) -> LoginResult<Self> {
        let entry = |name: &str| entries.get(name).copied().unwrap_or_default();
        let invalid = |name| LoginErrorKind::Untested.with(format!("its binding has no `{name}`"));
        let protocol = Protocol::of_kind(entry("type")).ok_or_else(|| invalid("type"))?;
        let url = Url::parse(entry("uri")).ok_or_else(|| invalid("uri"))?;
        if url.parameter(UNSUPPORTED_PARAMETERS).is_some() {
            let cause = "its `query` sets another address or a client certificate";
            return Err(LoginErrorKind::Untested.with(cause));
        }
        Ok(Self {
            protocol,
            host: entry("host").to_owned(),
            port: entry("port").parse().map_err(|_| invalid("port"))?,
            username: entry("username").to_owned(),
            password: Secret::new(entry("password").to_owned()),
            prefix: entry("prefix").to_owned(),
            encryption: client.encryption(protocol, entries, &url),
            database: url.path,
            tests_writes: false,
        })
    }
}

/// A URL that grid has rendered.
pub(super) struct Url<'a> {
    pub scheme: &'a str,
    path: String,
    query: BTreeMap<&'a str, String>,
}

impl<'a> Url<'a> {
    pub fn parse(text: &'a str) -> Option<Self> {
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let (scheme, rest) = text.split_once("://")?;
        let (location, query) = rest.split_once('?').unwrap_or((rest, ""));
        let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        Some(Self {
            scheme,
            path: decode(location.split_once('/').map_or("", |(_, path)| path)),
            query: pairs.map(|(name, value)| (name, decode(value))).collect(),
        })
    }

    pub fn parameter(&self, names: &[&str]) -> Option<&str> {
        let value = names.iter().find_map(|name| self.query.get(*name));
        value.map(String::as_str)
    }
}
