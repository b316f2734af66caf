//! Decides whether a provider's accounts are closed when it leaves a machine.
//!
//! Rule 3 closes them by loading an empty grant list, unless another machine is assigned the provider, or still keeps
//! it, at the same endpoint: a remote database, a cluster, or a DNS name that follows the provider. Closing the
//! accounts would then lock out every consumer. The same applies when a newly added provider is rolled back.
//!
//! The endpoint is the declared host and port. The machine's own address is used if no host is declared, or if the host
//! is another machine of the provider. A provider sent without a host has no recorded port, so the address alone is
//! compared: an account left open gets reported, whereas one closed while in use does not.
//!
//! grid cannot know whether a provider's machines share their accounts. So after one of them closes accounts
//! ([`closes`]), the others reload their grant lists.

use std::collections::BTreeSet;

use super::services::{has_revoked_account, is_kept_there};
use crate::compose::World;
use crate::kinds::Endpoint;
use crate::mesh::{CourierKind, Mesh, Node, Service};
use crate::state::manifest::{Manifest, ServiceManifest};
use crate::state::sent::Machine;
use crate::types::{NodeName, ServiceName, is_loopback};

/// The server that stores a provider's accounts.
#[derive(Debug, Clone)]
struct AccountServer {
    host: String,
    /// `None` if unknown.
    port: Option<u16>,
}

impl AccountServer {
    fn is_same(&self, other: &Self) -> bool {
        let is_same_port = match (self.port, other.port) {
            (Some(one), Some(other)) => one == other,
            _ => true,
        };
        self.host == other.host && is_same_port
    }
}

impl From<Endpoint> for AccountServer {
    fn from(endpoint: Endpoint) -> Self {
        Self {
            host: endpoint.host,
            port: Some(endpoint.port),
        }
    }
}

/// The endpoint that stores the accounts loaded on `node`: the declared one, or `node` itself if the declared host is
/// another machine of the provider. `None` if no host is declared.
pub fn account_endpoint(mesh: &Mesh, provider: &Service, node: &NodeName) -> Option<Endpoint> {
    let declared = provider.declared_endpoint()?;
    let is_at_host = |machine: &NodeName| {
        let host = mesh.nodes.get(machine).map(|machine| machine.host());
        host == Some(&declared.host) || machine.as_str() == declared.host
    };
    let mut others = provider.nodes.iter().filter(|other| *other != node);
    let own = mesh.nodes.get(node).filter(|_| others.any(is_at_host));
    Some(match own {
        Some(own) => Endpoint {
            host: own.host().to_owned(),
            port: declared.port,
        },
        None => declared,
    })
}

/// The servers that may store the accounts of `held`. Without a declared host, every address that `node` has had.
fn places(world: &World<'_>, node: &NodeName, held: &ServiceManifest) -> Vec<AccountServer> {
    match (&held.endpoint, &held.grants) {
        (Some(endpoint), _) => vec![endpoint.clone().into()],
        (None, None) => Vec::new(),
        (None, Some(_)) => {
            let machine = world.machine(node);
            // A replaced host may be declared as a machine of its own.
            let is_given_up = |host: &str| {
                let mut nodes = world.mesh.nodes.values();
                machine.location_before(host).is_some()
                    && nodes.any(|other| other.name != *node && other.host() == host)
            };
            let hosts = machine.addresses().filter(|host| !is_given_up(host));
            let hosts: BTreeSet<&str> = hosts.chain([node.as_str()]).collect();
            let place = |host: &str| AccountServer {
                host: host.to_owned(),
                port: None,
            };
            hosts.into_iter().map(place).collect()
        }
    }
}

/// The providers whose accounts must stay open when they leave `node` or are rolled back there. With `state_unknown`
/// (another store may have sent to the machine), this includes every provider with a declared host on another machine.
pub fn continuing_providers(
    world: &World<'_>,
    node: &NodeName,
    state_unknown: bool,
) -> BTreeSet<ServiceName> {
    // A forgotten service may still be on the machine and leave with this send.
    let releases = world.machine(node).releases();
    let leaving = releases.flat_map(|release| &release.services);
    let leaving = leaving.filter(|(name, held)| {
        let mut places = places(world, node, held).into_iter();
        places.any(|place| continues_at(world, node, name, &place))
    });
    let all = world.mesh.services.values().filter(|service| {
        // Without a declared host, the accounts are local to the machine.
        state_unknown && service.declared_endpoint().is_some()
    });
    let arriving = world.services_on(node).chain(all);
    let arriving = arriving.filter(|service| {
        !has_revoked_account(world, service) && is_on_another_machine(world, node, service)
    });
    let leaving = leaving.map(|(name, _)| name);
    let names = leaving.chain(arriving.map(|service| &service.name));
    names
        .filter(|name| !has_own_server(world, node, name))
        .cloned()
        .collect()
}

/// Whether the provider's loopback address leads to a server that only `node` has. An SQL server with `admin` or
/// `client` may be behind a local proxy, and several machines of one provider may form a cluster.
fn has_own_server(world: &World<'_>, node: &NodeName, name: &ServiceName) -> bool {
    let Some((service, here)) = world
        .mesh
        .services
        .get(name)
        .zip(world.mesh.nodes.get(node))
    else {
        return false;
    };
    let is_local = service.provides.as_ref().is_some_and(|provides| {
        provides.host.as_deref().is_some_and(is_loopback)
            && (!provides.provider.traits().has_schemas || provides.provider.is_on_its_machine())
    });
    let mut held = world
        .machine(node)
        .possible()
        .filter(|(held, _)| *held == name);
    let is_controller =
        |node: &Node| node.courier == CourierKind::Local || is_loopback(node.host());
    let shares_host = |other: &Node| {
        other.name != *node
            && (other.host() == here.host() || (is_controller(other) && is_controller(here)))
    };
    is_local
        && service.nodes.len() == 1
        && held.all(|(_, held)| {
            held.endpoint
                .as_ref()
                .is_none_or(|at| is_loopback(&at.host))
        })
        && !world.mesh.nodes.values().any(shares_host)
}

/// Whether a provider that leaves `node` continues at `place` on another machine.
fn continues_at(
    world: &World<'_>,
    node: &NodeName,
    name: &ServiceName,
    place: &AccountServer,
) -> bool {
    let declared = world.mesh.services.get(name);
    let declared = declared.filter(|service| !has_revoked_account(world, service));
    let is_assigned_there = declared.is_some_and(|service| {
        let mut others = service.nodes.iter().filter(|other| *other != node);
        others.any(|other| {
            let at =
                account_endpoint(world.mesh, service, other).or_else(|| world.mesh.endpoint(name));
            at.is_some_and(|at| AccountServer::from(at).is_same(place))
        })
    });
    is_assigned_there
        || is_held_at(world, node, name, place, |other| {
            is_kept_there(world, name, other)
        })
}

/// Whether another machine is assigned this provider, or may have it at its declared endpoint.
fn is_on_another_machine(world: &World<'_>, node: &NodeName, service: &Service) -> bool {
    let name = &service.name;
    let place = world.mesh.endpoint(name).map(AccountServer::from);
    place.is_some_and(|place| {
        service.nodes.iter().any(|other| other != node)
            || is_held_at(world, node, name, &place, |_| true)
    })
}

/// Whether a machine other than `node` passes `counts` and may have the provider at `place`.
fn is_held_at(
    world: &World<'_>,
    node: &NodeName,
    name: &ServiceName,
    place: &AccountServer,
    counts: impl Fn(&NodeName) -> bool,
) -> bool {
    let is_held = |other: &NodeName| {
        let held = world.machine(other).possible();
        let held = held.filter(|(held, _)| *held == name);
        let mut places = held.flat_map(|(_, service)| places(world, other, service));
        places.any(|other| other.is_same(place))
    };
    let mut others = world.uses.holders(name).filter(|other| *other != node);
    others.any(|other| is_held(other) && counts(other))
}

/// The providers whose accounts `machine` closes when it applies `wanted`, excluding `continuing`.
pub fn closes<'a>(
    machine: &'a Machine,
    wanted: &'a Manifest,
    continuing: &'a BTreeSet<ServiceName>,
) -> impl Iterator<Item = (&'a ServiceName, &'a ServiceManifest)> {
    machine.possible().filter(|(name, held)| {
        held.grants.is_some() && !wanted.services.contains_key(*name) && !continuing.contains(*name)
    })
}

/// Whether the provider's machines may share accounts. Without a declared host, it runs on one machine only.
pub fn may_be_shared(held: &ServiceManifest) -> bool {
    held.endpoint.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::{Sample, bound, manifest, name, node, with};
    use crate::state::manifest::ServiceManifest;

    /// A provider that was sent with a host.
    fn at(host: &str) -> ServiceManifest {
        ServiceManifest {
            endpoint: Some(Endpoint {
                host: host.to_owned(),
                port: 5672,
            }),
            ..with("billing:1")
        }
    }

    fn on_m0(sample: &Sample) -> Vec<String> {
        let world = sample.world();
        let is_known = world.machine(&node("m0")).is_known();
        let names = continuing_providers(&world, &node("m0"), !is_known);
        names.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn provider_continues_when_same_host_moves_to_another_machine() {
        let moved = |host: &str| Sample::of(&["broker@m1"]).hosted("broker", host);
        let sent = |sample: Sample| sample.sent("m0", vec![("broker", at("db"))]);
        assert_eq!(on_m0(&sent(moved("db"))), ["broker"]);
        assert!(on_m0(&sent(moved("other"))).is_empty());
        // Sent without a host, so its accounts were local to m0.
        let own = moved("db").sent("m0", vec![("broker", with("billing:1"))]);
        assert!(on_m0(&own).is_empty());
        let own = Sample::of(&["broker@m1"]).sent("m0", vec![("broker", at("m0"))]);
        assert!(on_m0(&own).is_empty());
        // The provider is unassigned, so its accounts are closed.
        let none = Sample::of(&["broker"]).hosted("broker", "db");
        assert!(on_m0(&sent(none)).is_empty());
        // One of several leaves.
        let several = Sample::of(&["broker@m1+m2"]).hosted("broker", "db");
        assert_eq!(on_m0(&sent(several)), ["broker"]);
    }

    #[test]
    fn replaced_host_closes_its_accounts_under_a_new_name() {
        let mut sample = Sample::of(&["broker@m1", "billing@m1<broker"])
            .sent("m0", vec![("broker", with("billing:1"))])
            .sent(
                "m1",
                vec![
                    ("broker", with("billing:1")),
                    ("billing", bound("broker:1@m1")),
                ],
            );
        let old = sample.fleet["m0"].sent.clone().unwrap();
        let former = crate::state::sent::FormerLocation::of(old.at.clone(), None).with(old);
        sample.fleet.get_mut("m1").unwrap().former.push(former);
        assert!(on_m0(&sample).is_empty());
    }

    #[test]
    fn loopback_host_is_another_server_on_each_host() {
        for host in ["127.0.0.1", "localhost", "::1"] {
            let moved = |to: &str| {
                let mut sample = Sample::of(&[to]).hosted("broker", host);
                for node in sample.mesh.nodes.values_mut() {
                    node.courier = CourierKind::Ssh;
                }
                sample.sent("m0", vec![("broker", at(host))])
            };
            assert!(on_m0(&moved("broker@m1")).is_empty());
            assert_eq!(on_m0(&moved("broker@m1+m2")), ["broker"]);
            let mut one_host = moved("broker@m1");
            one_host.mesh.nodes.get_mut("m1").unwrap().address = Some("m0".to_owned());
            assert_eq!(on_m0(&one_host), ["broker"]);
        }
    }

    #[test]
    fn provider_leaving_all_machines_at_once_does_not_continue() {
        let both = |sample: Sample| {
            let sample = sample.sent("m0", vec![("broker", at("db"))]);
            sample.sent("m1", vec![("broker", at("db"))])
        };
        assert!(on_m0(&both(Sample::of(&["broker"]))).is_empty());
        assert!(on_m0(&both(Sample::of(&["broker@m2"]))).is_empty());
        // m1 keeps the provider because a consumer is bound to it there.
        let used = both(Sample::of(&["broker@m2", "billing@m3<broker"]))
            .sent("m3", vec![("billing", bound("broker:1@m1"))]);
        assert_eq!(on_m0(&used), ["broker"]);
    }

    #[test]
    fn account_endpoint_of_non_host_machine_is_its_own_address() {
        let sample = |on: &str, host: &str| Sample::of(&[on]).hosted("broker", host);
        let place = |sample: &Sample, on: &str| {
            let broker = &sample.mesh.services["broker"];
            account_endpoint(&sample.mesh, broker, &node(on))
                .unwrap()
                .host
        };
        let both = sample("broker@m0+m1", "m1");
        assert_eq!([place(&both, "m0"), place(&both, "m1")], ["m0", "m1"]);
        let shared = sample("broker@m0+m1", "db");
        assert_eq!([place(&shared, "m0"), place(&shared, "m1")], ["db", "db"]);
        // m1 is not a machine of the provider, so the list is loaded remotely.
        assert_eq!(place(&sample("broker@m0", "m1"), "m0"), "m1");
        // m0 closes only its own accounts when the provider leaves.
        let left = sample("broker@m1", "m1").sent("m0", vec![("broker", at("m0"))]);
        assert!(on_m0(&left).is_empty());
    }

    #[test]
    fn leaving_provider_that_does_not_continue_closes_shared_accounts() {
        let held = |held| Sample::of(&["broker@m1"]).sent("m0", vec![("broker", held)]);
        let closes =
            |sample: &Sample, wanted: Vec<(&str, ServiceManifest)>, continuing: &[&str]| {
                let continuing = continuing.iter().map(|one| name(one)).collect();
                let wanted = manifest("m0", wanted);
                let closed = closes(&sample.fleet["m0"], &wanted, &continuing);
                let shared = closed.filter(|(_, held)| may_be_shared(held));
                shared.map(|(name, _)| name.to_string()).collect::<Vec<_>>()
            };
        let shared = held(at("db"));
        assert_eq!(closes(&shared, vec![], &[]), ["broker"]);
        assert!(closes(&shared, vec![], &["broker"]).is_empty());
        assert!(closes(&shared, vec![("broker", at("db"))], &[]).is_empty());
        // Without a declared host it was on this machine only.
        assert!(closes(&held(with("billing:1")), vec![], &[]).is_empty());
    }

    #[test]
    fn provider_continues_when_host_matches_machine_address() {
        // Sent without a host, to the machine at address m0.
        let moved = |host: &str| Sample::of(&["broker@m1"]).hosted("broker", host);
        let sent = |sample: Sample| sample.sent("m0", vec![("broker", with("billing:1"))]);
        assert_eq!(on_m0(&sent(moved("m0"))), ["broker"]);
        assert!(on_m0(&sent(moved("db"))).is_empty());
        // The declared host was the other machine's address.
        let own = Sample::of(&["broker@m1"]).sent("m0", vec![("broker", at("m1"))]);
        assert_eq!(on_m0(&own), ["broker"]);
        // A rollback on the new machine must not close the accounts on the old one.
        let comes = Sample::of(&["broker@m0"]).hosted("broker", "m1");
        let held = comes.sent("m1", vec![("broker", with("billing:1"))]);
        assert_eq!(on_m0(&held), ["broker"]);
    }

    #[test]
    fn arriving_provider_continues_on_old_machine_after_rollback() {
        let comes = || Sample::of(&["broker@m0"]).hosted("broker", "db");
        assert!(on_m0(&comes()).is_empty());
        let moving = comes().sent("m1", vec![("broker", at("db"))]);
        assert_eq!(on_m0(&moving), ["broker"]);
        let attempted = comes().attempted("m1", vec![("broker", at("db"))]);
        assert_eq!(on_m0(&attempted), ["broker"]);
        let other = comes().sent("m1", vec![("broker", at("other"))]);
        assert!(on_m0(&other).is_empty());
    }

    #[test]
    fn unknown_machine_treats_hosted_providers_elsewhere_as_continuing() {
        let sample = Sample::of(&["broker@m1", "own@m1", "web@m0"]).hosted("broker", "db");
        assert_eq!(on_m0(&sample), ["broker"]);
        let known = sample.sent("m0", vec![("web", with(""))]);
        assert!(on_m0(&known).is_empty());
    }
}
