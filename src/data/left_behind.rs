//! Counts the keys and messages that a relocated provider leaves on its old server.

use std::collections::BTreeSet;

use super::Result;
use super::action::{Action, Call};
use super::control::DataControl;
use super::tracking::held_server;
use crate::compose::rules::data::{is_data_server, server_on};
use crate::mesh::{Mesh, Service};
use crate::state::data::{Item, Place};
use crate::state::manifest::Grant;
use crate::state::sent::Fleet;
use crate::types::{Finding, FindingKind, ServiceName};

/// A Redis server or a broker whose data grid does not carry along.
#[derive(Debug, Clone)]
pub(crate) struct LeftBehind {
    pub service: ServiceName,
    pub place: Place,
    /// The keyspace, or the vhosts.
    pub items: Vec<Item>,
}

impl LeftBehind {
    /// Whether the server is a broker.
    pub fn has_messages(&self) -> bool {
        !self.items.iter().any(|item| item.traits().is_whole_server)
    }

    fn noun(&self) -> &'static str {
        if self.has_messages() {
            "message"
        } else {
            "key"
        }
    }

    /// As in "27 keys".
    pub fn amount(&self, count: u64) -> String {
        let plural = if count == 1 { "" } else { "s" };
        format!("{count} {}{plural}", self.noun())
    }

    pub fn warning(&self, count: Result<u64>) -> Finding {
        let (Self { service, place, .. }, noun, kind) = (self, self.noun(), FindingKind::Data);
        let leaves = |amount| format!("{service} leaves {amount} behind on {place}");
        let found = match count {
            Ok(0) => kind.note(leaves(format!("no {noun}"))),
            Ok(count) => kind.warning(leaves(self.amount(count))),
            Err(error) => kind.warning(format!("{service} leaves its {noun}s behind: {error}")),
        };
        found.of(service).on(&place.node)
    }
}

/// The servers that `service` is about to leave for another one.
pub(crate) fn find(mesh: &Mesh, fleet: &Fleet, service: &Service) -> Vec<LeftBehind> {
    let name = &service.name;
    let is_carried = is_data_server(service) || !mesh.persist(name).is_empty();
    if is_carried || service.provides.is_none() || service.nodes.is_empty() {
        return Vec::new();
    }
    let declared = declared_servers(mesh, service);
    let mut found = Vec::new();
    for (node, machine) in fleet {
        if machine.forgotten.contains(name) || !mesh.nodes.contains_key(node) {
            continue;
        }
        // An earlier push may have reached a new address, while the consumers still run at the old one.
        let has_yet_to_arrive = |consumer: &Service| {
            consumer.consumes.contains_key(name)
                && consumer.nodes.contains(node)
                && machine.holds(&consumer.name).is_none()
        };
        let former = machine
            .former
            .iter()
            .flat_map(|former| &former.sent)
            .filter(|sent| {
                let names = sent.manifest.services.keys();
                names
                    .filter_map(|name| mesh.services.get(name))
                    .any(has_yet_to_arrive)
            });
        for sent in former.chain(&machine.sent) {
            let held = sent.manifest.services.get(name);
            let Some(place) = held.and_then(|held| held_server(mesh, service, node, sent, held))
            else {
                continue;
            };
            let stays =
                |other: &Place| other.address == place.address || other.is_same_server(&place);
            let items = items(sent.grants(name).into_iter().flatten());
            if !items.is_empty() && !declared.iter().any(stays) {
                found.push(LeftBehind {
                    service: name.clone(),
                    place,
                    items,
                });
            }
        }
    }
    found
}

pub(crate) fn declared_servers(mesh: &Mesh, service: &Service) -> Vec<Place> {
    let nodes = service.nodes.iter();
    nodes
        .filter_map(|node| server_on(mesh, service, node))
        .collect()
}

fn items<'a>(grants: impl Iterator<Item = &'a Grant>) -> Vec<Item> {
    let names = grants.filter_map(|grant| grant.wants.counted_part(&grant.consumer));
    let item = |name: &str| Item::Database {
        name: name.to_owned(),
        account: String::new(),
    };
    names
        .collect::<BTreeSet<_>>()
        .into_iter()
        .map(item)
        .collect()
}

impl DataControl<'_> {
    pub fn count(&self, place: &Place, items: &[Item]) -> Result<u64> {
        let call = Call::new(Action::Count, place, items);
        let answer = self.ask(call)?;
        let count = answer
            .lines()
            .find_map(|line| line.strip_prefix("count ")?.parse().ok());
        count.ok_or_else(|| self.error(call, "the answer is incomplete"))
    }
}
