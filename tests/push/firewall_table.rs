//! The firewall's decision for each key, each origin of a server and each event, with machines in memory.
//!
//! The bed `firewall` has a real earlier listener, and `upgrade-exposed` has real upgrades.

use grid::testing::delivery::{
    DeliveryEvent, Dispatch, FailedStep, Failure, Outcome, QueryRequest, SendRequest,
};
use grid::testing::push::{DeployOptions, DryRunDispatch, Verdict};
use grid::testing::state::OnListener;
use grid::testing::store::MemoryStore;
use grid::testing::types::{Era, NodeName, StoreId};

use super::neighbours::mocked::{push, push_with};
use crate::support::Bench;
use crate::support::team::{assert_no_failure, failure_of};

const PORT: u16 = 7000;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Key {
    Unset,
    FirewallOn,
    FirewallOff,
    Public,
    NotPublic,
}
use Key::{FirewallOff, FirewallOn, NotPublic, Public, Unset};
const KEYS: [Key; 5] = [Unset, FirewallOn, FirewallOff, Public, NotPublic];

/// The keys of the service, its kind, and whether it has accounts.
const SERVERS: [(&str, &str, bool); 6] = [
    ("packages = ['postgresql']", "postgresql", true),
    (
        "packages = ['redis-server']\nfiles = [{ path = '/etc/redis/redis.conf', content = 'bind 0.0.0.0' }]",
        "redis",
        true,
    ),
    ("run.server = ['mysqld']", "mysql", true),
    ("packages = ['rabbitmq-server']", "rabbitmq", true),
    (
        "packages = ['memcached']\nunits = ['memcached']",
        "custom",
        false,
    ),
    ("run.server = ['search']", "custom", false),
];

/// Answers like a machine on which something listens to the port before the first `setup`, if `has_listener`.
struct Machine {
    has_listener: bool,
}

impl Dispatch for Machine {
    fn is_dry_run(&self) -> bool {
        true
    }

    fn send(&mut self, requests: Vec<SendRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        for request in requests {
            let mut ports = request.bundle.manifest.default_ports.iter();
            let found = ports
                .find(|port| {
                    self.has_listener
                        && port.number == PORT
                        && port.on_listener != OnListener::Closes
                })
                .cloned();
            DryRunDispatch.send(vec![request], &mut |node, mut event| {
                if let (Some(port), DeliveryEvent::Settled(outcome)) = (&found, &mut event) {
                    if port.on_listener == OnListener::Refuses {
                        *outcome = Outcome::Refused(Failure {
                            step: FailedStep::Test,
                            service: Some(port.service.clone()),
                            cause: "the port was open before".to_owned(),
                            output: Vec::new(),
                            hint: None,
                        });
                    } else if let Outcome::Applied(applied) = outcome {
                        applied.earlier_listeners.insert(PORT);
                    }
                }
                hear(node, event);
            });
        }
    }

    fn ask(&mut self, queries: Vec<QueryRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        DryRunDispatch.ask(queries, hear);
    }
}

struct Site {
    bench: Bench,
    store: MemoryStore,
    machine: Machine,
    server: (&'static str, &'static str, bool),
}

/// Whether a push has succeeded, and whether the port is closed afterwards.
type Result = (bool, bool);
const CLOSED: Result = (true, true);
const OPEN: Result = (true, false);
const OPEN_AND_REPORTED: Result = (false, false);

impl Site {
    /// `keeper` shows that the machine has systemd.
    fn declare(&self, key: Key, server_keys: Option<&str>) {
        let (firewall, public) = match key {
            Unset => ("", ""),
            FirewallOn => ("defaults.firewall = true", ""),
            FirewallOff => ("defaults.firewall = false", ""),
            Public => ("", ", public = true"),
            NotPublic => ("", ", public = false"),
        };
        let kind = self.server.1;
        let server = server_keys.map(|keys| {
            format!("[services.server]\nnode = 'box'\n{keys}\nprovides = {{ kind = '{kind}', port = {PORT}{public} }}")
        });
        let text = format!(
            "mesh.name = 'prod'\n{firewall}\nnodes.box.address = '10.0.0.1'\n\
             [services.keeper]\nnode = 'box'\nrun.main = ['keeper']\n{}",
            server.unwrap_or_default()
        );
        self.bench.file("mesh.toml", &text);
    }

    fn push(&mut self, key: Key) -> Result {
        self.declare(key, Some(self.server.0));
        self.push_again()
    }

    fn push_again(&mut self) -> Result {
        let verdict = push(&self.bench, &mut self.store, &mut self.machine);
        (verdict == Verdict::Done, self.is_closed())
    }

    fn recover(&mut self) -> Result {
        self.store.state.fleet.remove("box");
        let mut recovery = DeployOptions::default();
        recovery.recovers = true;
        let verdict = push_with(&self.bench, &mut self.store, &mut self.machine, recovery);
        assert!(self.has_server(), "the recovery has held the server back");
        (verdict == Verdict::Done, self.is_closed())
    }

    fn has_server(&self) -> bool {
        let machine = self.store.state.fleet.get("box");
        machine.is_some_and(|machine| machine.holds(&"server".parse().unwrap()).is_some())
    }

    fn is_closed(&self) -> bool {
        self.closes(PORT)
    }

    fn closes(&self, port: u16) -> bool {
        let machines = self.store.state.fleet.values();
        let services = machines.flat_map(|machine| machine.services());
        services
            .flat_map(|(_, held)| held.files.iter())
            .any(|file| {
                let marker = file
                    .path
                    .as_str()
                    .strip_prefix("commands/grid-firewall/port.");
                marker.is_some_and(|marker| marker.contains(&format!(".{port}.")))
            })
    }
}

fn for_each_case(case: impl Fn(&mut Site, Key)) {
    let mut failures = Vec::new();
    for server in SERVERS {
        for key in KEYS {
            let mut site = Site {
                bench: Bench::bare(),
                store: MemoryStore::new(StoreId([1; 8]), Era(1)),
                machine: Machine {
                    has_listener: false,
                },
                server,
            };
            failures.extend(failure_of(&format!("{server:?} {key:?}"), || {
                case(&mut site, key)
            }));
        }
    }
    assert_no_failure(&failures);
}

fn of_new_port(key: Key) -> Result {
    match key {
        Unset | FirewallOn | NotPublic => CLOSED,
        FirewallOff | Public => OPEN,
    }
}

fn of_open_port(key: Key, has_accounts: bool) -> Result {
    match key {
        Unset => OPEN_AND_REPORTED,
        FirewallOn if has_accounts => OPEN_AND_REPORTED,
        _ => of_new_port(key),
    }
}

#[test]
fn a_new_port_is_closed_also_after_a_recovery_and_a_removal() {
    for_each_case(|site, key| {
        assert_eq!(site.push(key), of_new_port(key));
        assert_eq!(site.push_again(), of_new_port(key));
        assert_eq!(site.recover(), of_new_port(key));
        site.declare(key, None);
        assert_eq!(site.push_again().1, of_new_port(key).1, "after the removal");
        assert!(!site.has_server());
    });
}

#[test]
fn a_deployed_port_stays_open_until_a_key_covers_it_also_in_a_recovery() {
    for_each_case(|site, key| {
        let expected = of_open_port(key, site.server.2);
        assert_eq!(site.push(FirewallOff), OPEN);
        assert_eq!(site.push(key), expected);
        assert_eq!(site.push_again(), expected);
        assert_eq!(site.recover(), expected);
        assert_eq!(site.push_again(), expected);
        assert_eq!(site.push(NotPublic), CLOSED);
        assert_eq!(site.push(Unset), CLOSED);
        assert_eq!(site.push(Public), OPEN);
        assert_eq!(site.push(Unset), OPEN_AND_REPORTED);
    });
}

/// 0.2.0 left such servers out of the firewall's markers.
#[test]
fn a_deployed_server_beside_closed_ports_stays_open_until_a_key_covers_it() {
    for_each_case(|site, key| {
        if !site.server.2 {
            return;
        }
        let add_callee = |site: &Site| {
            let callee = "run.main = ['keeper']\nprovides = { kind = 'custom', port = 7001 }";
            site.bench.edit("run.main = ['keeper']", callee);
        };
        site.declare(Unset, Some(""));
        add_callee(site);
        assert_eq!(site.push_again(), OPEN);
        site.declare(key, Some(site.server.0));
        add_callee(site);
        assert_eq!(site.push_again(), of_open_port(key, true));
    });
}

#[test]
fn an_earlier_listener_keeps_its_clients_until_a_key_covers_it() {
    for_each_case(|site, key| {
        site.declare(key, None);
        site.push_again();
        site.machine.has_listener = true;
        let expected = if key == Unset {
            OPEN_AND_REPORTED
        } else {
            of_new_port(key)
        };
        for _ in 0..2 {
            assert_eq!(site.push(key), expected);
            assert_eq!(site.has_server(), key != Unset || !site.server.2);
        }
        if !site.has_server() {
            site.machine.has_listener = false;
            assert_eq!(site.push_again(), CLOSED, "after the listener has gone");
        }
    });
}

#[test]
fn a_recovery_does_not_wait_for_an_earlier_listener() {
    for_each_case(|site, key| {
        site.push(key);
        site.machine.has_listener = true;
        let expected = if key == Unset {
            OPEN_AND_REPORTED
        } else {
            of_new_port(key)
        };
        assert_eq!(site.recover(), expected);
        assert_eq!(site.push_again(), expected);
    });
}

#[test]
fn a_deployed_server_with_a_loopback_host_stays_open_if_it_listens_to_the_network() {
    for_each_case(|site, key| {
        if site.server.1 != "redis" {
            return;
        }
        let push = |site: &mut Site, key| {
            site.declare(key, Some(site.server.0));
            site.bench
                .edit("port = 7000", "host = '127.0.0.1', port = 7000");
            site.push_again()
        };
        push(site, FirewallOff);
        site.machine.has_listener = true;
        assert_eq!(push(site, key), of_open_port(key, true));
        assert_eq!(site.push_again(), of_open_port(key, true));
    });
}

#[test]
fn a_public_broker_keeps_its_cluster_ports_closed() {
    for_each_case(|site, key| {
        if site.server.1 != "rabbitmq" {
            return;
        }
        site.push(key);
        for _ in 0..2 {
            assert_eq!(site.push(Public), OPEN);
            assert_eq!(site.closes(25672), key != FirewallOff);
        }
    });
}
