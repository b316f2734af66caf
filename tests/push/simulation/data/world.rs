//! The disks of the machines, the applications that write to them between any two steps, and the invariants.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::site::Site;
use super::trace;
use super::tunnels::address;
use crate::compose::rules::data::database_of;
use crate::kinds::Endpoint;
use crate::state::Release;
use crate::state::manifest::{Grant, ServiceManifest};
use crate::types::{Digest, ServiceName, Token};

/// The dataset of the `persist` paths of `app`. The others are databases, named after their consumers.
pub const FILES: &str = "files";
/// No command needs as many remote actions and commits.
const MAX_STEPS: usize = 1_000;

/// The dataset of the `persist` paths of `service`.
pub fn files_of(service: &str) -> String {
    match service {
        "app" => FILES.to_owned(),
        _ => format!("{FILES}-of-{service}"),
    }
}

/// A host answers at its name, and at its IP address.
pub fn host_at(name_or_address: &str) -> &str {
    let mut hosts = ["m0", "m1", "m2", "m3"].into_iter();
    hosts
        .find(|host| address(host) == name_or_address)
        .unwrap_or(name_or_address)
}

/// The host in the binding of `consumer`.
pub fn server_of(
    machines: &BTreeMap<String, Machine>,
    consumer: &ServiceName,
    held: &ServiceManifest,
) -> String {
    let is_bound = |host: &&String| {
        [String::clone(host), address(host)]
            .into_iter()
            .any(|host| {
                held.is_told(
                    consumer,
                    &"db".parse().unwrap(),
                    &Endpoint { host, port: 5432 },
                )
            })
    };
    machines.keys().find(is_bound).unwrap().clone()
}

pub type Rows = BTreeSet<u32>;

/// One machine's copies of a dataset.
#[derive(Debug, Default)]
pub struct Storage {
    pub live: Option<Rows>,
    /// The databases that transfers have closed, by tag.
    pub closed: BTreeMap<String, Rows>,
    pub incoming: Option<Rows>,
    pub number: Option<u64>,
    /// Whether a restore or `--accept-data` has given this copy up.
    pub is_abandoned: bool,
}

#[derive(Debug, Default)]
pub struct Machine {
    pub token: Option<Token>,
    pub release: Option<Arc<Release>>,
    pub has_server: bool,
    /// The record of the last migration of a database here.
    pub stamp: String,
    /// The services that a transfer has stopped.
    pub paused: BTreeSet<String>,
    pub has_certificate: bool,
    pub is_declared_balancer: bool,
    pub images: BTreeSet<Digest>,
    pub disk: BTreeMap<String, Storage>,
}

impl Machine {
    pub fn holds(&self, service: &str) -> bool {
        self.release
            .as_ref()
            .is_some_and(|release| release.services.contains_key(service))
    }

    pub fn grants(&self) -> impl Iterator<Item = &Grant> {
        self.release
            .iter()
            .filter_map(|release| release.services.get("db")?.grants.as_ref())
            .flatten()
    }

    pub fn storage(&mut self, dataset: &str) -> &mut Storage {
        self.disk.entry(dataset.to_owned()).or_default()
    }

    /// Like the load script, creates each database that is missing.
    pub fn load_accounts(&mut self) {
        for database in self
            .grants()
            .map(|grant| database_of(grant).unwrap().to_owned())
            .collect::<Vec<_>>()
        {
            self.storage(&database).live.get_or_insert_default();
        }
    }

    pub fn runs(&self, service: &str) -> bool {
        self.holds(service) && !self.paused.contains(service)
    }

    pub fn open_copy(&self, dataset: &str) -> Option<&Storage> {
        let is_open = match dataset {
            FILES => self.runs("app"),
            _ => self
                .grants()
                .any(|grant| database_of(grant) == Some(dataset)),
        };
        self.disk
            .get(dataset)
            .filter(|storage| is_open && storage.live.is_some())
    }
}

/// A fault that lasts from a step of a command until its end.
#[derive(Debug, Clone)]
pub enum Fault {
    Crash { step: usize },
    Outage { node: String, step: usize },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Connection {
    Up,
    /// The action runs, but its answer is lost.
    Breaks,
    Down,
}

#[derive(Debug, Default)]
pub struct World {
    pub seed: u64,
    pub machines: BTreeMap<String, Machine>,
    pub fault: Option<Fault>,
    /// The remote actions and commits of the current command.
    pub steps: usize,
    /// The sends of the current command, each with the services that it started and removed.
    pub sends: Vec<(String, BTreeSet<String>, BTreeSet<String>)>,
    /// The image that the declared name stands for.
    pub image: u8,
    pub fails_export: bool,
    pub refuses_certificates: bool,
    /// Whether no schema loads on a new server.
    pub lacks_extension: bool,
    /// The number of times that the server will still report a running dump.
    pub dump_polls: usize,
    /// The datasets that were lost with a machine or dropped by hand.
    pub destroyed: BTreeSet<String>,
    /// The datasets for which `--accept-data` was given since the last complete push.
    pub accepted: BTreeSet<String>,
    /// Whether the current command has `--accept-data` for an edit.
    pub accepts_edit: bool,
    /// The tags of restores.
    pub restores: BTreeSet<String>,
    pub is_restoring: bool,
    pub acknowledged: BTreeMap<String, Rows>,
    pub seen: BTreeSet<&'static str>,
    /// Set in the histories that change the layout. Its visitors then write the files.
    pub site: Option<Site>,
    /// The machine on which no application builds.
    pub broken_builder: Option<String>,
    /// Whether a standby build fails without its account.
    pub builds_need_account: bool,
    /// The machines from which a login was made.
    pub logins: Vec<String>,
    /// The errors of the next logins.
    pub refusals: std::collections::VecDeque<crate::login::LoginErrorKind>,
    pub tunnels: super::tunnels::Conditions,
    last_row: u32,
}

impl World {
    pub fn machine(&mut self, node: &str) -> &mut Machine {
        self.machines.entry(node.to_owned()).or_default()
    }

    /// Counts a step of the controller. Returns whether it is still alive.
    pub fn step(&mut self) -> bool {
        self.steps += 1;
        assert!(
            self.steps < MAX_STEPS,
            "{}: the command does not end",
            self.seed
        );
        let has_crashed = matches!(self.fault, Some(Fault::Crash { step }) if step <= self.steps);
        self.seen
            .extend(has_crashed.then_some("the controller crashes"));
        !has_crashed
    }

    pub fn connect(&mut self, to: &str) -> Connection {
        if !self.step() {
            return Connection::Down;
        }
        match &self.fault {
            Some(Fault::Outage { node, step }) if node == to && *step == self.steps => {
                self.seen.insert("an answer is lost");
                Connection::Breaks
            }
            Some(Fault::Outage { node, step }) if node == to && *step < self.steps => {
                Connection::Down
            }
            _ => Connection::Up,
        }
    }

    /// For each dataset of each running application: the machine that accepts its writes, if one does.
    fn writers(&self) -> Vec<(String, Option<String>)> {
        let mut writers = Vec::new();
        for (node, machine) in &self.machines {
            if self.site.is_none() && machine.holds("app") && machine.disk.contains_key(FILES) {
                writers.push((
                    FILES.to_owned(),
                    machine.open_copy(FILES).map(|_| node.clone()),
                ));
            }
            for (name, service) in machine.release.iter().flat_map(|release| &release.services) {
                if let Some(bound) = service.bindings.get("db") {
                    let host = server_of(&self.machines, name, service);
                    let name = bound.wants.sql().unwrap().database_of(name);
                    let is_open = self.machines[&host].open_copy(name).is_some();
                    writers.push((name.to_string(), is_open.then_some(host)));
                }
            }
        }
        writers
    }

    /// Lets every application write, and checks the invariants.
    pub fn write(&mut self) {
        if let Some(site) = &mut self.site {
            site.visit(&mut self.machines);
        }
        for (dataset, host) in self.writers() {
            if let Some(host) = host {
                self.write_row(&dataset, &host);
            }
        }
        for dataset in self
            .acknowledged
            .keys()
            .filter(|dataset| !self.accepted.contains(*dataset))
        {
            let open = self
                .machines
                .values()
                .filter_map(|machine| machine.open_copy(dataset));
            // No consumer is bound to the empty database of a new server, or it would have a row.
            let copies =
                open.filter(|storage| !storage.is_abandoned && storage.live != Some(Rows::new()));
            assert!(
                copies.count() <= 1,
                "{}: two copies of {dataset} accept writes",
                self.seed
            );
        }
    }

    fn write_row(&mut self, dataset: &str, host: &str) {
        self.last_row += 1;
        let storage = self.machines.get_mut(host).unwrap().storage(dataset);
        let rows = storage.live.as_mut().unwrap();
        rows.insert(self.last_row);
        if !storage.is_abandoned && !self.accepted.contains(dataset) {
            let acknowledged = self.acknowledged.entry(dataset.to_owned()).or_default();
            assert!(
                acknowledged.is_subset(rows),
                "{}: {dataset} on {host} lacks acknowledged writes",
                self.seed
            );
            acknowledged.insert(self.last_row);
        }
    }

    /// Makes the copy on `host` the only one that counts, as a restore and `--accept-data` do.
    pub fn start_over(&mut self, dataset: &str, host: &str) {
        trace(format_args!("    {dataset} starts over on {host}"));
        for (node, machine) in &mut self.machines {
            if let Some(storage) = machine.disk.get_mut(dataset) {
                storage.is_abandoned = node != host;
            }
        }
        let rows = self.machine(host).storage(dataset).live.clone().unwrap();
        self.acknowledged.insert(dataset.to_owned(), rows);
    }

    /// Returns the datasets that the machine had.
    pub fn reinstall(&mut self, node: &str) -> Vec<String> {
        let datasets: Vec<_> = std::mem::take(self.machine(node))
            .disk
            .into_keys()
            .collect();
        self.destroyed.extend(datasets.clone());
        self.tunnels.wiped.insert(node.to_owned());
        datasets
    }

    /// Such a balancer blocks nothing, and the stopped source of a move stays until the next push.
    fn has_lost_replaced_balancer(&self) -> bool {
        let Some(Fault::Outage { node, .. }) = &self.fault else {
            return false;
        };
        self.machines
            .get(node)
            .is_some_and(|machine| machine.holds("app-web") && !machine.is_declared_balancer)
    }

    /// Checks the promise of exit code 0.
    pub fn assert_working(&mut self) {
        let (seed, mut writers) = (self.seed, self.writers());
        let accepts_files = |machine: &Machine| machine.open_copy(FILES).is_some();
        if self.has_lost_replaced_balancer() && self.machines.values().any(accepts_files) {
            writers.retain(|(dataset, host)| dataset != FILES || host.is_some());
        }
        for (dataset, host) in writers {
            let host =
                host.unwrap_or_else(|| panic!("{seed}: exit 0, and {dataset} accepts no write"));
            if self.accepted.remove(&dataset) {
                self.start_over(&dataset, &host);
            }
            assert!(
                !self.machine(&host).storage(&dataset).is_abandoned,
                "{seed}: exit 0 on an abandoned copy of {dataset}"
            );
            self.destroyed.remove(&dataset);
        }
        for machine in self.machines.values().filter(|machine| {
            self.site.is_none() && machine.holds("app-web") && machine.is_declared_balancer
        }) {
            assert!(
                machine.has_certificate,
                "{seed}: exit 0 without a certificate"
            );
        }
    }
}
