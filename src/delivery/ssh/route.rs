//! How a machine is reached, and what leads there.

use std::path::PathBuf;
use std::time::Duration;

use super::algorithms::Algorithms;

/// How a machine is reached.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Route {
    /// As the declaration names it.
    pub name: String,
    /// A name or an address, without brackets.
    pub host: String,
    pub port: u16,
    pub user: String,
    /// What its keys are known under instead of its name and port.
    pub alias: Option<String>,
    /// The socket of the agent to ask.
    pub agent: Option<PathBuf>,
    /// Key files to offer, in order.
    pub identities: Vec<PathBuf>,
    /// Whether the declaration or the configuration names these files, so that each ought to be there.
    pub identities_named: bool,
    /// Nothing of the agent's but these.
    pub identities_only: bool,
    /// Where host keys stand, in order.
    pub known_hosts: Vec<PathBuf>,
    pub connect_timeout: Option<Duration>,
    /// How often a machine that says nothing is asked whether it lives.
    pub alive: Option<Duration>,
    /// After how many such questions without an answer it is taken as gone.
    pub alive_count: Option<u32>,
    /// The child that leads there.
    pub proxy: Option<Proxy>,
    pub algorithms: Algorithms,
    /// `AddressFamily`: whether addresses must be IPv6 or must not be. `None` allows both.
    pub ipv6: Option<bool>,
    /// Enabled authentication methods that libssh2 lacks.
    pub other_methods: Vec<&'static str>,
}

/// A child that leads to a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Proxy {
    /// ProxyCommand, as written.
    Command(String),
    /// ProxyJump: by way of these hosts, in order.
    Jump(Vec<String>),
}

impl Proxy {
    /// What ProxyCommand says, which `ssh` takes as it is written; `None`: nothing is between.
    pub(super) fn command(value: &str) -> Option<Self> {
        let command = value.trim();
        (!command.eq_ignore_ascii_case("none")).then(|| Self::Command(command.to_owned()))
    }

    /// What ProxyJump says; `None`: nothing is between.
    pub(super) fn jump(value: &str) -> Option<Self> {
        let hosts = value.split('#').next().unwrap_or_default();
        let hosts = hosts.trim().trim_matches('"');
        let list = || hosts.split(',').map(|host| host.trim().to_owned());
        (!hosts.eq_ignore_ascii_case("none")).then(|| Self::Jump(list().collect()))
    }

    /// For error messages. A command is not shown, since it may hold a password.
    pub(super) fn shown(&self) -> String {
        match self {
            Self::Command(_) => "ProxyCommand".to_owned(),
            Self::Jump(hosts) => format!("ProxyJump {}", hosts.join(",")),
        }
    }
}

impl Route {
    /// As a known_hosts file names the machine.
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

    /// A text with the tokens that ssh's configuration may have for this machine filled in, and those that `more` knows.
    pub(super) fn filled(&self, text: &str, more: impl Fn(char) -> Option<String>) -> String {
        let mut filled = String::new();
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
                    filled.push_str(&value);
                }
                None => filled.push(c),
            }
        }
        filled
    }

    /// For people.
    pub(super) fn shown(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}
