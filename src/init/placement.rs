//! The machines and domains of a new declaration, from the flags or else from Kamal's file.

use std::collections::BTreeMap;

use super::formats::kamal::Kamal;
use crate::mesh::corrections::{list, string};
use crate::mesh::is_domain;

/// The limit of `web.domains`.
const MAX_DOMAINS: usize = 40;
const MAX_HOSTS: usize = 200;

/// The validated values of `--host`, `--domain` and `--recipe`.
#[derive(Clone, Copy)]
pub(crate) struct Flags<'a> {
    pub login: Option<&'a str>,
    pub domain: Option<&'a str>,
    pub recipe: Option<&'a str>,
}

#[derive(Default)]
pub(crate) struct Placement {
    user: String,
    port: Option<u16>,
    /// The application's machines.
    pub hosts: Vec<String>,
    /// The machine of each provider, by its service's name. The default is the application's first.
    providers: BTreeMap<&'static str, String>,
    pub domains: Vec<String>,
}

fn split_login(text: &str) -> (&str, &str) {
    text.split_once('@').unwrap_or(("root", text))
}

fn is_host(host: &str) -> bool {
    is_domain(host) || host.parse::<std::net::IpAddr>().is_ok()
}

/// Whether `text` has the form `[USER@]HOST`.
pub(crate) fn is_login(text: &str) -> bool {
    let (user, host) = split_login(text);
    user.starts_with(|c| c != '-')
        && user
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
        && is_host(host)
}

impl Placement {
    /// The result may be incomplete: see [`Self::missing_flags`].
    pub(super) fn new(flags: Flags<'_>, kamal: Option<&Kamal>) -> Self {
        let mut placement = kamal.map(Self::of_kamal).unwrap_or_default();
        if let Some(login) = flags.login {
            placement.replace_hosts(login);
        }
        let stated = kamal.into_iter().flat_map(Kamal::domains);
        placement.domains = match flags.domain {
            Some(domain) => vec![domain.to_owned()],
            None => stated
                .filter(|domain| is_domain(domain))
                .take(MAX_DOMAINS)
                .collect(),
        };
        placement
    }

    fn of_kamal(kamal: &Kamal) -> Self {
        let user = kamal
            .literal("/ssh/user")
            .unwrap_or_else(|| "root".to_owned());
        let is_usable = |host: &&String| is_login(&format!("{user}@{host}"));
        let mut providers = BTreeMap::new();
        for accessory in &kamal.accessories {
            if let Some((kind, host)) = accessory.kind().zip(accessory.hosts.iter().find(is_usable))
            {
                providers.entry(kind.service()).or_insert(host.clone());
            }
        }
        Self {
            hosts: kamal
                .web
                .hosts
                .iter()
                .filter(is_usable)
                .take(MAX_HOSTS)
                .cloned()
                .collect(),
            port: kamal.port("/ssh/port"),
            user,
            providers,
            domains: Vec::new(),
        }
    }

    /// Kamal's SSH settings stay for one of its hosts, and for the host that its file lacks.
    fn replace_hosts(&mut self, login: &str) {
        let (user, host) = split_login(login);
        let is_known = self.hosts.is_empty() || self.hosts.iter().any(|known| known == host);
        if !is_known || login.contains('@') || !is_login(&format!("{}@{host}", self.user)) {
            self.user = user.to_owned();
        }
        self.port = self.port.filter(|_| is_known);
        self.hosts = vec![host.to_owned()];
        self.providers.clear();
    }

    pub fn missing_flags(&self) -> Option<&'static str> {
        match (self.hosts.is_empty(), self.domains.is_empty()) {
            (true, true) => Some("--host and --domain"),
            (true, false) => Some("--host"),
            (false, true) => Some("--domain"),
            (false, false) => None,
        }
    }

    pub fn domain(&self) -> &str {
        self.domains.first().map_or("", String::as_str)
    }

    /// The name and address of each machine, starting with the application's.
    fn nodes(&self) -> Vec<(String, &String)> {
        let mut nodes = Vec::new();
        for host in self.hosts.iter().chain(self.providers.values()) {
            if nodes.is_empty() {
                nodes.push(("box".to_owned(), host));
            } else if nodes.iter().all(|(_, other)| *other != host) {
                nodes.push((format!("box{}", nodes.len() + 1), host));
            }
        }
        nodes
    }

    pub fn addresses(&self) -> Vec<&String> {
        self.nodes().into_iter().map(|(_, host)| host).collect()
    }

    pub fn node_tables(&self) -> Vec<String> {
        let port = self
            .port
            .map(|port| format!("port = {port}\n"))
            .unwrap_or_default();
        let user = &self.user;
        let sudo = match user.as_str() {
            "root" => "  # or your login, with become = \"sudo\"",
            _ => "\nbecome = \"sudo\"",
        };
        let table = |(name, host)| {
            format!(
                "[nodes.{name}]  # a Debian machine that accepts your SSH key\naddress = \"{host}\"\n{port}user = \"{user}\"{sudo}"
            )
        };
        self.nodes().into_iter().map(table).collect()
    }

    pub fn provider_hosts(&self, service: &str) -> &[String] {
        let host = self.providers.get(service).or(self.hosts.first());
        host.map(std::slice::from_ref).unwrap_or_default()
    }

    /// The line that assigns a service to `hosts`.
    pub fn assignment(&self, hosts: &[String]) -> String {
        let mut nodes = self.nodes();
        nodes.retain(|(_, host)| hosts.contains(host));
        match nodes.as_slice() {
            [(name, _)] => format!("node = {}", string(name)),
            _ => format!("nodes = {}", list(nodes.iter().map(|(name, _)| name))),
        }
    }
}
