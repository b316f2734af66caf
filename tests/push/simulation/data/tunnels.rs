//! Histories with `encrypt`. The invariants read only the releases on the machines.

use std::collections::BTreeSet;

use fastrand::Rng;

use super::commands::Controller;
use super::history::NODES;
use super::world::{Fault, World};
use crate::delivery::traffic::tunnel::TunnelAction;
use crate::push::DataOptions;
use crate::push::Verdict::{self, Done, Incomplete};
use crate::state::Release;
use crate::types::NodeName;

#[derive(Debug, Default)]
pub struct Conditions {
    /// Whether the last declaration has the setting.
    pub is_on: bool,
    /// The machine whose UDP port is closed.
    blocked: Option<&'static str>,
    /// The machine whose firewall drops the decrypted packets.
    filtered: Option<&'static str>,
    /// The machine that fails its preflight.
    unfit: Option<&'static str>,
    /// The reinstalled machines that have had no send since. Their peers cannot know.
    pub wiped: BTreeSet<String>,
}

/// The host mN has the address 10.0.0.1N.
pub fn address(host: &str) -> String {
    host.replace('m', "10.0.0.1")
}

/// The start of a declaration with the first `count` machines.
pub fn header(setting: &str, count: usize) -> String {
    let nodes = (0..count).map(|index| format!("nodes.m{index}.address = '10.0.0.1{index}'\n"));
    format!("mesh.encrypt = {setting}\n{}", nodes.collect::<String>())
}

fn has_file(release: Option<&Release>, service: &str, file: &str) -> bool {
    let held = release.and_then(|release| release.services.get(service));
    held.is_some_and(|held| held.command_names(service).any(|name| name == file))
}

fn routes(release: Option<&Release>, peer: &str) -> bool {
    has_file(release, "grid-tunnel", &format!("route.{}", address(peer)))
}

fn accepts(release: Option<&Release>, peer: &str) -> bool {
    routes(release, peer) || has_file(release, "grid-tunnel", &format!("accept.{}", address(peer)))
}

fn connects(release: Option<&Release>, peer: &str) -> bool {
    let services = release
        .into_iter()
        .flat_map(|release| release.services.values());
    let mut bindings = services.flat_map(|service| service.bindings.values());
    bindings.any(|bound| bound.nodes.contains(peer))
        || has_file(release, "app-web", &format!("serving.app.{peer}"))
}

impl World {
    fn release(&self, node: &str) -> Option<&Release> {
        self.machines.get(node)?.release.as_deref()
    }

    fn is_encrypted(&self, one: &str, other: &str) -> bool {
        routes(self.release(one), other) && routes(self.release(other), one)
    }

    fn has_handshake(&self, one: &str, other: &str) -> bool {
        accepts(self.release(one), other)
            && accepts(self.release(other), one)
            && ![Some(one), Some(other)].contains(&self.tunnels.blocked)
    }

    pub fn operate_tunnel(&self, action: TunnelAction<'_>, node: &NodeName) -> String {
        let mut output = String::new();
        match action {
            TunnelAction::Preflight(_) if self.tunnels.unfit == Some(node.as_str()) => {
                output += "refused unfit\n"
            }
            // The script is missing.
            TunnelAction::Handshakes(_) if self.release(node.as_str()).is_none() => return output,
            TunnelAction::Handshakes(peers) => {
                for peer in &peers[node] {
                    if !self
                        .has_handshake(node.as_str(), &peer.to_string().replace("10.0.0.1", "m"))
                    {
                        output += &format!("silent {peer}\n");
                    }
                }
            }
            TunnelAction::RunTrial(endpoints) => {
                let filtered = self.tunnels.filtered.map(address).unwrap_or_default();
                for endpoint in &endpoints[node] {
                    if [endpoint.ip().to_string(), address(node.as_str())].contains(&filtered) {
                        output += &format!("found {} {} blocked\n", endpoint.ip(), endpoint.port());
                    }
                }
            }
            _ => {}
        }
        output + "end"
    }

    /// Checks the release that `node` is about to activate.
    pub fn check_tunnel(&mut self, node: &str, new: &Release) {
        self.tunnels.wiped.remove(node);
        let (old, new, seed) = (self.release(node), Some(new), self.seed);
        for peer in self.machines.keys().filter(|peer| *peer != node) {
            if self.tunnels.is_on && routes(old, peer) {
                assert!(
                    routes(new, peer),
                    "{seed}: {node} falls back to clear text with {peer}"
                );
            }
            if self.tunnels.wiped.contains(peer) {
                continue;
            }
            if routes(self.release(peer), node) {
                assert!(accepts(new, peer), "{seed}: {node} shuts out {peer}");
            } else if routes(new, peer) && !routes(old, peer) {
                assert!(
                    self.has_handshake(node, peer),
                    "{seed}: {node} requires a tunnel that {peer} lacks"
                );
            }
            if self.tunnels.is_on && connects(new, peer) && !connects(old, peer) {
                assert!(
                    self.is_encrypted(node, peer),
                    "{seed}: {node} starts to connect to {peer} in clear"
                );
            }
        }
    }
}

/// The database and the balancer are on m0.
fn declaration(setting: &str, count: usize, servers: &[&str], held: Option<&str>) -> String {
    let hold = held.map_or(String::new(), |node| {
        format!("nodes.{node}.hold = 'repair'")
    });
    format!(
        "{}{hold}\n[services.db]\nnode = 'm0'\nprovides.kind = 'postgresql'\n\
         [services.app]\nnodes = {servers:?}\nconsumes = ['db']\nrun.web = ['serve']\n\
         web = {{ domains = ['shop.example'], https = false, on = ['m0'] }}\n",
        header(setting, count)
    )
}

fn push(controller: &mut Controller, declaration: &str) -> Verdict {
    controller.declare(declaration);
    controller
        .push(&[], DataOptions::default())
        .unwrap()
        .verdict()
}

fn deployed(setting: &str, count: usize) -> Controller {
    let text = declaration(setting, count, &["m1"], None);
    let mut controller = Controller::new(&text);
    assert_eq!(push(&mut controller, &text), Done);
    controller
}

fn encrypted_pairs(controller: &Controller) -> [bool; 3] {
    let world = controller.network.world();
    [("m0", "m1"), ("m0", "m2"), ("m1", "m2")].map(|(one, other)| world.is_encrypted(one, other))
}

fn holders(controller: &Controller, service: &str) -> [bool; 3] {
    NODES.map(|node| controller.network.world().machine(node).holds(service))
}

pub fn simulate(seed: u64) -> BTreeSet<&'static str> {
    let mut random = Rng::with_seed(seed);
    let (mut is_on, mut count) = (random.bool(), random.usize(2..=3));
    let mut controller = deployed(&is_on.to_string(), count);
    controller.network.world().seed = seed;
    for _ in 0..5 {
        is_on ^= random.bool();
        count = count.max(random.usize(2..=3));
        let [server, held, faulty, named] = [(); 4].map(|()| NODES[random.usize(..count)]);
        let held = (random.usize(..3) == 0).then_some(held);
        controller.declare(&declaration(&is_on.to_string(), count, &[server], held));
        let (mut world, step) = (controller.network.world(), random.usize(..40));
        match random.usize(..6) {
            0 => world.fault = Some(Fault::Crash { step }),
            1 | 2 => {
                world.fault = Some(Fault::Outage {
                    node: faulty.to_owned(),
                    step,
                })
            }
            3 => world.tunnels.blocked = Some(faulty),
            4 if faulty != "m0" => _ = world.reinstall(faulty),
            _ => {}
        }
        drop(world);
        controller.push(&[named][..random.usize(..2)], DataOptions::default());
        let mut world = controller.network.world();
        (world.fault, world.tunnels.blocked) = (None, None);
    }
    controller.declare(&declaration(&is_on.to_string(), 3, &["m1"], None));
    let result = controller.push(&NODES, DataOptions::default()).unwrap();
    assert_eq!(result.verdict(), Done, "{seed}: {:?}", result.problems);
    assert_eq!(encrypted_pairs(&controller), [is_on; 3], "{seed}");
    assert_eq!(holders(&controller, "grid-tunnel"), [is_on; 3], "{seed}");
    assert_eq!(controller.status(), [], "{seed}");
    std::mem::take(&mut controller.network.world().seen)
}

#[test]
fn a_new_machine_gets_its_tunnel_first_and_restarts_no_application() {
    let mut controller = deployed("true", 2);
    let application = |controller: &Controller| {
        controller.network.world().release("m1").unwrap().services["app"].clone()
    };
    let before = application(&controller);
    controller
        .declare(&(declaration("true", 3, &["m1", "m2"], None) + "[services.job]\nnode = 'm2'"));
    let result = controller.push(&["m2"], DataOptions::default()).unwrap();
    assert_eq!(result.verdict(), Done);
    assert_eq!(application(&controller), before);
    let world = controller.network.world();
    let sends = world.sends.iter().filter(|(node, ..)| node == "m2");
    let starts = sends.map(|(_, starts, _)| crate::types::text::list(starts));
    assert_eq!(
        starts.collect::<Vec<_>>(),
        ["grid-tunnel", "grid-firewall", "", "app, job"]
    );
}

#[test]
fn a_closed_port_fails_each_push_and_blocks_only_its_own_pairs() {
    let mut controller = deployed("false", 3);
    controller.network.world().tunnels.blocked = Some("m2");
    controller.declare(&declaration("{ port = 4500 }", 3, &["m1", "m2"], None));
    for _ in 0..2 {
        let result = controller.push(&[], DataOptions::default()).unwrap();
        assert_eq!(result.verdict(), Incomplete);
        assert!(format!("{:?}", result.report.failed["m2"]).contains("m0, m1 on UDP port 4500"));
        assert_eq!(encrypted_pairs(&controller), [true, false, false]);
        assert_eq!(holders(&controller, "app"), [false, true, false]);
        assert_ne!(controller.status(), []);
    }
}

#[test]
fn a_tunnel_without_tcp_is_not_routed_and_a_routed_one_does_not_fall_back() {
    let mut controller = deployed("false", 3);
    for (filtered, verdict, pairs) in [
        (Some("m2"), Incomplete, [true, false, false]),
        (Some("m0"), Incomplete, [true, false, true]),
        (None, Done, [true; 3]),
    ] {
        controller.network.world().tunnels.filtered = filtered;
        assert_eq!(
            push(&mut controller, &declaration("true", 3, &["m1"], None)),
            verdict
        );
        assert_eq!(encrypted_pairs(&controller), pairs);
    }
}

#[test]
fn a_push_to_one_machine_fails_for_a_closed_port_but_not_for_a_dead_peer() {
    let mut controller = deployed("true", 3);
    controller.network.world().tunnels.blocked = Some("m2");
    let outage = Fault::Outage {
        node: "m2".to_owned(),
        step: 0,
    };
    for (fault, verdict) in [(None, Incomplete), (Some(outage), Done)] {
        controller.network.world().fault = fault;
        let result = controller.push(&["m0"], DataOptions::default()).unwrap();
        assert_eq!(result.verdict(), verdict);
        assert_eq!(encrypted_pairs(&controller), [true; 3]);
    }
}

#[test]
fn a_held_machine_blocks_no_other_pair_and_stays_accepted() {
    let mut controller = deployed("false", 3);
    for (setting, held, pairs, has_tunnel) in [
        (
            "true",
            Some("m2"),
            [true, false, false],
            [true, true, false],
        ),
        ("true", None, [true; 3], [true; 3]),
        ("false", Some("m2"), [false; 3], [true; 3]),
        ("false", None, [false; 3], [false; 3]),
    ] {
        assert_eq!(
            push(&mut controller, &declaration(setting, 3, &["m1"], held)),
            Done
        );
        assert_eq!(encrypted_pairs(&controller), pairs);
        assert_eq!(holders(&controller, "grid-tunnel"), has_tunnel);
        assert_eq!(controller.status(), []);
    }
}

#[test]
fn a_dead_machine_does_not_block_the_first_deployment_of_the_others() {
    let text = declaration("true", 3, &["m1"], None);
    let mut controller = Controller::new(&text);
    controller.network.world().fault = Some(Fault::Outage {
        node: "m2".to_owned(),
        step: 0,
    });
    assert_eq!(push(&mut controller, &text), Incomplete);
    assert_eq!(encrypted_pairs(&controller), [true, false, false]);
    assert_eq!(holders(&controller, "app-web"), [true, false, false]);
}

#[test]
fn an_unfit_machine_and_a_new_port_are_refused_before_any_send() {
    for (before, unfit) in [("false", Some("m2")), ("{ port = 4500 }", None)] {
        let mut controller = deployed(before, 3);
        controller.network.world().tunnels.unfit = unfit;
        assert_eq!(
            push(&mut controller, &declaration("true", 3, &["m1"], None)),
            Incomplete
        );
        assert_eq!(controller.network.world().sends, []);
    }
}

#[test]
fn an_undeclared_machine_keeps_its_pairs_and_gains_none() {
    let mut controller = deployed("true", 3);
    let text = declaration("true", 4, &["m1"], None).replace("nodes.m2.", "# ");
    assert_eq!(push(&mut controller, &text), Done);
    assert_eq!(encrypted_pairs(&controller), [true; 3]);
    let world = controller.network.world();
    assert!(world.is_encrypted("m0", "m3") && !accepts(world.release("m3"), "m2"));
}
