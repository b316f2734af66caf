//! Random edits of `persist`, of the database and of the machines of a web service that has data, with faults.

use std::collections::BTreeSet;

use fastrand::Rng;

use super::commands::Controller;
use super::history::NODES;
use super::world::{FILES, Fault, World};
use crate::data::problems::DataState;
use crate::push::{DataOptions, PushResult, Verdict};
use crate::state::manifest::Manifest;
use crate::state::persist;

pub const EXPECTED_EVENTS: [&str; 3] = [
    "an edit waits",
    "an accepted edit arrives",
    "the controller crashes",
];
const OPERATIONS: usize = 6;

/// Checks that `new`, which `node` is about to activate, takes no service away from its data without an order.
pub fn check_release(world: &mut World, node: &str, new: &Manifest) {
    let Some(old) = world.machine(node).release.clone() else {
        return;
    };
    for (name, held) in &old.services {
        let Some(next) = new.services.get(name) else {
            continue;
        };
        let has_rows = |dataset: &str| {
            let copies = world.machines.values();
            let mut copies = copies.filter_map(|machine| machine.disk.get(dataset)?.live.as_ref());
            copies.any(|rows| !rows.is_empty())
        };
        let bindings = [held, next].map(|one| one.bindings.get("db"));
        let [from, to] = bindings.map(|bound| bound?.wants.database_of(name));
        let leaves_rows = from.is_some_and(has_rows) && to.is_some_and(|to| !has_rows(to));
        // No history keeps a path when it changes the list.
        let [from, to] = [held, next].map(|one| one.command(name, persist::FILE));
        let leaves_files = from.is_some() && from != to && has_rows(FILES);
        if leaves_files || leaves_rows {
            assert!(
                world.accepts_edit,
                "{}: {name} on {node} leaves its data",
                world.seed
            );
            world.seen.insert("an accepted edit arrives");
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq)]
struct Settings {
    path: u32,
    database: u32,
    has_second_machine: bool,
}

fn text(settings: &Settings, version: usize, rolls_out: bool) -> String {
    let Settings { path, database, .. } = settings;
    let nodes = &NODES[1..2 + usize::from(settings.has_second_machine)];
    let migrate = if rolls_out { "migrate = ['true']" } else { "" };
    format!(
        "[services.db]\nnode = 'm0'\nprovides.kind = 'postgresql'\n\
         [services.app]\nnodes = {nodes:?}\nconsumes.db.database = 'app{database}'\npersist = ['media{path}/']\n\
         run.web = ['serve', '{version}']\nweb = {{ domains = ['shop.example'], https = false, on = ['m0'] }}\n{migrate}"
    )
}

fn waits(result: &PushResult) -> bool {
    let mut states = result.problems.iter().map(|problem| problem.state);
    states.any(|state| state == Some(DataState::Withheld))
}

fn accept_app() -> DataOptions {
    DataOptions {
        accepted: ["app".parse().unwrap()].into(),
        ..DataOptions::default()
    }
}

/// A second machine is never accepted, so [`World::write`] would notice its start as a second copy.
pub fn simulate(seed: u64) -> BTreeSet<&'static str> {
    let (mut random, rolls_out) = (Rng::with_seed(seed), seed.is_multiple_of(2));
    let mut deployed = Settings::default();
    let mut controller = Controller::new(&text(&deployed, 0, rolls_out));
    controller.network.world().seed = seed;
    controller.push(&NODES, DataOptions::default());
    for version in 1..=OPERATIONS {
        let settings = Settings {
            path: deployed.path + u32::from(random.usize(..3) == 0),
            database: deployed.database + u32::from(random.usize(..3) == 0),
            has_second_machine: random.usize(..4) == 0,
        };
        controller.declare(&text(&settings, version, rolls_out));
        let (step, node) = (random.usize(..16), NODES[random.usize(..3)].to_owned());
        controller.network.world().fault = Some(if random.bool() {
            Fault::Crash { step }
        } else {
            Fault::Outage { node, step }
        });
        controller.push(&[], DataOptions::default());
        controller.network.world().fault = None;
        let result = controller.push(&NODES, DataOptions::default()).unwrap();
        assert_eq!(waits(&result), settings != deployed, "{seed}");
        assert_eq!(
            result.verdict() == Verdict::Done,
            settings == deployed,
            "{seed}"
        );
        if settings == deployed {
            continue;
        }
        assert!(
            waits(&controller.plan(&[]).1),
            "{seed}: the plan omits the wait"
        );
        controller.network.world().seen.insert("an edit waits");
        if !settings.has_second_machine && random.bool() {
            controller.network.world().accepts_edit = true;
            let result = controller.push(&NODES, accept_app()).unwrap();
            assert_eq!(result.verdict(), Verdict::Done, "{seed}");
            controller.network.world().accepts_edit = false;
            deployed = settings;
        }
    }
    std::mem::take(&mut controller.network.world().seen)
}

fn with_waiting_machine() -> Controller {
    let mut settings = Settings::default();
    let mut controller = Controller::new(&text(&settings, 0, true));
    controller.push(&NODES, DataOptions::default());
    settings.has_second_machine = true;
    controller.declare(&text(&settings, 1, true));
    let result = controller.push(&NODES, DataOptions::default()).unwrap();
    let kinds: Vec<_> = result
        .problems
        .iter()
        .map(|problem| problem.state)
        .collect();
    assert_eq!(kinds, [Some(DataState::Withheld)]);
    assert!(result.report.sent.contains("m1"), "the old machine waits");
    assert!(!controller.network.world().machine("m2").holds("app"));
    controller
}

#[test]
fn a_second_machine_starts_with_the_files_or_on_order() {
    for is_accepted in [false, true] {
        let mut controller = with_waiting_machine();
        let mut world = controller.network.world();
        world.accepted.insert(FILES.to_owned());
        let mut options = accept_app();
        if !is_accepted {
            // A shared mount has every later file too.
            world.machine("m2").storage(FILES).live = Some((0..10_000).collect());
            options = DataOptions::default();
        }
        drop(world);
        let result = controller.push(&NODES, options).unwrap();
        assert_eq!(result.verdict(), Verdict::Done);
        assert!(controller.network.world().machine("m2").holds("app"));
    }
}
