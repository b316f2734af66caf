//! The connections between services: of consumers to their providers, and of balancers to their servers.

use std::collections::BTreeSet;

use crate::mesh::{Mesh, Node, Service};
use crate::types::ServiceName;

pub(crate) struct Link<'a> {
    pub client: &'a Service,
    pub server: &'a ServiceName,
    /// The hosts to which the client connects.
    pub hosts: BTreeSet<String>,
    pub has_tls: bool,
    /// Whether the client is a consumer, and no balancer.
    pub has_binding: bool,
}

impl Mesh {
    pub(crate) fn machines_of<'a>(
        &'a self,
        service: &'a Service,
    ) -> impl Iterator<Item = &'a Node> {
        service.nodes.iter().filter_map(|node| self.nodes.get(node))
    }

    pub(crate) fn links(&self) -> Vec<Link<'_>> {
        let mut links = Vec::new();
        for (name, service) in &self.services {
            for server in service.consumes.keys() {
                let provider = self.services.get(server);
                let provides = provider.and_then(|provider| provider.provides.as_ref());
                let endpoint = self.endpoint(server);
                links.push(Link {
                    client: service,
                    server,
                    hosts: endpoint.into_iter().map(|endpoint| endpoint.host).collect(),
                    has_tls: provides.is_some_and(|provides| provides.tls),
                    has_binding: true,
                });
            }
            let drain = self.drain(name);
            if let Some(balancer) = drain.and_then(|drain| self.services.get(&drain.via)) {
                let machines = self.machines_of(service);
                links.push(Link {
                    client: balancer,
                    server: name,
                    hosts: machines.map(|node| node.host().to_owned()).collect(),
                    has_tls: false,
                    has_binding: false,
                });
            }
        }
        links
    }
}
