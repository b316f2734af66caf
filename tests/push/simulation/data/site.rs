//! The visitors of a domain. They know only the routes on the balancers, and the processes behind them.

use std::collections::{BTreeMap, BTreeSet};

use super::world::{Machine, Rows, files_of, host_at, server_of};
use crate::state::bundle::{Bundle, Content};

type Machines = BTreeMap<String, Machine>;

#[derive(Debug, Default)]
pub struct Site {
    /// By balancer: the services with a route and their servers, the latest claim last.
    routes: BTreeMap<String, Vec<(String, Vec<String>)>>,
    /// The balancers to which DNS may point.
    pub earlier: BTreeSet<String>,
    /// Set from the pause of a copy or a stop-first move until a command ends with the site up.
    pub may_be_down: bool,
    pub takes_uploads: bool,
    /// Whether the application has run on one machine since the last complete push.
    pub is_alone: bool,
    /// The uploads that arrived meanwhile.
    uploads: Rows,
    visits: u32,
}

fn works(machines: &Machines, node: &str, service: &str) -> bool {
    machines[node].runs(service) && {
        let (name, held) = machines[node]
            .release
            .as_ref()
            .unwrap()
            .services
            .get_key_value(service)
            .unwrap();
        let bound = &held.bindings["db"];
        let server = &machines[&server_of(machines, name, held)];
        assert_eq!(
            bound.wants.sql().unwrap().database_of(name),
            "app",
            "{name} runs on another database"
        );
        server.open_copy("app").is_some() && server.grants().any(|grant| grant.consumer == *name)
    }
}

impl Site {
    pub fn receive(&mut self, node: &str, bundle: &Bundle) {
        let routes = self.routes.entry(node.to_owned()).or_default();
        routes.retain(|(service, _)| {
            bundle
                .manifest
                .services
                .contains_key(format!("{service}-web").as_str())
        });
        for (name, route) in &bundle.manifest.services {
            let Some(service) = name.as_str().strip_suffix("-web") else {
                continue;
            };
            let Content::Bytes(text) =
                &bundle.contents[&route.command(name, "servers").unwrap().sha256]
            else {
                panic!("the store lacks the servers of {name}");
            };
            let servers: Vec<_> = str::from_utf8(text)
                .unwrap()
                .lines()
                .map(|line| host_at(line.split(' ').nth(1).unwrap()).replace("127.0.0.1", node))
                .collect();
            match routes.iter_mut().find(|(other, _)| other == service) {
                Some(known) => known.1 = servers,
                None => routes.push((service.to_owned(), servers)),
            }
        }
    }

    /// The working instances to which `balancer` sends requests.
    fn instances(&self, machines: &Machines, balancer: &str) -> Vec<(String, String)> {
        let route = self
            .routes
            .get(balancer)
            .into_iter()
            .flatten()
            .rfind(|(_, servers)| !servers.is_empty());
        let listed = route.into_iter().flat_map(|(service, servers)| {
            servers
                .iter()
                .map(move |node| (node.clone(), service.clone()))
        });
        listed
            .filter(|(node, service)| works(machines, node, service))
            .collect()
    }

    pub fn serving_balancers(&self, machines: &Machines) -> BTreeSet<String> {
        self.routes
            .keys()
            .filter(|balancer| !self.instances(machines, balancer).is_empty())
            .cloned()
            .collect()
    }

    pub fn is_up(&self, machines: &Machines) -> bool {
        !self.serving_balancers(machines).is_disjoint(&self.earlier)
    }

    pub fn visit(&mut self, machines: &mut Machines) {
        assert!(
            self.may_be_down || self.is_up(machines),
            "none of {:?} serves the domain",
            self.earlier
        );
        let instances: BTreeSet<_> = self
            .routes
            .keys()
            .flat_map(|balancer| self.instances(machines, balancer))
            .collect();
        for (node, service) in instances.iter().filter(|_| self.takes_uploads) {
            self.visits += 1;
            let storage = machines.get_mut(node).unwrap().storage(&files_of(service));
            storage.live.as_mut().unwrap().insert(self.visits);
            self.uploads.extend(self.is_alone.then_some(self.visits));
        }
    }

    pub fn assert_has_uploads(&self, machines: &Machines, service: &str) {
        let running = machines.values().filter(|machine| machine.runs(service));
        let copies =
            running.filter_map(|machine| machine.disk.get(&files_of(service))?.live.clone());
        assert_eq!(
            &self.uploads - &copies.flatten().collect(),
            Rows::new(),
            "uploads were left behind"
        );
    }
}
