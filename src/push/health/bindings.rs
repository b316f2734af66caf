//! Tests each new binding from its consumer's machine. A failure is only a warning, since the consumer may have
//! another way to the provider. The test follows a failed send too, whose cause it may name.

use std::collections::BTreeSet;

use super::execution::HealthTests;
use crate::delivery::traffic::connections::{ConnectError, Destinations};
use crate::delivery::{Dispatch, Target};
use crate::kinds::{Endpoint, Provider};
use crate::mesh::extensions::setup::is_loopback;
use crate::mesh::{CourierKind, Mesh, Service};
use crate::push::planner::Planner;
use crate::push::rounds::batch::Send;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::state::manifest::ServiceManifest;
use crate::types::{Digest, NodeName, ServiceName};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::push) struct NewBinding {
    node: NodeName,
    consumer: ServiceName,
    provider: ServiceName,
}

/// The digests of the files `host` and `port` in a binding.
fn address_files(held: &ServiceManifest, binding: &NewBinding) -> Vec<Digest> {
    let directory = format!(
        "services/{}/bindings/{}/",
        binding.consumer, binding.provider
    );
    let address = held.files.iter().filter(|file| {
        let name = file.path.as_str().strip_prefix(&directory);
        matches!(name, Some("host" | "port"))
    });
    address.map(|file| file.sha256).collect()
}

impl HealthTests<'_, '_> {
    /// Notes the bindings that `sends` add, or lead to another address.
    pub fn expect_binding_tests(&mut self, sends: &[Send]) {
        // A local machine is often a stand-in for one that runs the consumer elsewhere.
        let remote = sends.iter().filter(|send| {
            let courier = send.target.node.courier;
            matches!(courier, CourierKind::Ssh | CourierKind::Openssh)
        });
        for send in remote {
            for (consumer, new) in &send.bundle.manifest.services {
                let old = send
                    .base
                    .as_ref()
                    .and_then(|base| base.services.get(consumer));
                let bindings = new.bindings.keys().map(|provider| NewBinding {
                    node: send.node().clone(),
                    consumer: consumer.clone(),
                    provider: provider.clone(),
                });
                let is_new = |binding: &NewBinding| {
                    old.is_none_or(|old| {
                        old != new && address_files(old, binding) != address_files(new, binding)
                    })
                };
                let untested = &mut self.progress.health.new_bindings;
                untested.extend(bindings.filter(is_new));
            }
        }
    }
}

pub(in crate::push) struct TestBindings {
    bindings: Vec<(NewBinding, Endpoint)>,
    clients: Vec<Target>,
}

impl Planner<'_> {
    pub fn binding_test(&self) -> Option<TestBindings> {
        if !self.tests_health || self.gate.is_shut() {
            return None;
        }
        let due = |binding: &NewBinding| {
            let provider = self.mesh.services.get(&binding.provider)?;
            let endpoint = self.mesh.endpoint(&binding.provider)?;
            // No network lies between these two.
            let is_local = is_loopback(&endpoint.host) && provider.nodes.contains(&binding.node);
            (!is_local && self.is_reachable(&binding.node)).then(|| (binding.clone(), endpoint))
        };
        let bindings = Vec::from_iter(self.progress.health.new_bindings.iter().filter_map(due));
        let nodes = BTreeSet::from_iter(bindings.iter().map(|(binding, _)| &binding.node));
        let clients = Vec::from_iter(
            nodes
                .into_iter()
                .filter_map(|node| self.inputs.target(node)),
        );
        (!clients.is_empty()).then_some(TestBindings { bindings, clients })
    }
}

impl Step for TestBindings {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        // Follows every send with a new binding, and changes nothing.
        Description::Silent
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let mut destinations = Destinations::new();
        for (binding, endpoint) in &self.bindings {
            let endpoints = destinations.entry(binding.node.clone()).or_default();
            endpoints.insert((endpoint.host.clone(), endpoint.port));
        }
        run.state.before_contact()?;
        let control = run.inputs.traffic_control(&run.state);
        let results = control.connect(&self.clients, &destinations);
        for (binding, endpoint) in &self.bindings {
            // A server that did not start refuses connections. Its own load may have failed on a blocked one.
            let mut machines = run.state.fleet.values();
            let has_started = machines.any(|machine| machine.holds(&binding.provider).is_some());
            let note = match results.get(&binding.node) {
                Some(Ok(errors)) => errors
                    .get(&(endpoint.host.clone(), endpoint.port))
                    .filter(|error| has_started || **error != ConnectError::Refused)
                    .and_then(|error| warning(run.inputs.mesh, binding, endpoint, error)),
                Some(Err(cause)) => Some(format!(
                    "the new bindings on {} were not tested: {cause}",
                    binding.node
                )),
                None => None,
            };
            note.into_iter().for_each(|note| run.inputs.note_once(note));
        }
        Ok(())
    }
}

fn warning(
    mesh: &Mesh,
    binding: &NewBinding,
    endpoint: &Endpoint,
    error: &ConnectError,
) -> Option<String> {
    let (node, name) = (&binding.node, &binding.provider);
    let provider = mesh.services.get(name)?;
    let is_custom = matches!(provider.provides.as_ref()?.provider, Provider::Custom(_));
    let (cause, remedy) = match error {
        // Such a provider need not use TCP.
        ConnectError::Refused if is_custom => return None,
        ConnectError::Refused if is_loopback(&endpoint.host) => (
            "connection refused",
            format!("{name} is on another machine, so remove `host` from its `provides`"),
        ),
        ConnectError::Refused => (
            "connection refused",
            format!(
                "set `host` and `port` in `provides` of {name} to an address on which its server listens"
            ),
        ),
        ConnectError::Unresolved => (
            "the name does not resolve",
            format!("set `host` in `provides` of {name} to an address that {node} knows"),
        ),
        ConnectError::Blocked(cause) if serves_only(mesh, provider, node) => (
            cause.as_str(),
            format!(
                "both are on one machine, so set `host = \"127.0.0.1\"` in `provides` of {name}"
            ),
        ),
        ConnectError::Blocked(cause) => (
            cause.as_str(),
            format!(
                "give the machines their `address` in a private network, or admit {node} to port {} in the cloud's firewall",
                endpoint.port
            ),
        ),
    };
    Some(format!(
        "warning: {} on {node} cannot connect to {name} at {}: {cause}; {remedy}",
        binding.consumer,
        endpoint.authority()
    ))
}

/// Whether `provider` is bound at the address of `node`, which has all of its consumers too.
fn serves_only(mesh: &Mesh, provider: &Service, node: &NodeName) -> bool {
    let consumers = mesh.services.values();
    let consumers = consumers.filter(|service| service.consumes.contains_key(&provider.name));
    let mut machines = consumers
        .chain([provider])
        .flat_map(|service| &service.nodes);
    let own = mesh.nodes.get(node).map(|node| node.host());
    let declared = provider.declared_endpoint();
    machines.all(|other| other == node)
        && declared.is_none_or(|endpoint| Some(endpoint.host.as_str()) == own)
}
