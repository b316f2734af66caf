//! Names the listeners that `firewall` leaves open or shuts in, for `grid status --probe`.

use std::collections::{BTreeMap, BTreeSet};

use crate::delivery::traffic::listeners::{Exposure, Listener, MachinePorts, list_ports};
use crate::delivery::{Couriers, Target};
use crate::mesh::firewall::is_closable;
use crate::mesh::{Mesh, Node, Service};
use crate::types::text::list;
use crate::types::{Finding, FindingKind, ServiceName};

pub(super) fn probe(couriers: &Couriers, mesh: &Mesh, targets: &[Target]) -> Vec<Finding> {
    let mut targets = targets.to_vec();
    targets.retain(|target| mesh.has_firewall(&target.node) && target.node.is_observed());
    let mut findings = Vec::new();
    for (name, answer) in list_ports(couriers, &targets) {
        match (answer, mesh.nodes.get(&name)) {
            (Ok(ports), Some(node)) => {
                let machine = ProbedMachine { mesh, node, ports };
                findings.extend(machine.open_ports_notes());
                findings.extend(machine.former_port_warnings());
            }
            (Ok(_), None) => {}
            (Err(cause), _) => {
                let warning = format!("failed to list the machine's open ports: {cause}");
                findings.push(FindingKind::Machine.warning(warning).on(&name));
            }
        }
    }
    findings
}

struct ProbedMachine<'a> {
    mesh: &'a Mesh,
    node: &'a Node,
    ports: MachinePorts,
}

impl ProbedMachine<'_> {
    fn listeners(&self, exposure: Exposure) -> impl Iterator<Item = &Listener> {
        let all = self.ports.listeners.iter();
        all.filter(move |listener| listener.exposure == exposure)
    }

    fn service_of(&self, listener: &Listener) -> Option<&Service> {
        self.mesh.services.values().find(|service| {
            service.nodes.contains(&self.node.name) && listener.belongs_to(self.mesh, service)
        })
    }

    fn open_ports_notes(&self) -> Vec<Finding> {
        let mut groups = BTreeMap::<_, BTreeSet<_>>::new();
        for listener in self.listeners(Exposure::Open) {
            if let Some(service) = self.service_of(listener)
                && let Some(remedy) = self.remedy(service, listener.port)
            {
                let ports = groups.entry(remedy).or_default();
                ports.insert((listener.port, &service.name));
            }
        }
        let notes = groups.into_iter().map(|(remedy, open)| {
            let ports = list(open.iter().map(|(port, name)| format!("{port} ({name})")));
            let note = FindingKind::Access.note(format!(
                "`firewall` leaves these ports open to every network: {ports}"
            ));
            note.on(&self.node.name).with_remedy(remedy.to_owned())
        });
        notes.collect()
    }

    /// The way to close an open `port` of `service`. `None` if it is meant to be open.
    fn remedy(&self, service: &Service, port: u16) -> Option<&'static str> {
        let network = service.application.network();
        let published = network.and_then(|network| network.publish);
        if !is_closable(port, self.node) || published.is_some_and(|address| address.port() == port)
        {
            return None;
        }
        let is_provided = service.broker_ports().contains(&port)
            || (service.provides.as_ref()).is_some_and(|provides| provides.port == port);
        if is_provided && service.is_public_on(self.node) == Some(true) {
            None
        } else if service.web_ports().contains(&port) {
            Some("to close the ports of `web`, set `firewall = true`")
        } else if is_provided {
            Some("to close a provider's port, set `provides.public = false`")
        } else {
            Some(
                "to close a port, listen on 127.0.0.1, or declare it with \
                 `provides = { kind = \"custom\", port = PORT, public = false }`",
            )
        }
    }

    fn former_port_warnings(&self) -> impl Iterator<Item = Finding> {
        let ports = self.ports.callee_ports.iter();
        ports.filter_map(|(port, callee)| self.former_port_warning(*port, callee))
    }

    /// `None` unless `callee` has left `port` to another listener, whose own clients are rejected.
    fn former_port_warning(&self, port: u16, callee: &ServiceName) -> Option<Finding> {
        let declared = self.mesh.services.get(callee);
        let declared = declared.filter(|service| service.nodes.contains(&self.node.name));
        let provides = declared.and_then(|service| service.provides.as_ref());
        if provides.is_some_and(|provides| provides.port == port) {
            return None;
        }
        let listeners = || {
            self.listeners(Exposure::Closed)
                .filter(move |listener| listener.port == port)
        };
        let (owner, remedy) = match listeners().find_map(|listener| self.service_of(listener)) {
            Some(service) if service.name == *callee => return None,
            Some(service) => (
                service.name.as_str(),
                "to release the port, declare it in that service's `web`, `provides`, `socket` or `image.publish`",
            ),
            // This may be the callee's own server, which its removal has not stopped.
            None if declared.is_none() => return None,
            None => (
                listeners()
                    .map(|listener| listener.unit().unwrap_or("another program"))
                    .next()?,
                "if other machines need that program, give it another port, or list them in `firewall.allow`",
            ),
        };
        let warning = FindingKind::Access.warning(format!(
            "{owner} listens on port {port}, which `firewall` keeps closed as a former port of {callee}"
        ));
        Some(warning.on(&self.node.name).with_remedy(remedy.to_owned()))
    }
}
