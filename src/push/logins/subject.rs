//! The bindings that can be tested, and the logins with them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use zeroize::Zeroizing;

use super::callees::{self, Calls};
use crate::compose::World;
use crate::compose::render::binding;
use crate::compose::rules::bindings::acknowledged_on;
use crate::compose::rules::data::uses_closed_database;
use crate::delivery::Target;
use crate::delivery::traffic::Machines;
use crate::kinds::Endpoint;
use crate::login::{Client, Encryption, Login, LoginErrorKind, LoginResult, Protocol};
use crate::mesh::{CourierKind, Mesh, Node};
use crate::provision::Provisions;
use crate::push::action::{Action, ActionKind};
use crate::push::batch::Send;
use crate::push::run::Run;
use crate::state::health::BindingId;
use crate::state::manifest::{Bound, Grant, ServiceManifest};
use crate::store::{Contents, StoreError};
use crate::types::{Digest, NodeName, is_loopback};

/// The digest of each entry of a binding.
pub(super) type Entries = BTreeMap<String, Digest>;

pub(super) fn entries(id: &BindingId, service: &ServiceManifest) -> Entries {
    let directory = format!("services/{}/bindings/{}/", id.consumer, id.provider);
    let entries = service.files.iter().filter_map(|file| {
        let name = file.path.as_str().strip_prefix(&directory)?;
        Some((name.to_owned(), file.sha256))
    });
    entries.collect()
}

/// A binding that a send adds or changes, with both versions of its consumer.
pub(super) struct BindingChange<'a> {
    pub id: BindingId,
    pub old: Option<&'a ServiceManifest>,
    pub new: &'a ServiceManifest,
}

pub(super) fn changes(send: &Send) -> Vec<BindingChange<'_>> {
    let mut found = Vec::new();
    for (consumer, new) in &send.bundle.manifest.services {
        if new.bindings.is_empty() || !send.changes(consumer) {
            continue;
        }
        let old = send
            .base
            .as_ref()
            .and_then(|base| base.services.get(consumer));
        for (provider, bound) in &new.bindings {
            let id = BindingId::new(send.node(), consumer, provider);
            let is_same = |old: &ServiceManifest| {
                old.bindings.get(provider) == Some(bound) && entries(&id, old) == entries(&id, new)
            };
            if !old.is_some_and(is_same) {
                found.push(BindingChange { id, old, new });
            }
        }
    }
    found
}

/// The bindings in the acknowledged release of `node`.
pub(super) fn held_on(world: &World<'_>, node: &NodeName) -> Vec<BindingId> {
    let ids = world.machine(node).services().flat_map(|(consumer, held)| {
        let providers = held.bindings.keys();
        providers.map(move |provider| BindingId::new(node, consumer, provider))
    });
    ids.collect()
}

pub(super) fn is_testable(mesh: &Mesh, id: &BindingId) -> bool {
    let provides = mesh
        .services
        .get(&id.provider)
        .and_then(|service| service.provides.as_ref());
    let way = mesh.nodes.get(&id.node).zip(mesh.endpoint(&id.provider));
    provides.is_some_and(|provides| {
        Protocol::of_kind(provides.provider.name()).is_some()
            || provides.provider.traits().is_callee
    }) && way.is_some_and(|(node, endpoint)| can_connect(node, &endpoint.host))
        && !mesh.skips_login_test(&id.consumer, &id.provider)
}

fn can_connect(node: &Node, host: &str) -> bool {
    match node.courier {
        CourierKind::Ssh | CourierKind::Openssh => true,
        // A local machine often stands in for one that runs the consumer elsewhere.
        CourierKind::Local => is_loopback(host),
        CourierKind::Manifests => false,
    }
}

/// A binding to log in with.
#[derive(Debug, Clone)]
pub(super) struct Subject {
    pub id: BindingId,
    pub bound: Option<Bound>,
    pub entries: Entries,
    /// The values that the declaration gives. The store has the earlier ones.
    declared: Contents,
    pub tests_writes: bool,
}

impl Subject {
    /// The binding that the declaration gives for `bound`.
    pub fn declared(
        mesh: &Mesh,
        provisions: &Provisions,
        id: &BindingId,
        bound: Option<Bound>,
    ) -> Self {
        let rendered = mesh
            .nodes
            .get(&id.node)
            .zip(bound.as_ref())
            .and_then(|(node, bound)| {
                binding(mesh, provisions, node, &id.consumer, (&id.provider, bound))?.ok()
            });
        let (mut entries, mut declared) = (Entries::new(), Contents::new());
        for entry in rendered.into_iter().flat_map(|binding| binding.entries) {
            let value = Zeroizing::new(entry.value.expose().as_bytes().to_vec());
            let digest = Digest::of(&value);
            entries.insert(entry.name, digest);
            declared.insert(digest, Arc::new(value));
        }
        Self {
            id: id.clone(),
            bound,
            entries,
            declared,
            tests_writes: false,
        }
    }

    /// The binding that `service` has.
    pub fn of(
        mesh: &Mesh,
        provisions: &Provisions,
        id: &BindingId,
        service: &ServiceManifest,
    ) -> Self {
        let bound = service.bindings.get(&id.provider).cloned();
        Self {
            entries: entries(id, service),
            ..Self::declared(mesh, provisions, id, bound)
        }
    }

    /// The binding on the machine, unless the records show already that it cannot log in.
    pub fn held(world: &World<'_>, id: &BindingId) -> Option<Self> {
        let held = world.machine(&id.node).holds_composed(&id.consumer)?;
        let subject = Self::of(world.mesh, world.provisions, id, held);
        let is_usable = !world.is_uncertain(&id.node)
            && (subject.is_granted(world) || subject.has_running_callee(world))
            && !uses_closed_database(world, &id.consumer, &id.node);
        is_usable.then_some(subject)
    }

    /// A callee needs no grant to accept a connection.
    fn has_running_callee(&self, world: &World<'_>) -> bool {
        let provider = &self.id.provider;
        let mut nodes = self.bound.iter().flat_map(|bound| &bound.nodes);
        nodes.any(|node| {
            world
                .machine(node)
                .holds(provider)
                .is_some_and(|held| held.is_callee())
        })
    }

    /// Whether the account is open, and a machine of the provider has acknowledged it.
    pub fn is_granted(&self, world: &World<'_>) -> bool {
        let BindingId {
            consumer, provider, ..
        } = &self.id;
        let provision = world.provisions.get(provider, consumer);
        self.bound
            .as_ref()
            .zip(provision)
            .is_some_and(|(bound, provision)| {
                let grant = Grant {
                    consumer: consumer.clone(),
                    generation: bound.generation,
                    wants: bound.wants.clone(),
                };
                let mut lists = bound
                    .nodes
                    .iter()
                    .filter_map(|node| acknowledged_on(world, provider, node));
                provision.is_live(bound.generation) && lists.any(|list| list.contains(&grant))
            })
    }

    /// The line in `grid plan`.
    pub fn action(&self, kind: &ActionKind) -> Action {
        let mut action = kind.of(&self.id.consumer, Some(&self.id.node));
        action.description += &format!(" to {}", self.id.provider);
        action
    }

    fn value<'a>(&'a self, name: &str, stored: &'a Contents) -> Option<&'a str> {
        let digest = self.entries.get(name)?;
        let bytes = self.declared.get(digest).or(stored.get(digest))?;
        std::str::from_utf8(bytes).ok()
    }

    /// `None` unless the binding leads to a callee, at an address that its machine may test.
    fn callee_endpoint(&self, mesh: &Mesh, stored: &Contents) -> Option<Endpoint> {
        let (node, host) = (mesh.nodes.get(&self.id.node)?, self.value("host", stored)?);
        let port = self.value("port", stored)?.parse().ok()?;
        (mesh.is_callee(&self.id.provider) && can_connect(node, host)).then(|| Endpoint {
            host: host.to_owned(),
            port,
        })
    }

    fn login(&self, mesh: &Mesh, stored: &Contents) -> LoginResult<Login> {
        let untested = |cause: String| LoginErrorKind::Untested.with(cause);
        let mut values = BTreeMap::new();
        for name in self.entries.keys() {
            let value = self.value(name, stored);
            let value =
                value.ok_or_else(|| untested(format!("the store lacks its entry `{name}`")))?;
            values.insert(name.as_str(), value);
        }
        let bound = self
            .bound
            .as_ref()
            .ok_or_else(|| untested("it has no binding".to_owned()))?;
        let variables = mesh.application(&self.id.consumer).env.iter();
        let client = Client {
            options: bound.wants.client_options(),
            provider: self.id.provider.as_str(),
            variables: variables
                .map(|(name, value)| (name.as_str(), value.as_str()))
                .collect(),
        };
        let mut login = Login::of_binding(&values, &client)?;
        login.tests_writes = self.tests_writes;
        match mesh.nodes.get(&self.id.node) {
            Some(node) if can_connect(node, &login.host) => Ok(login),
            _ => Err(untested(format!(
                "a local machine does not connect to {}",
                login.host
            ))),
        }
    }
}

/// The digests of the values that only the store has.
pub(super) fn stored_values(subjects: &[Subject]) -> BTreeSet<Digest> {
    let digests = subjects.iter().flat_map(|subject| {
        let all = subject.entries.values().copied();
        all.filter(|digest| !subject.declared.contains_key(digest))
    });
    digests.collect()
}

#[derive(Debug, Clone)]
pub(super) struct Outcome {
    pub endpoint: Option<Endpoint>,
    /// Whether the client does not even try TLS.
    pub is_in_clear: bool,
    pub result: LoginResult,
}

impl Outcome {
    pub fn has_failed_with(&self, kind: LoginErrorKind) -> bool {
        self.result.as_ref().is_err_and(|error| error.kind == kind)
    }
}

pub(super) type Outcomes = BTreeMap<BindingId, Outcome>;

pub(super) fn log_in(
    machines: &dyn Machines,
    mesh: &Mesh,
    subjects: &[Subject],
    stored: &Contents,
) -> Outcomes {
    let (mut logins, mut calls) = (Vec::new(), Calls::new());
    for subject in subjects {
        match subject.callee_endpoint(mesh, stored) {
            Some(endpoint) => _ = calls.insert(subject.id.clone(), endpoint),
            None => logins.push((&subject.id, subject.login(mesh, stored))),
        }
    }
    let mut outcomes = attempt(machines, mesh, logins);
    outcomes.extend(callees::connect(machines, mesh, calls));
    outcomes
}

/// Makes each login from the machine of its ID.
pub(super) fn attempt(
    machines: &dyn Machines,
    mesh: &Mesh,
    logins: Vec<(&BindingId, LoginResult<Login>)>,
) -> Outcomes {
    let mut sessions = BTreeMap::<_, (Target, Vec<Login>)>::new();
    for (id, login) in &logins {
        if let (Ok(login), Some(node)) = (login, mesh.nodes.get(&id.node)) {
            let target = Target::new(mesh, node);
            let (_, logins) = sessions.entry(&id.node).or_insert((target, Vec::new()));
            logins.push(login.clone());
        }
    }
    let results = machines
        .log_in(sessions.into_values().collect())
        .into_iter();
    let mut results: BTreeMap<_, _> = results.map(|(node, all)| (node, all.into_iter())).collect();
    let outcome = |(id, login): (&BindingId, LoginResult<Login>)| {
        let endpoint = login.as_ref().ok().map(|login| Endpoint {
            host: login.host.clone(),
            port: login.port,
        });
        let is_in_clear = login
            .as_ref()
            .is_ok_and(|login| login.encryption == Encryption::Disabled);
        let result = login.and_then(|_| {
            let result = results.get_mut(&id.node).and_then(Iterator::next);
            result
                .unwrap_or_else(|| Err(LoginErrorKind::Untested.with("the machine gave no result")))
        });
        (
            id.clone(),
            Outcome {
                endpoint,
                is_in_clear,
                result,
            },
        )
    };
    logins.into_iter().map(outcome).collect()
}

impl Run<'_> {
    pub(super) fn log_in(&mut self, subjects: &[Subject]) -> Result<Outcomes, StoreError> {
        if subjects.is_empty() {
            return Ok(Outcomes::new());
        }
        let wanted = stored_values(subjects);
        let stored = if wanted.is_empty() {
            Contents::new()
        } else {
            self.state.contents(&wanted)?
        };
        self.state.before_contact()?;
        let mut outcomes = log_in(
            &*self.inputs.remote.machines,
            self.inputs.mesh,
            subjects,
            &stored,
        );
        self.await_callees(&mut outcomes);
        Ok(outcomes)
    }
}
