//! Finds the machines on which a kept service is deployed.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::replacements::domains::route_of;
use crate::mesh::{Mesh, Service};
use crate::push::versions::Record;
use crate::state::manifest::ServiceManifest;
use crate::store::State;
use crate::types::{NodeName, ServiceName};

pub(super) struct Layout<'a> {
    state: &'a State,
    record: &'a Record,
    /// The machines of the mesh.
    nodes: BTreeSet<NodeName>,
    /// The instances on those machines, including the ones in a send with an unknown result.
    instances: BTreeMap<&'a ServiceName, Vec<(&'a NodeName, &'a ServiceManifest)>>,
}

impl<'a> Layout<'a> {
    pub fn new(mesh: &Mesh, state: &'a State, record: &'a Record) -> Self {
        let mut instances = BTreeMap::<_, Vec<_>>::new();
        for (node, machine) in &state.fleet {
            if mesh.nodes.contains_key(node) {
                for (name, held) in machine.possible() {
                    instances.entry(name).or_default().push((node, held));
                }
            }
        }
        Self {
            state,
            record,
            nodes: mesh.nodes.keys().cloned().collect(),
            instances,
        }
    }

    pub fn instances(&self, name: &ServiceName) -> &[(&'a NodeName, &'a ServiceManifest)] {
        self.instances.get(name).map_or(&[], Vec::as_slice)
    }

    fn holders(&self, name: &ServiceName) -> BTreeSet<NodeName> {
        let instances = self.instances(name).iter();
        instances.map(|(node, _)| (*node).clone()).collect()
    }

    /// The machines that have `service`, and those from which a revocation or a loss has taken it.
    pub fn machines(&self, service: &Service) -> BTreeSet<NodeName> {
        let (name, mut nodes) = (&service.name, self.running(service));
        let (holders, is_nowhere) = (self.holders(name), nodes.is_empty());
        for (node, _) in self.record.deployed.instances(name) {
            let machine = self.state.fleet.get(node);
            if self.nodes.contains(node)
                && !holders.contains(node)
                && machine.is_none_or(|machine| !machine.forgotten.contains(name))
                && (is_nowhere || service.nodes.contains(node))
            {
                nodes.insert(node.clone());
            }
        }
        nodes
    }

    /// The machines that have `service`. During the move of a provider, those are the ones with its data, or the new ones.
    pub fn running(&self, service: &Service) -> BTreeSet<NodeName> {
        let (name, records) = (&service.name, &self.state.deployments.data);
        let mut holders = self.holders(name);
        holders.retain(|node| {
            service.nodes.contains(node) || !records.handovers.has_extra_route(name, node)
        });
        let arrived = &holders & &service.nodes;
        if service.provides.is_none() || arrived.is_empty() {
            return holders;
        }
        let data = records.services.get(name).into_iter();
        let copies = data
            .filter(|data| data.transfer.is_none())
            .flat_map(|data| &data.copies);
        let with_data: BTreeSet<_> = copies.map(|copy| copy.place.node.clone()).collect();
        if !with_data.is_empty() && with_data.is_subset(&(&holders - &arrived)) {
            with_data
        } else {
            arrived
        }
    }

    pub fn find_local_balancers(&self, mesh: &mut Mesh, names: &[ServiceName]) {
        for name in names {
            let balancers = route_of(name).map(|route| match mesh.services.get(&route) {
                Some(declared) => declared.nodes.clone(),
                None => self.holders(&route),
            });
            if let Some((service, balancers)) = mesh.services.get_mut(name).zip(balancers)
                && service.application.web.is_some()
            {
                service.has_local_balancer = balancers.len() == 1 && balancers == service.nodes;
            }
        }
    }
}

/// A provider's `host` may name a machine that it does not get, so it stays as deployed with the machines.
pub(super) fn place(service: &mut Service, nodes: BTreeSet<NodeName>, layout: &Layout<'_>) {
    let instances = layout.instances(&service.name).iter();
    let servers = instances.filter(|(node, held)| nodes.contains(*node) && held.provides.is_some());
    let mut endpoints = servers.map(|(_, held)| held.endpoint.as_ref());
    if service.nodes != nodes
        && let Some(provides) = &mut service.provides
        && let Some(endpoint) = endpoints.next()
        && endpoints.all(|other| other == endpoint)
    {
        provides.host = endpoint.map(|endpoint| endpoint.host.clone());
        provides.port = endpoint.map_or(provides.port, |endpoint| endpoint.port);
    }
    if nodes.is_empty() {
        service.renamed_from.clear();
    }
    service.nodes = nodes;
}
