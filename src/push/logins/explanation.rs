//! Judges a failed login, and names the setting that helps.

use super::subject::Outcome;
use crate::delivery::{Failure, StepKind, failure};
use crate::kinds::Endpoint;
use crate::login::LoginErrorKind;
use crate::mesh::{Mesh, Service};
use crate::state::health::BindingId;
use crate::types::{Finding, FindingKind, NodeName, Severity, is_loopback};

/// The command that has tried a login.
#[derive(Debug, Clone, Copy)]
pub(super) enum Tester {
    Push,
    /// Its remedies must deliver no code.
    Probe,
}

#[derive(Debug, Clone)]
pub(super) struct Explanation {
    pub kind: LoginErrorKind,
    pub finding: Finding,
}

impl Explanation {
    /// `None` after a success.
    pub fn of(mesh: &Mesh, id: &BindingId, outcome: &Outcome, tester: Tester) -> Option<Self> {
        let error = outcome.result.as_ref().err()?;
        // Any other consumer may have its own way to the provider, such as a socket or a tunnel.
        let is_run_by_grid = !mesh.application(&id.consumer).run.is_empty();
        let (severity, verb) = match error.kind {
            LoginErrorKind::Untested => (Severity::Note, "has an untested login to"),
            LoginErrorKind::Unverified => (Severity::Warning, "has an untested login to"),
            LoginErrorKind::ReadOnly => (Severity::Fault, "cannot write to"),
            kind if !kind.is_of_connection() => (Severity::Fault, "cannot log in to"),
            _ if is_run_by_grid => (Severity::Fault, "cannot connect to"),
            _ => (Severity::Warning, "cannot connect to"),
        };
        let endpoint = outcome.endpoint.as_ref();
        let place = endpoint.map(|endpoint| format!(" at {}", endpoint.authority()));
        let route = endpoint.zip(mesh.services.get(&id.provider));
        let route = route.map(|(endpoint, provider)| Route {
            mesh,
            node: &id.node,
            provider,
            endpoint,
            is_in_clear: outcome.is_in_clear,
        });
        let mut remedy = route.and_then(|route| route.remedy(error.kind, tester));
        if let Some(remedy) = remedy
            .as_mut()
            .filter(|_| !error.kind.is_refusal() && !mesh.is_callee(&id.provider))
        {
            remedy.push_str(
                "; if the client itself connects, set `test_login = false` in its `consumes`",
            );
        }
        let (provider, place) = (&id.provider, place.unwrap_or_default());
        let cause = format!("{verb} {provider}{place}: {}", error.message);
        let finding = FindingKind::Login.with(severity, cause);
        Some(Self {
            kind: error.kind,
            finding: finding.on(&id.node).of(&id.consumer).with_remedy(remedy),
        })
    }

    pub fn is_fault(&self) -> bool {
        self.finding.severity == Severity::Fault
    }

    /// For a finding that fails no machine.
    pub fn note(&self) -> Finding {
        let mut finding = self.finding.clone().with_subject();
        finding.severity = finding.severity.max(Severity::Warning);
        finding
    }

    pub fn failure(&self) -> Failure {
        Failure {
            service: self.finding.service.clone(),
            hint: self.finding.remedy.clone(),
            ..failure(StepKind::Check, &self.finding.message)
        }
    }
}

/// The way from a consumer's machine to a provider.
struct Route<'a> {
    mesh: &'a Mesh,
    node: &'a NodeName,
    provider: &'a Service,
    endpoint: &'a Endpoint,
    is_in_clear: bool,
}

impl Route<'_> {
    fn remedy(&self, kind: LoginErrorKind, tester: Tester) -> Option<String> {
        let (node, name, endpoint) = (self.node, &self.provider.name, self.endpoint);
        let is_opened = self.provider.setup.listener.is_some();
        let provides = self.provider.provides.as_ref();
        let has_tls = provides.is_some_and(|provides| provides.tls);
        let servers = self
            .provider
            .nodes
            .iter()
            .map(NodeName::as_str)
            .collect::<Vec<_>>()
            .join(" ");
        let flag = match tester {
            Tester::Push => "",
            Tester::Probe => " --keep-versions",
        };
        Some(match kind {
            LoginErrorKind::Unresolved => {
                format!("set `host` in `provides` of {name} to an address that {node} knows")
            }
            LoginErrorKind::NoListener if self.ends_on_wrong_machine() => {
                format!("{name} is on another machine, so remove `host` from its `provides`")
            }
            LoginErrorKind::NoListener
                if self.provider.traits().is_callee && !self.stays_on_machine() =>
            {
                format!(
                    "if {name} is down, `grid push {servers}{flag}` starts it; otherwise make it listen on {}",
                    endpoint.authority()
                )
            }
            LoginErrorKind::NoListener => format!(
                "start the server of {name}, or set `host` and `port` in its `provides` to an address on which it listens"
            ),
            LoginErrorKind::Blocked if self.stays_on_machine() => {
                format!(
                    "both are on one machine, so set `host = \"127.0.0.1\"` in `provides` of {name}"
                )
            }
            LoginErrorKind::Blocked if is_opened && self.meets_firewall_in_other_network() => {
                format!(
                    "`firewall` admits only the `address` of {node}, so add the network of {} to `firewall.allow`, or for PostgreSQL to `listen.from` of {name}",
                    endpoint.host
                )
            }
            LoginErrorKind::Blocked if self.uses_tunnel() => format!(
                "the connection passes the tunnel of `encrypt`, which `grid push {node} {servers}{flag}` repairs and tests"
            ),
            LoginErrorKind::Blocked => format!(
                "give the machines their `address` in a private network, or admit {node} to port {} in the cloud's firewall",
                endpoint.port
            ),
            LoginErrorKind::Address if self.is_in_clear && has_tls => {
                format!("{name} has `tls`, so remove the setting in `query` that turns it off")
            }
            LoginErrorKind::Address if self.is_in_clear && !is_opened => format!(
                "the client uses no TLS, so set `tls = true` in `provides` of {name}, or admit that host without TLS in its pg_hba.conf"
            ),
            LoginErrorKind::Address if is_opened => {
                format!("add the network of that host to `listen.from` of {name}")
            }
            LoginErrorKind::Address => format!("admit that host in the pg_hba.conf of {name}"),
            LoginErrorKind::Protocol => {
                format!("make `port` and `tls` in `provides` of {name} match its server")
            }
            LoginErrorKind::Tls | LoginErrorKind::Unverified => format!(
                "make the server of {name} offer TLS on port {}, with a certificate for {} from the `ca` in its `provides`",
                endpoint.port, endpoint.host
            ),
            LoginErrorKind::Account => format!(
                "if {} is the server of {name}, `grid push {servers}{flag}` repairs its accounts",
                endpoint.authority()
            ),
            LoginErrorKind::Busy => {
                format!("wait until the server of {name} takes connections, or raise its limit")
            }
            LoginErrorKind::Untested | LoginErrorKind::ReadOnly | LoginErrorKind::Other => {
                return None;
            }
        })
    }

    fn host(&self, node: &NodeName) -> Option<&str> {
        Some(self.mesh.nodes.get(node)?.host())
    }

    fn uses_tunnel(&self) -> bool {
        let mut others = self
            .mesh
            .nodes
            .values()
            .filter(|other| other.name != *self.node);
        self.mesh.encryption.is_on() && others.any(|other| other.host() == self.endpoint.host)
    }

    /// A loopback `host` leads to the consumer's own machine.
    fn ends_on_wrong_machine(&self) -> bool {
        let consumer = self.mesh.nodes.get(self.node);
        is_loopback(&self.endpoint.host)
            && !self.provider.nodes.contains(self.node)
            && consumer.is_some_and(|node| {
                node.courier != crate::mesh::CourierKind::Local && !is_loopback(node.host())
            })
    }

    /// Whether the provider is bound at the address of the machine, which has all of its consumers too.
    fn stays_on_machine(&self) -> bool {
        let consumers = self.mesh.services.values();
        let consumers =
            consumers.filter(|service| service.consumes.contains_key(&self.provider.name));
        let mut machines = consumers
            .chain([self.provider])
            .flat_map(|service| &service.nodes);
        machines.all(|other| other == self.node)
            && self.host(self.node) == Some(&self.endpoint.host)
    }

    /// Connections to a second address of the server come from a second address of the consumer.
    fn meets_firewall_in_other_network(&self) -> bool {
        self.provider.nodes.iter().any(|server| {
            self.mesh
                .nodes
                .get(server)
                .is_some_and(|node| self.mesh.has_firewall(node))
                && self.host(server) != Some(&self.endpoint.host)
        })
    }
}
