//! A service's `web`: its web process, and its route on the balancers.

use serde::{Deserialize, Serialize};

use super::application::ProcessName;
use crate::types::{MeshName, SecretName, ServiceName};

/// The generated secret with the key of the mesh's ACME account.
pub(crate) const ACME_ACCOUNT: &str = "grid-acme-account";
/// The default of `drain_timeout`.
pub(crate) const DRAIN_SECONDS: u64 = 30;
/// The packages of the hop that `overlap` puts on the service's machines.
pub(crate) const OVERLAP_PACKAGES: [&str; 2] = ["haproxy", "socat"];

/// Part of a version and therefore stored, so this type may only gain optional fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WebProcess {
    /// The process that gets `PORT`. `None` if a socket or another daemon has the port.
    pub process: Option<ProcessName>,
    pub port: u16,
    pub overlap: Option<Overlap>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pages: Option<Pages>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Overlap {
    /// The port of the temporary instance.
    pub port: u16,
    /// The port on which the balancers reach whichever instance serves.
    pub hop_port: u16,
    /// The declared `drain_timeout`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain_seconds: Option<u64>,
}

/// The pages that are part of the check, with the addresses under which this version serves them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pages {
    pub paths: Vec<String>,
    pub domains: Vec<String>,
    pub scheme: String,
}

/// The settings of the generated service that runs on the balancers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Route {
    pub service: ServiceName,
    /// Whether `web.process` is unset.
    pub infers_process: bool,
    /// Whether `web.pages` is unset.
    pub tests_home_page: bool,
    pub hides_credentials: bool,
    /// In lower case, and without characters that need quoting, other than the `*` of a wildcard.
    pub domains: Vec<String>,
    /// `DOMAIN/PREFIX` for each prefix on each domain of the parent.
    pub paths: Vec<String>,
    pub under: Option<Under>,
    pub tls: Tls,
    /// The networks whose `X-Forwarded-*` headers are kept.
    pub proxies: Vec<String>,
    /// Lines for HAProxy's backend.
    pub directives: Vec<String>,
    /// The declared `timeout`.
    pub silence_seconds: Option<u64>,
    /// The declared `drain_timeout`.
    pub drain_seconds: Option<u64>,
}

/// The place of a service within the domains of another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Under {
    pub parent: Box<Route>,
    /// Without a final slash, or characters that need quoting.
    pub prefixes: Vec<String>,
    pub strips: bool,
}

impl Route {
    /// The route with the domains, the certificates and the proxies: the parent, or else this one.
    pub fn origin(&self) -> &Self {
        self.under.as_ref().map_or(self, |under| &*under.parent)
    }

    /// Whether a declared rule answers with `status` in place of the servers, for all requests or all but some.
    pub fn answers_with(&self, status: u16) -> bool {
        let status = status.to_string();
        self.directives.iter().any(|line| {
            let quote = line.chars().find(|c| ['"', '\''].contains(c));
            let unquoted = line.split(quote.unwrap_or('"')).step_by(2);
            let words: Vec<_> = unquoted.flat_map(str::split_whitespace).collect();
            let after = |key| words.iter().skip_while(move |word| **word != key).nth(1);
            matches!(words.as_slice(), ["http-request", "return" | "deny", ..])
                && (after("status").or(after("deny_status"))).is_some_and(|code| *code == status)
                && after("if").is_none_or(|condition| condition.starts_with('!'))
        })
    }

    /// The domains and paths, each of which has one route.
    pub fn claims(&self) -> impl Iterator<Item = &String> {
        self.domains.iter().chain(&self.paths)
    }

    pub fn urls(&self) -> Vec<String> {
        let scheme = self.scheme();
        self.claims()
            .map(|claim| format!("{scheme}://{claim}"))
            .collect()
    }

    /// The hosts for grid's own requests: the exact names, and then an invented one for each wildcard.
    pub fn hosts(&self) -> Vec<String> {
        let mut domains: Vec<_> = self.origin().domains.iter().collect();
        domains.sort_by_key(|domain| is_wildcard(domain));
        domains
            .iter()
            .map(|domain| domain.replace('*', "grid-probe"))
            .collect()
    }

    pub fn strips(&self) -> bool {
        self.under.as_ref().is_some_and(|under| under.strips)
    }

    pub fn has_directive(&self, keyword: &str) -> bool {
        self.directives
            .iter()
            .any(|line| line.split_whitespace().next() == Some(keyword))
    }

    /// The scheme by which visitors arrive. Another proxy is taken to serve HTTPS.
    pub fn scheme(&self) -> &'static str {
        let origin = self.origin();
        if origin.tls == Tls::None && origin.proxies.is_empty() {
            "http"
        } else {
            "https"
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Tls {
    /// Neither value has a quote.
    Acme {
        directory: String,
        email: String,
    },
    Declared {
        certificate: SecretName,
        key: SecretName,
    },
    None,
}

/// Whether a line of `haproxy` has a condition on the path.
pub(crate) fn tests_path(line: &str) -> bool {
    line.split_whitespace().any(|word| {
        let fetch = word.split(['_', ',']).next();
        matches!(fetch, Some("path" | "pathq" | "url" | "base" | "baseq"))
    })
}

pub(crate) fn is_wildcard(domain: &str) -> bool {
    domain.starts_with("*.")
}

/// The name of a service's route and backend, which is unique on a machine.
pub(crate) fn route_key(mesh: &MeshName, service: &ServiceName) -> String {
    format!("{mesh}.{service}")
}
