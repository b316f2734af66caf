//! The resolved SSH connection parameters of a machine.

use std::path::PathBuf;
use std::time::Duration;

use super::algorithms::Algorithms;
use super::setting::Proxy;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Route {
    /// The host as written in the declaration.
    pub name: String,
    /// A name or an address, without brackets.
    pub host: String,
    pub port: u16,
    pub user: String,
    /// `HostKeyAlias`.
    pub alias: Option<String>,
    /// The SSH agent's socket.
    pub agent: Option<PathBuf>,
    /// Key files to offer, in order.
    pub identities: Vec<PathBuf>,
    /// Whether the key files are configured explicitly, so that a missing one is reported.
    pub identities_named: bool,
    /// `IdentitiesOnly`.
    pub identities_only: bool,
    pub known_hosts: Vec<PathBuf>,
    pub connect_timeout: Option<Duration>,
    /// `ServerAliveInterval`.
    pub keepalive: Option<Duration>,
    /// `ServerAliveCountMax`.
    pub max_unanswered: Option<u32>,
    pub proxy: Option<Proxy>,
    pub algorithms: Algorithms,
    /// `AddressFamily`: whether addresses must be IPv6 or must not be. `None` allows both.
    pub ipv6: Option<bool>,
    /// Enabled authentication methods that libssh2 lacks.
    pub other_methods: Vec<&'static str>,
}

impl Route {
    /// The machine's name in known_hosts.
    pub(super) fn known_as(&self) -> String {
        if let Some(alias) = &self.alias {
            return alias.to_lowercase();
        }
        let host = self.host.to_lowercase();
        if self.port == 22 {
            host
        } else {
            format!("[{host}]:{}", self.port)
        }
    }

    /// The route under which known_hosts has an entry without a port.
    pub(super) fn without_port(&self) -> Self {
        Self {
            port: 22,
            ..self.clone()
        }
    }

    /// Expands ssh_config's `%` tokens. `more` supplies additional ones.
    pub(super) fn expand(&self, text: &str, more: impl Fn(char) -> Option<String>) -> String {
        let mut expanded = String::new();
        let mut letters = text.chars();
        while let Some(c) = letters.next() {
            let token = letters.clone().next().filter(|_| c == '%');
            let value = token.and_then(|token| match token {
                'h' => Some(self.host.clone()),
                'n' => Some(self.name.clone()),
                'p' => Some(self.port.to_string()),
                'r' => Some(self.user.clone()),
                '%' => Some('%'.to_string()),
                other => more(other),
            });
            match value {
                Some(value) => {
                    letters.next();
                    expanded.push_str(&value);
                }
                None => expanded.push(c),
            }
        }
        expanded
    }

    /// `host:port`, for messages.
    pub(super) fn shown(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}
